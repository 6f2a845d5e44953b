//! The state machine version, which selects the rules in effect in this cluster.
//!
//! During an upgrade, nodes running two different builds apply the same entries. New behavior is
//! therefore gated on a new version and stays disabled until the cluster activates it. Activation
//! is a log entry, which the leader proposes on request, and only if every member supports the
//! version. From then on, a node that does not support it can neither start nor join.
//!
//! A new cluster begins at the newest version that its founders support. After that, only an
//! operator raises it, so that even a single node can roll back an upgrade.

use std::sync::Arc;

use tokio::time::sleep;

use super::core::Core;
use crate::base::limits::VERSION_CHECK_INTERVAL;
use crate::base::machine::Machine;
use crate::base::types::Proposed;
use crate::peer::link::Target;
use crate::peer::wire::members::{ChangeResponse, Rejection};

impl<M: Machine> Core<M> {
    /// Activates the newest version that every member supports. Only the leader can do this.
    pub(crate) async fn activate_newest_version(&self) -> ChangeResponse {
        let membership = self.metrics().membership_config;
        let Some(version) = self.common_version().await else {
            return ChangeResponse::Rejected(Rejection::VersionUnknown);
        };
        // Another leader may have added a member while this node waited for responses.
        if self.metrics().membership_config != membership {
            return ChangeResponse::Retry;
        }
        if version <= self.members.state().version {
            return ChangeResponse::Done;
        }

        // If the clock cannot be trusted, use a timestamp of 0 rather than block the activation.
        // That is safe because the state machine's own time never goes backward.
        let at_ms = self.timestamps.stamp(self.progress.newest_ms()).unwrap_or(0);
        match self.raft.client_write(Proposed::Version { version, at_ms }).await {
            Ok(_) => ChangeResponse::Done,
            Err(error) => {
                tracing::warn!(%error, version, "the state machine version was not activated");
                ChangeResponse::Retry
            }
        }
    }

    /// Returns the newest version that every member supports, or `None` if a member does not
    /// respond.
    async fn common_version(&self) -> Option<u32> {
        // Use the newest membership in the log, which includes a join that is not applied yet.
        let newest = self.metrics().membership_config;
        let mut version = self.newest_version;
        for (id, member) in newest.membership().nodes() {
            if *id == self.identity.node {
                continue;
            }
            let target = Target::member(*id, member);
            version = version.min(self.ask_status(&target).await.ok()?.newest_version);
        }
        Some(version)
    }
}

/// Logs once, on the leader, that an operator can activate a new version.
pub(crate) async fn remind_to_raise<M: Machine>(core: Arc<Core<M>>) {
    // The core owns the sender, so this cannot fail.
    let _ = core.ready.subscribe().wait_for(|ready| *ready).await;

    loop {
        let active = core.members.state().version;
        if core.newest_version > active
            && core.is_leader()
            && let Some(version) = core.common_version().await.filter(|version| *version > active)
        {
            tracing::warn!(
                active,
                version,
                "every member supports a newer state machine version; its rules and limits are \
                 inactive until you run `authrai cluster raise-version`"
            );
            return;
        }
        sleep(VERSION_CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use openraft::ChangeMembers;
    use openraft::async_runtime::WatchReceiver;
    use tokio::sync::oneshot;

    use super::*;
    use crate::base::types::Member;
    use crate::toy::Counter;
    use crate::{Config, Node};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_raise_checks_a_member_whose_join_is_not_applied_yet() {
        let dir = tempfile::tempdir().expect("a directory");
        let node =
            Node::start(Config::new(dir.path()), Counter::default(), true).await.expect("starts");
        node.handle().ready().await;

        let (resume, paused) = oneshot::channel::<()>();
        let raft = node.core.raft.clone();
        raft.external_state_machine_request(|_| {
            Box::pin(async {
                let _ = paused.await;
            })
        })
        .await
        .expect("pauses the state machine");

        let mut metrics = raft.metrics();
        let join = ChangeMembers::AddNodes([(2, Member::new("a:1".into(), 2))].into());
        let joining = tokio::spawn(async move { raft.change_membership(join, false).await });
        metrics
            .wait_until(|metrics| metrics.membership_config.nodes().count() == 2)
            .await
            .expect("appended");

        let response = node.core.activate_newest_version().await;
        assert_eq!(response, ChangeResponse::Rejected(Rejection::VersionUnknown));

        drop(resume);
        joining.await.expect("ends").expect("joins");
        node.shutdown().await.expect("stops");
    }
}
