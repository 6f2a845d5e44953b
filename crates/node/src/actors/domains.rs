//! DNS TXT lookups for domain verification.
//!
//! On the leader, the rechecks actor periodically looks up verified domains again, starting with
//! the least recently checked. The core interprets each result, and rejects it if a later lookup
//! has already been recorded. A lookup that gets no response records nothing, so a DNS outage never
//! invalidates a domain.

use std::{sync::Arc, time::Duration};

use authrai_core::{
    Millis,
    dns_domain::{DnsDomain, RecordDomainCheck, TxtLookup},
    id::DomainId,
    limits,
};
use authrai_net::dns::{self, NoResponse};
use authrai_sys::{clock, mint};
use futures_util::future::join_all;
use ractor::ActorProcessingErr;
use tracing::{debug, warn};

use super::{CommandError, Completed, NodeContext, RequestContext};

const ROUND_EVERY: Duration = Duration::from_secs(1);
/// Passes per recheck interval. Each pass retries the domains whose lookup got no response.
const PASSES_PER_INTERVAL: u64 = 24;

/// Why a lookup result was not recorded.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    /// No DNS server responded.
    #[error(transparent)]
    NoResponse(#[from] NoResponse),
    /// The command that records the result failed.
    #[error(transparent)]
    Command(#[from] CommandError),
}

impl NodeContext {
    /// Looks up a domain's TXT record and returns the updated domain.
    ///
    /// # Errors
    ///
    /// Fails if no DNS server responds or the core rejects the result.
    pub async fn look_up(
        &self,
        context: RequestContext,
        domain: &DnsDomain,
    ) -> Result<Completed<Arc<DnsDomain>>, LookupError> {
        let response = self.resolver.texts(&domain.txt_name()).await?;
        let check = RecordDomainCheck {
            id: mint::ulid().to_be_bytes(),
            domain: domain.id,
            challenge: domain.challenge,
            epoch: domain.epoch,
            seen: to_stored(response, &domain.txt_value()),
        };
        Ok(self.proposals.propose(context, check).await?)
    }
}

/// Returns the part of `response` to store, with the `expected` record first.
fn to_stored(response: dns::TxtResponse, expected: &str) -> TxtLookup {
    let mut texts = match response {
        dns::TxtResponse::Texts(texts) => texts,
        dns::TxtResponse::NoTexts => return TxtLookup::NoTexts,
        dns::TxtResponse::NoName => return TxtLookup::NoName,
    };

    texts.sort_unstable_by_key(|text| text != expected);
    texts.truncate(limits::DOMAIN_SEEN_MAX);
    TxtLookup::Texts(texts.iter().map(|text| sanitize(text)).collect())
}

/// Truncates a TXT record and replaces its control characters.
fn sanitize(text: &str) -> String {
    text.chars()
        .take(limits::DOMAIN_SEEN_MAX_CHARS)
        .map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c })
        .collect()
}

struct RechecksState {
    node: Arc<NodeContext>,
    /// The last domain looked up in this pass. A pass visits all due domains, least recently
    /// checked first. A domain whose lookup got no response stays due until the next pass.
    position: (Millis, DomainId),
    pass_started_at: Millis,
}

/// The position before all domains.
const START: (Millis, DomainId) = (0, DomainId([0; 16]));

/// Runs the lookups that are due, while this node is the leader.
pub(super) async fn run(node: Arc<NodeContext>) -> Result<(), ActorProcessingErr> {
    let mut state = RechecksState { node, position: START, pass_started_at: clock::now_ms() };

    loop {
        clock::sleep(ROUND_EVERY).await;
        if state.node.handle.leads() {
            state.run_round().await;
        }
    }
}

impl RechecksState {
    async fn run_round(&mut self) {
        let now = clock::now_ms();
        let interval_ms =
            u64::try_from(self.node.recheck_domains_every.as_millis()).unwrap_or(u64::MAX);
        let domains = self.next_due_domains(now.saturating_sub(interval_ms));

        let pass_ms = now.saturating_sub(self.pass_started_at);
        if domains.is_empty() && pass_ms >= interval_ms / PASSES_PER_INTERVAL {
            self.position = START;
            self.pass_started_at = now;
        }

        join_all(domains.iter().map(|domain| self.recheck(domain))).await;
    }

    /// Returns the next few domains last checked at or before `checked_by`.
    fn next_due_domains(&mut self, checked_by: Millis) -> Vec<Arc<DnsDomain>> {
        let view = self.node.views.load();
        let due: Vec<_> = view
            .state
            .domains
            .to_recheck(self.position, checked_by)
            .take(crate::limits::DOMAIN_RECHECKS_AT_ONCE)
            .collect();

        if let Some((position, _)) = due.last() {
            self.position = *position;
        }
        due.into_iter().map(|(_, domain)| Arc::clone(domain)).collect()
    }

    async fn recheck(&self, domain: &DnsDomain) {
        match self.node.look_up(RequestContext::of_node(self.node.id), domain).await {
            Ok(_) => {}
            Err(LookupError::NoResponse(why)) => {
                warn!(domain = %domain.name, %why, "no DNS response; the domain's status is unchanged");
            }
            Err(LookupError::Command(CommandError::Rejected(rejection))) => {
                debug!(domain = %domain.name, ?rejection, "a DNS lookup result was rejected");
            }
            Err(LookupError::Command(error)) => {
                warn!(domain = %domain.name, %error, "failed to record a DNS lookup result");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_answer_is_bounded_and_starts_with_the_expected_record() {
        let mut texts: Vec<String> = (0..20).map(|number| format!("other {number}")).collect();
        texts.push("é".repeat(300));
        texts.push("wanted".into());
        let TxtLookup::Texts(stored) = to_stored(dns::TxtResponse::Texts(texts), "wanted") else {
            panic!("texts")
        };
        assert_eq!((stored.len(), stored[0].as_str()), (limits::DOMAIN_SEEN_MAX, "wanted"));

        let strange = vec!["a\u{0}\u{7f}b".to_owned(), "é".repeat(300)];
        let stored = to_stored(dns::TxtResponse::Texts(strange), "wanted");
        assert_eq!(
            stored,
            TxtLookup::Texts(vec![
                "a\u{fffd}\u{fffd}b".into(),
                "é".repeat(limits::DOMAIN_SEEN_MAX_CHARS)
            ])
        );
        assert_eq!(to_stored(dns::TxtResponse::NoName, ""), TxtLookup::NoName);
        assert_eq!(to_stored(dns::TxtResponse::NoTexts, ""), TxtLookup::NoTexts);
    }
}
