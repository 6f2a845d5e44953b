//! Requests from the application on one node to the application on another, called questions.
//!
//! A node without a vote proposes no commands. It forwards a client's request to a voter, which
//! checks the request as if it had received the request itself. The error shows whether the
//! question can have had an effect.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::base::environment::network::CallError;
use crate::base::limits::RETRY_PAUSE_MAX;
use crate::base::machine::Machine;
use crate::handle::Handle;
use crate::node::attempt::wait_ms;
use crate::node::core::Answerer;
use crate::peer::link::Target;
use crate::peer::wire::Rpc;
use crate::peer::wire::questions::{Question, QuestionAnswer};

/// Why a question was not answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// No voter accepted the question. It had no effect.
    #[error("no voter accepted the question in time")]
    NotAccepted,
    /// A voter received the question, and perhaps acted on it.
    #[error("the question was sent, but no answer arrived; it can have had an effect")]
    Unknown,
}

impl<M: Machine> Handle<M> {
    /// Answers the questions of other nodes with `answerer`, until the node shuts down.
    pub fn answer_with(&self, answerer: Arc<dyn Answerer>) {
        self.core.answer_with(Some(answerer));
    }

    /// Sends `question` to all other voters at once. Returns one item per voter: its answer, or `None` if
    /// none arrived in time.
    pub async fn ask_other_voters(
        &self,
        question: Vec<u8>,
        deadline: Duration,
    ) -> Vec<Option<Vec<u8>>> {
        let asked = self
            .other_voters()
            .into_iter()
            .map(|node| self.ask_node(node, question.clone(), deadline));
        join_all(asked).await.into_iter().map(Result::ok).collect()
    }

    /// Returns the ids of all other voters, the leader first.
    pub fn other_voters(&self) -> Vec<u64> {
        self.core.voters().into_iter().map(|target| target.node).collect()
    }

    /// Sends `question` to the voter `node` once, and returns the answer.
    pub async fn ask_node(
        &self,
        node: u64,
        question: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, AskError> {
        let target = self.core.voters().into_iter().find(|target| target.node == node);
        let mut question = Question { wait_ms: 0, bytes: question };
        self.ask_once(
            &target.ok_or(AskError::NotAccepted)?,
            &mut question,
            Instant::now() + deadline,
        )
        .await
    }

    async fn ask_once(
        &self,
        target: &Target,
        question: &mut Question,
        until: Instant,
    ) -> Result<Vec<u8>, AskError> {
        question.wait_ms = wait_ms(until);
        match self.core.ask(target, Rpc::Question, &*question, until).await {
            Ok(QuestionAnswer::Answered(answer)) => Ok(answer),
            Ok(QuestionAnswer::NotAccepted) | Err(CallError::NotSent(_) | CallError::Removed) => {
                Err(AskError::NotAccepted)
            }
            Err(error) => {
                tracing::debug!(%error, node = target.node, "a question got no answer");
                Err(AskError::Unknown)
            }
        }
    }

    /// Sends `question` to the leader, or to another voter if no leader is known, and returns the
    /// answer.
    pub async fn ask_voter(
        &self,
        question: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, AskError> {
        let core = &self.core;
        let until = Instant::now() + deadline;
        let mut question = Question { wait_ms: 0, bytes: question };
        loop {
            for target in core.voters() {
                match self.ask_once(&target, &mut question, until).await {
                    Err(AskError::NotAccepted) => {}
                    result => return result,
                }
            }
            if Instant::now() + RETRY_PAUSE_MAX >= until || core.check_running().is_err() {
                return Err(AskError::NotAccepted);
            }
            sleep(RETRY_PAUSE_MAX).await;
        }
    }
}
