//! A single attempt to write or read. It runs locally if this node is the leader, and is forwarded
//! to the leader otherwise.
//!
//! Retrying is safe after [`Attempt::NotAppended`], but [`Attempt::Unknown`] leaves the outcome
//! open. Retries are up to the caller.

use std::sync::Arc;
use std::time::Duration;

use authrai_sys::log_limit::log_limited;
use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, LinearizableReadError, RaftError};
use tokio::time::{Instant, timeout_at};
use tracing::Instrument;

use super::core::Core;
use crate::base::attached::Attached;
use crate::base::clock::ClockError;
use crate::base::environment::network::CallError;
use crate::base::environment::runtime::blocking;
use crate::base::error::{Fatal, Unavailable, Unproposable};
use crate::base::limits::{COMMAND_MAX_BYTES, FORWARD_WAIT_MAX, INLINE_COMMAND_MAX_BYTES};
use crate::base::machine::Machine;
use crate::base::metrics;
use crate::base::types::{Command, Outcome, Proposed};
use crate::lease::EntryLeader;
use crate::node::state::in_flight::{InFlight, InFlightPermits};
use crate::node::state::leasing::Acked;
use crate::peer::link::Target;
use crate::peer::wire::{Propose, ProposeResponse, ReadIndex, ReadIndexResponse, Rpc};

/// The outcome of one write attempt.
pub(crate) enum Attempt<R> {
    /// The command was applied at `index`.
    Committed { index: u64, reply: R },
    /// The command was not appended and never will be.
    NotAppended,
    /// The command was not appended, because some nodes could not decode it.
    Unproposable(Unproposable),
    /// The command was not appended, because the leader has too many in flight.
    Overloaded,
    /// The command was not appended, because the leader's wall clock cannot be trusted.
    Clock(ClockError),
    /// The outcome is unknown: the command may still take effect.
    Unknown,
    /// The command was applied with this reply, but the leader epoch ended before every node had
    /// applied it. Propose it again to guarantee that every node applies it.
    EpochEnded(R),
}

/// A command to propose.
#[derive(Clone)]
pub(crate) struct PendingWrite {
    pub bytes: Arc<[u8]>,
    /// Whether to wait until no node can serve a state without the command.
    pub everywhere: bool,
    pub until: Instant,
}

impl<M: Machine> Core<M> {
    /// Rejects an encoded command that a member with an older build might be unable to apply.
    pub(crate) fn check_version(&self, bytes: &[u8]) -> Result<(), Unproposable> {
        let needs = M::version_of(bytes);
        let version = self.members.state().version;
        if needs > version {
            return Err(Unproposable::VersionNotActive { needs, active: version });
        }
        Ok(())
    }

    /// Proposes the command to the leader, which may be this node.
    pub(crate) async fn write(
        &self,
        pending: &PendingWrite,
        permits: &mut Option<InFlightPermits>,
    ) -> Attempt<M::Reply> {
        let Some(leader) = self.leader_elsewhere() else {
            return self.append(pending, permits).await;
        };
        if !pending.everywhere {
            return self.forward(&leader, pending).await;
        }

        // If the leader changes, stop waiting for the old leader's response. An `everywhere`
        // command is safe to apply twice, so the caller can propose it again.
        let mut metrics = self.raft.server_metrics();
        let replaced = metrics
            .wait_until(|metrics| metrics.current_leader.is_some_and(|id| id != leader.node));
        tokio::select! {
            biased;
            attempt = self.forward(&leader, pending) => attempt,
            _ = replaced => Attempt::Unknown,
        }
    }

    /// Proposes the command locally, for a local caller or a forwarding peer.
    pub(crate) async fn append(
        &self,
        PendingWrite { bytes, everywhere, until }: &PendingWrite,
        permits: &mut Option<InFlightPermits>,
    ) -> Attempt<M::Reply> {
        let decoded = match self.check_version(bytes).and_then(|()| check_command::<M>(bytes)) {
            Ok(decoded) => Attached::new(decoded.map(|command| Box::new(command) as _)),
            Err(error) => return Attempt::Unproposable(error),
        };
        let at_ms = match self.timestamps.stamp(self.progress.newest_ms()) {
            Ok(at_ms) => at_ms,
            // Only the leader's clock matters.
            Err(_) if !self.is_leader() => return Attempt::NotAppended,
            Err(error) => return Attempt::Clock(error),
        };

        let span = tracing::debug_span!("commit");
        let traced = Attached::new((!span.is_disabled()).then(|| span.clone()));
        let command =
            Command { at_ms, everywhere: *everywhere, bytes: bytes.clone(), decoded, span: traced };
        let raft = self.raft.clone();
        let write =
            async move { raft.client_write(Proposed::Command(command)).await }.instrument(span);
        let mut attempt = InFlight::new(self.environment.tasks.clone(), write, permits.take());

        let response = match timeout_at(*until, &mut attempt).await {
            Ok(Ok(response)) => response,
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                *permits = attempt.permits.take();
                return Attempt::NotAppended;
            }
            Ok(Err(_)) | Err(_) => return Attempt::Unknown,
        };

        let index = response.log_id.index();
        let Outcome(reply) = response.data;
        let reply = reply.and_then(|reply| reply.downcast::<M::Reply>().ok());
        // The state machine replies to every command, so this cannot fail.
        let Some(reply) = reply else { return Attempt::Unknown };

