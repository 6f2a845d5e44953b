//! Consumes single-use tokens.
//!
//! The caller has only a valid token and no key, so the work is charged to the token's
//! organization. Attempts on the same token are serialized: the first reaches the log, and the rest
//! see its result.

use authrai_core::{
    id::{Environment, OrgId, Tenant, TokenId},
    token::ConsumeToken,
};
use authrai_scheduling::{FairQueue, Limiter};

use super::Requests;
use crate::{
    actors::{CommandError, Lane, RequestContext},
    limits,
};

/// This node's in-flight consumption attempts. Shared between clones.
#[derive(Clone)]
pub(super) struct Consumptions {
    waiting: Limiter<OrgId>,
    of_token: FairQueue<TokenId>,
    /// Consumptions use the urgent proposal queue, and must leave room in it for revocations.
    proposed: FairQueue<OrgId>,
}

impl Default for Consumptions {
    fn default() -> Self {
        Self {
            waiting: Limiter::new(limits::CONSUMPTIONS),
            of_token: FairQueue::new(limits::CONSUMPTION_TURNS),
            proposed: FairQueue::new(limits::CONSUMPTIONS_PROPOSED),
        }
    }
}

impl Requests {
    /// Proposes an attempt to consume one of `tenant`'s tokens, unless another attempt has already
    /// won. On return, this node's view reflects the result.
    ///
    /// # Errors
    ///
    /// Fails like [`Requests::propose`], or if too many attempts are waiting.
    pub async fn consume(
        &self,
        tenant: Tenant,
        context: RequestContext,
        attempt: ConsumeToken,
    ) -> Result<(), CommandError> {
        let Consumptions { waiting, of_token, proposed } = &self.consumptions;
        let _permit = waiting.enter(tenant.org)?;
        let _turn = of_token.take(attempt.token.id, 1).await;
        let _slot = proposed.take(tenant.org, 1).await;
        if !attempt.is_open(&self.views().load().state) {
            return Ok(());
        }

        let is_test = tenant.environment == Environment::Test;
        let lane = Lane { is_agent: true, is_test, ..Lane::default() };
        self.propose(RequestContext { lane, ..context }, attempt).await.map(drop)
    }
}
