//! Proposals of commands, which wait until this node, or every node, has applied the command.
//!
//! Some failures show that the command was not appended. After any other failure, the outcome is
//! unknown. This module must not know how the log is stored.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tracing::{Instrument, Span};

use crate::base::clock::ClockFault;
use crate::base::error::{ProposeError, Unavailable};
use crate::base::machine::Machine;
use crate::handle::{Handle, Retry};
use crate::node::attempt::{Attempt, PendingWrite, check_command, check_length};

/// Which nodes must have applied a command before the proposer receives the reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visibility {
    /// The node that returns the reply.
    Local,
    /// Every node that serves. The command is proposed again if the first outcome is unknown.
    Everywhere,
    /// Every node that serves. The command is never proposed again.
    EverywhereOnce,
}

/// A committed command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed<R> {
    /// The position in the log.
    pub index: u64,
    /// The reply of the state machine.
    pub reply: R,
    /// Whether an earlier attempt had an unknown outcome. If so, `reply` can be the reply to a
    /// second application of the command.
    pub retried: bool,
}

impl<M: Machine> Handle<M> {
    /// Appends `command` to the log, and returns its reply once the command is committed, applied
    /// and published on this node. Every voter accepts proposals and forwards them to the leader.
    pub async fn propose(
        &self,
        command: M::Command,
        deadline: Duration,
    ) -> Result<Committed<M::Reply>, ProposeError> {
        self.propose_as(&command, Visibility::Local, deadline).instrument(span()).await
    }

    /// Proposes `command`, and returns only once no node can serve a state from before it. Use this
    /// function for revokes. If the leader fails meanwhile, the command is appended again, so
    /// applying it twice must do no harm. A command that changes nothing waits in the same way.
    pub async fn propose_everywhere(
        &self,
        command: M::Command,
        deadline: Duration,
    ) -> Result<Committed<M::Reply>, ProposeError> {
        self.propose_as(&command, Visibility::Everywhere, deadline).instrument(span()).await
    }

    /// Proposes `command` as [`Handle::propose_everywhere`] does, but never appends it twice. If
    /// that would be necessary, the function returns [`ProposeError::OutcomeUnknown`].
    pub async fn propose_everywhere_once(
        &self,
        command: M::Command,
        deadline: Duration,
    ) -> Result<Committed<M::Reply>, ProposeError> {
        self.propose_as(&command, Visibility::EverywhereOnce, deadline).instrument(span()).await
    }

    async fn propose_as(
        &self,
        command: &M::Command,
        visibility: Visibility,
        deadline: Duration,
    ) -> Result<Committed<M::Reply>, ProposeError> {
        let began = self.core.now();
        let (needs, version) = (M::version_of(command), self.core.members.state().version);
        if needs > version {
            return Err(ProposeError::VersionNotActive { needs, version });
        }
        let bytes: Arc<[u8]> = M::encode_command(command).into();
        check_length(&bytes)?;
        let mut permits = Some(self.core.in_flight.acquire(bytes.len())?);
        let everywhere = visibility != Visibility::Local;
        let writing = PendingWrite { bytes, everywhere, until: Instant::now() + deadline };
        let mut appended = false;
        let mut is_checked = false;
        let mut first = None;
        let mut retried = false;
        let mut retry = Retry::new(&self.core);
        loop {
            // `Instant` stops while the machine is suspended, so the lease clocks limit the time as
            // well. Revocations are kept for a limited time, and a repetition after that would be
            // unsafe.
            let elapsed = Duration::from_nanos(self.core.now().longest_since(began));
            if appended && elapsed >= deadline {
                return Err(ProposeError::OutcomeUnknown);
            }
            self.core.check_writable().map_err(|unavailable| match unavailable {
                _ if appended => ProposeError::OutcomeUnknown,
                Unavailable::Fatal(fatal) => ProposeError::Fatal(fatal),
                _ => ProposeError::ShuttingDown,
            })?;
            match self.core.write(&writing, &mut permits).await {
                Attempt::Committed { index, reply } => {
                    let applied = self.wait_until(index, writing.until).await;
                    applied.map_err(|_| ProposeError::OutcomeUnknown)?;
                    return Ok(Committed { index, reply: first.unwrap_or(reply), retried });
                }
                Attempt::Unknown | Attempt::EpochEnded(_)
                    if visibility != Visibility::Everywhere =>
                {
                    return Err(ProposeError::OutcomeUnknown);
                }
                Attempt::Overloaded if !appended => return Err(ProposeError::Overloaded),
                // The command was applied, but must be applied again in the new leader epoch. The
                // first reply is the one that counts.
                Attempt::EpochEnded(reply) => {
                    appended = true;
                    first.get_or_insert(reply);
                }
                // With other voters, one with a better clock becomes the leader, so a retry can
                // succeed. On a single voter, `Astray` ends as soon as the node leads.
                Attempt::Clock(fault)
                    if !appended
                        && fault != ClockFault::Astray
                        && self.core.members.state().has_single_voter() =>
                {
                    return Err(ProposeError::Clock(fault));
                }
                Attempt::Unknown => {
                    appended = true;
                    retried |= first.is_none();
                }
                Attempt::Unproposable(error) if !appended => return Err(error),
                // The leader gives no reason for rejecting a command, so this node checks it too.
                Attempt::NotAppended if !appended && !is_checked => {
                    check_command::<M>(&writing.bytes)?;
                    is_checked = true;
                }
                Attempt::NotAppended
                | Attempt::Unproposable(_)
                | Attempt::Overloaded
                | Attempt::Clock(_) => {}
            }
            if !retry.wait(writing.until).await {
                return Err(match appended {
                    true => ProposeError::OutcomeUnknown,
                    false => ProposeError::NoQuorum,
                });
            }
        }
    }
}

/// Opens the span of a proposal, from the first attempt until the proposer receives the reply.
fn span() -> Span {
    tracing::debug_span!("propose")
}