        if *everywhere {
            let leader = response.log_id.committed_leader_id();
            let appended_by = EntryLeader { term: leader.term, node: leader.node_id };
            let applied = Instant::now();
            let acked = self
                .leasing
                .acked(appended_by, index)
                .instrument(tracing::debug_span!("lease_wait"));
            match timeout_at(*until, acked).await {
                Ok(Acked::Everywhere) => metrics::revoke_waited(applied.elapsed()),
                Ok(Acked::EpochEnded) => {
                    *permits = attempt.permits.take();
                    return Attempt::EpochEnded(*reply);
                }
                Err(_) => return Attempt::Unknown,
            }
        }

        Attempt::Committed { index, reply: *reply }
    }

    async fn forward(&self, leader: &Target, pending: &PendingWrite) -> Attempt<M::Reply> {
        let PendingWrite { bytes, everywhere, until } = pending;
        let message =
            Propose { everywhere: *everywhere, wait_ms: wait_ms(*until), command: bytes.to_vec() };

        match self.ask(leader, Rpc::Propose, &message, *until).await {
            Ok(ProposeResponse::Committed { index, reply }) => decode_reply::<M>(leader, &reply)
                .map_or(Attempt::Unknown, |reply| Attempt::Committed { index, reply }),
            Ok(ProposeResponse::EpochEnded { reply }) => {
                decode_reply::<M>(leader, &reply).map_or(Attempt::Unknown, Attempt::EpochEnded)
            }
            Ok(ProposeResponse::NotAppended) | Err(CallError::NotSent(_) | CallError::Removed) => {
                Attempt::NotAppended
            }
            Ok(ProposeResponse::Overloaded) => Attempt::Overloaded,
            Ok(ProposeResponse::Unknown) => Attempt::Unknown,
            Err(error) => {
                tracing::debug!(%error, node = leader.node, "a forwarded write got no response");
                Attempt::Unknown
            }
        }
    }

    /// Returns the leader-confirmed index for a linearizable read.
    pub(crate) async fn read_index(
        &self,
        until: Instant,
    ) -> Result<ReadIndexResponse, Unavailable> {
        let Some(leader) = self.leader_elsewhere() else {
            return self.read_index_here(until).await;
        };

        let message = ReadIndex { wait_ms: wait_ms(until) };
        let response = self.ask(&leader, Rpc::ReadIndex, &message, until).await;
        // Reads have no side effects, so the caller can retry after any error.
        Ok(response.unwrap_or_else(|error| {
            tracing::debug!(%error, node = leader.node, "the leader did not respond to a read");
            ReadIndexResponse::NotLeader
        }))
    }

    /// Confirms this node's leadership, for a local read or a peer's.
    pub(crate) async fn read_index_here(
        &self,
        until: Instant,
    ) -> Result<ReadIndexResponse, Unavailable> {
        let read = self.raft.get_read_linearizer(ReadPolicy::ReadIndex);
        match timeout_at(until, read).await.map_err(|_| Unavailable::Timeout)? {
            Ok(confirmed) => {
                let index = confirmed.read_log_id().index();
                Ok(ReadIndexResponse::Confirmed { index, last: self.log.last_index().max(index) })
            }
            Err(RaftError::APIError(error)) => Ok(match error {
                LinearizableReadError::ForwardToLeader(_) => ReadIndexResponse::NotLeader,
                LinearizableReadError::QuorumNotEnough(_) => ReadIndexResponse::NoQuorum,
            }),
            Err(RaftError::Fatal(e)) => {
                let fatal =
                    self.fatal.get().unwrap_or_else(|| Fatal::Consensus { detail: e.to_string() });
                Err(Unavailable::Fatal(fatal))
            }
        }
    }
}

/// Decodes the reply to a forwarded command, and logs a failure.
fn decode_reply<M: Machine>(leader: &Target, reply: &[u8]) -> Option<M::Reply> {
    match M::decode_reply(reply) {
        Ok(reply) => Some(reply),
        Err(error) => {
            log_limited!(
                error, &error,
                "cannot decode the leader's reply",
                %error, node = leader.node
            );
            None
        }
    }
}

/// Returns the milliseconds left before `until`, capped at [`FORWARD_WAIT_MAX`].
pub(crate) fn wait_ms(until: Instant) -> u32 {
    let wait = until.saturating_duration_since(Instant::now()).min(FORWARD_WAIT_MAX);
    u32::try_from(wait.as_millis()).unwrap_or(u32::MAX)
}

/// Returns the deadline for a request whose sender waits `wait_ms` milliseconds.
pub(crate) fn until(wait_ms: u32) -> Instant {
    Instant::now() + Duration::from_millis(wait_ms.into()).min(FORWARD_WAIT_MAX)
}

/// Checks that an encoded command is small enough to forward and store.
pub(crate) fn check_length(bytes: &[u8]) -> Result<(), Unproposable> {
    match bytes.len() {
        0..=COMMAND_MAX_BYTES => Ok(()),
        bytes => Err(Unproposable::TooLarge { bytes, limit: COMMAND_MAX_BYTES }),
    }
}

/// Checks that an encoded command is safe to append: every node must be able to read the log
/// forever. Returns the decoded command, like [`Machine::check_command`].
pub(crate) fn check_command<M: Machine>(bytes: &[u8]) -> Result<Option<M::Command>, Unproposable> {
    check_length(bytes)?;

    if bytes.len() > INLINE_COMMAND_MAX_BYTES {
        blocking(|| M::check_command(bytes))
    } else {
        M::check_command(bytes)
    }
}
