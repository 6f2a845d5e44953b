//! Queries: requests from the application on one node to the application on another.
//!
//! Learners do not propose commands. They forward client requests to a voter, which validates each
//! one as if it had received it directly. Errors say whether the query may have had an effect.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::base::environment::network::CallError;
use crate::base::limits::RETRY_PAUSE_MAX;
use crate::base::machine::Machine;
use crate::handle::Handle;
use crate::node::attempt::wait_ms;
use crate::node::core::{Application, QueryHandler};
use crate::peer::link::Target;
use crate::peer::wire::Rpc;
use crate::peer::wire::queries::{Query, QueryResponse};

/// Why a query failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PeerQueryError {
    /// No voter accepted the query. It had no effect.
    #[error("no voter accepted the query in time")]
    NotAccepted,
    /// A voter received the query and may have acted on it.
    #[error("the query was sent, but no response arrived; it may have taken effect")]
    Unknown,
}

impl<M: Machine> Handle<M> {
    /// Handles other nodes' queries with `handler` until the node shuts down. Queries are client
    /// work, so the handler runs on the caller's runtime rather than the cluster's.
    pub fn set_query_handler(&self, handler: Arc<dyn QueryHandler>) {
        let runtime = tokio::runtime::Handle::current();
        self.core.set_application(Some(Application { handler, runtime }));
    }

    /// Sends `query` to all other voters concurrently. Returns each voter's response, or `None`
    /// if it timed out.
    pub async fn query_other_voters(
        &self,
        query: Vec<u8>,
        deadline: Duration,
    ) -> Vec<Option<Vec<u8>>> {
        let requests = self
            .other_voters()
            .into_iter()
            .map(|node| self.query_node(node, query.clone(), deadline));
        join_all(requests).await.into_iter().map(Result::ok).collect()
    }

    /// Returns the ids of all other voters, leader first.
    pub fn other_voters(&self) -> Vec<u64> {
        self.core.voters().into_iter().map(|target| target.node).collect()
    }

    /// Sends `query` to the voter `node` without retrying, and returns the response.
    pub async fn query_node(
        &self,
        node: u64,
        query: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, PeerQueryError> {
        let Some(target) = self.core.voters().into_iter().find(|target| target.node == node) else {
            return Err(PeerQueryError::NotAccepted);
        };

        let mut query = Query { wait_ms: 0, bytes: query };
        self.query_once(&target, &mut query, Instant::now() + deadline).await
    }

    async fn query_once(
        &self,
        target: &Target,
        query: &mut Query,
        until: Instant,
    ) -> Result<Vec<u8>, PeerQueryError> {
        query.wait_ms = wait_ms(until);
        match self.core.ask(target, Rpc::Query, &*query, until).await {
            Ok(QueryResponse::Responded(response)) => Ok(response),
            Ok(QueryResponse::NotAccepted) | Err(CallError::NotSent(_) | CallError::Removed) => {
                Err(PeerQueryError::NotAccepted)
            }
            Err(error) => {
                tracing::debug!(%error, node = target.node, "a query got no response");
                Err(PeerQueryError::Unknown)
            }
        }
    }

    /// Sends `query` to the leader, or to another voter if no leader is known, and returns the
    /// response.
    pub async fn query_voter(
        &self,
        query: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, PeerQueryError> {
        let core = &self.core;
        let until = Instant::now() + deadline;
        let mut query = Query { wait_ms: 0, bytes: query };

        loop {
            for target in core.voters() {
                match self.query_once(&target, &mut query, until).await {
                    Err(PeerQueryError::NotAccepted) => {}
                    result => return result,
                }
            }

            if Instant::now() + RETRY_PAUSE_MAX >= until || core.check_running().is_err() {
                return Err(PeerQueryError::NotAccepted);
            }
            sleep(RETRY_PAUSE_MAX).await;
        }
    }
}
