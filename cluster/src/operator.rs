//! Operations for operators, available at any node: admit and remove members, transfer leadership,
//! and activate a new version of the state machine.
//!
//! The node forwards each operation to the leader if necessary, and repeats it until the deadline.
//! Repeating an operation does no harm.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::base::codec::Message;
use crate::base::error::{Fatal, Unavailable};
use crate::base::limits::{RETRY_PAUSE_MAX, STATUS_ANSWER_MAX};
use crate::base::machine::Machine;
use crate::base::types::Admitted;
use crate::handle::Handle;
use crate::peer::wire::Rpc;
use crate::peer::wire::members::{
    Admission, AskAdmit, AskWaiting, Change, ChangeAnswer, Refusal, WaitingAnswer, WaitingNode,
};

/// Why an operation on the cluster failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MemberError {
    /// The leader rejected the operation.
    #[error("the cluster rejected the change: {0}")]
    Refused(Refusal),
    /// No leader confirmed the operation in time. It can still take effect, and repeating it does
    /// no harm.
    #[error(
        "no leader confirmed the change in time, so its outcome is unknown; check it with \
         `authrai cluster status`, and try again if necessary"
    )]
    NoQuorum,
    /// The node is shutting down.
    #[error("the node is shutting down")]
    ShuttingDown,
    /// The node has failed and must be restarted.
    #[error(transparent)]
    Fatal(Fatal),
}

impl<M: Machine> Handle<M> {
    /// Returns the nodes that have requested to join the cluster or to become a voter.
    pub async fn waiting(&self) -> Vec<WaitingNode> {
        let core = &self.core;
        let Some(leader) = core.leader_elsewhere() else { return core.waiting.list() };
        let until = Instant::now() + STATUS_ANSWER_MAX;
        let answer: Result<WaitingAnswer, _> =
            core.ask(&leader, Rpc::Waiting, &AskWaiting {}, until).await;
        answer.map_or_else(|_| Vec::new(), |list| list.nodes)
    }

    /// Admits a node to the cluster, as a learner or as a voter once it has caught up. `by` names
    /// the operator, for the history.
    pub async fn admit_member(
        &self,
        admission: Admission,
        by: &str,
        deadline: Duration,
    ) -> Result<(), MemberError> {
        let admit = AskAdmit { admission, by: by.to_owned() };
        self.run_on_leader(Rpc::Admit, &admit, || self.core.admit(&admit), deadline, || false).await
    }

    /// Returns the admissions that have not taken effect, according to the entries that this node
    /// has applied.
    pub fn admitted(&self) -> Vec<Admission> {
        let cluster = self.core.members.state();
        let admission = |(node, admitted): (&u64, &Admitted)| {
            let Admitted { fingerprint, directory, voter } = *admitted;
            Admission { node: *node, fingerprint, directory, voter }
        };
        cluster.admitted.iter().map(admission).collect()
    }

    /// Removes `node` from the cluster permanently: its id is never used again. The leader rejects
    /// the removal if too few responding voters would be left.
    pub async fn remove_member(&self, node: u64, deadline: Duration) -> Result<(), MemberError> {
        self.change(Change::Remove(node), deadline).await
    }

    /// Transfers leadership to `node`.
    pub async fn transfer_leader(&self, node: u64, deadline: Duration) -> Result<(), MemberError> {
        self.change(Change::Transfer(node), deadline).await
    }

    /// Activates the newest version of the state machine that every member supports, and returns
    /// it.
    pub async fn activate_newest_version(&self, deadline: Duration) -> Result<u32, MemberError> {
        self.change(Change::ActivateVersion, deadline).await?;
        // This node can be behind the leader, so it catches up before it reads the version.
        let _ = self.read_index(deadline).await;
        Ok(self.core.members.state().version)
    }

    async fn change(&self, change: Change, deadline: Duration) -> Result<(), MemberError> {
        let here = || self.core.change(change);
        self.run_on_leader(Rpc::Change, &change, here, deadline, || self.has_taken_effect(change))
            .await
    }

    /// Sends `request` to the leader, or calls `here` if no other node leads.
    async fn run_on_leader<F: Future<Output = ChangeAnswer>>(
        &self,
        rpc: Rpc,
        request: &impl Message,
        here: impl Fn() -> F,
        deadline: Duration,
        has_taken_effect: impl Fn() -> bool,
    ) -> Result<(), MemberError> {
        let core = &self.core;
        let until = Instant::now() + deadline;
        loop {
            core.check_running().map_err(|unavailable| match unavailable {
                Unavailable::Fatal(fatal) => MemberError::Fatal(fatal),
                _ => MemberError::ShuttingDown,
            })?;
            let answer = match core.leader_elsewhere() {
                Some(leader) => core.ask(&leader, rpc, request, until).await.ok(),
                None => Some(here().await),
            };
            match answer {
                Some(ChangeAnswer::Done) => return Ok(()),
                Some(ChangeAnswer::Refused(refusal)) => {
                    return Err(MemberError::Refused(refusal));
                }
                Some(ChangeAnswer::Retry) | None => {}
            }
            if has_taken_effect() {
                return Ok(());
            }
            if Instant::now() + RETRY_PAUSE_MAX >= until {
                return Err(MemberError::NoQuorum);
            }
            sleep(RETRY_PAUSE_MAX).await;
        }
    }

    /// Returns whether this node has already applied the effect of `change`.
    fn has_taken_effect(&self, change: Change) -> bool {
        let core = &self.core;
        match change {
            Change::Remove(node) => core.members.state().removed.contains(&node),
            Change::Transfer(node) => core.leader() == Some(node),
            Change::ActivateVersion => false,
        }
    }
}
