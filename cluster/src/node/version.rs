//! The version of the replicated state machine, which selects the rules that are active in this
//! cluster.
//!
//! During an upgrade, nodes of two builds apply the same entries. New behaviour therefore belongs
//! to a new version, and is inactive until the cluster activates that version. The activation is an
//! entry of the log. The leader proposes it on request, and only if every member supports the
//! version. From then on, a node that does not support the version can neither start nor join. This
//! module must not know the behaviour of any version.

use std::sync::Arc;

use tokio::time::sleep;

use super::core::Core;
use crate::base::limits::VERSION_CHECK_INTERVAL;
use crate::base::machine::Machine;
use crate::base::types::Proposed;
use crate::peer::link::Target;
use crate::peer::wire::members::{ChangeAnswer, Refusal};

impl<M: Machine> Core<M> {
    /// Activates the newest version that every member supports. Only the leader can do this.
    pub(crate) async fn activate_newest_version(&self) -> ChangeAnswer {
        let Some(version) = self.common_version().await else {
            return ChangeAnswer::Refused(Refusal::VersionUnknown);
        };
        if version <= self.members.state().version {
            return ChangeAnswer::Done;
        }
        // A wrong clock does not delay the activation, because the machine's own time never runs
        // backwards.
        let at_ms = self.timestamps.stamp(self.progress.newest_ms()).unwrap_or(0);
        match self.raft.client_write(Proposed::Version { version, at_ms }).await {
            Ok(_) => ChangeAnswer::Done,
            Err(error) => {
                tracing::warn!(%error, version, "the state-machine version was not activated");
                ChangeAnswer::Retry
            }
        }
    }

    /// Returns the newest version that every member supports, or `None` if a member does not
    /// answer.
    async fn common_version(&self) -> Option<u32> {
        let known = self.members.state();
        let mut version = self.newest_version;
        for (id, member) in known.membership.membership().nodes() {
            if *id == self.identity.node {
                continue;
            }
            let target = Target::member(*id, member);
            version = version.min(self.ask_status(&target).await.ok()?.newest_version);
        }
        Some(version)
    }
}

/// Activates the newest version in a cluster that has only ever had this node. In other clusters,
/// the leader logs once that the operator can activate a new version.
pub(crate) async fn activate_or_remind<M: Machine>(core: Arc<Core<M>>) {
    // The core owns the sender, so this cannot fail.
    let _ = core.ready.subscribe().wait_for(|ready| *ready).await;
    let known = core.members.state();
    if core.newest_version > known.version
        && known.was_always_sole_member(core.identity.node)
        && core.has_lease()
    {
        core.activate_newest_version().await;
    }
    loop {
        let active = core.members.state().version;
        if core.newest_version > active
            && core.is_leader()
            && let Some(version) = core.common_version().await.filter(|version| *version > active)
        {
            tracing::warn!(
                active,
                version,
                "every member supports a newer version of the state machine; its rules and limits \
                 are inactive until you run `authrai cluster raise-version`"
            );
            return;
        }
        sleep(VERSION_CHECK_INTERVAL).await;
    }
}
