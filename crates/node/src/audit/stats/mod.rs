//! Statistics: exact counts of the tokens and calls in a period.
//!
//! Reading a million events takes seconds. So each node keeps a `summary` file for every 65,536
//! events, which the `summarizer` writes in the background, off the token request path. A
//! `counter` computes a query from these files, and reads only the newest events from the
//! journal. Nothing is kept in memory between queries.

mod counter;
mod groups;
mod summarizer;

#[cfg(test)]
mod tests;

use authrai_core::id::Tenant;

use super::{log::AuditLog, source::AuditError};
use crate::limits::STATS_GROUPS_MAX_BYTES;
use counter::Counter;

pub use crate::audit::summary::counted::{Counts, Dimension};
pub use counter::{Statistics, StatsQuery};
pub use groups::{Ranking, Tally};
pub use summarizer::Summarizer;

/// The cost of counting one summary in the readers' fair queue, roughly that of reading 2,000
/// events.
pub(super) const STEP_COST: u64 = 8;

impl AuditLog {
    /// Counts `tenant`'s events. Dropping the future cancels the work.
    pub async fn stats(
        &self,
        tenant: Tenant,
        query: &StatsQuery,
    ) -> Result<Statistics, AuditError> {
        let _permit = self.waiting_permit(tenant)?;
        let _memory = self.counting.take(tenant.org, 1).await;

        let mut counter = self.start_counter(tenant, query.clone()).await?;
        loop {
            let log = self.clone();
            let step = self.run(tenant, STEP_COST, move || {
                let result = counter.advance(&log.summaries);
                log.remove_recreated_summaries(&counter.chain);
                (result, counter)
            });

            counter = match step.await? {
                (Ok(Some(statistics)), _) => return Ok(statistics),
                (Ok(None), rest) => rest,
                // Restart if the events were pruned during the query.
                (Err(_), rest) if self.pruned_since(&rest.chain).is_some() => {
                    self.start_counter(tenant, query.clone()).await?
                }
                (Err(error), _) => return Err(error),
            };
        }
    }

    async fn start_counter(
        &self,
        tenant: Tenant,
        query: StatsQuery,
    ) -> Result<Counter, AuditError> {
        self.read(tenant, STEP_COST, move |chain| {
            Counter::new(chain, query.clone(), STATS_GROUPS_MAX_BYTES)
        })
        .await
    }
}
