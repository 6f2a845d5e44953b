//! Proposes commands and waits until this node, or every node, has applied them.
//!
//! [`ProposeError::OutcomeUnknown`] means that the command may still take effect. All other errors
//! guarantee that it was not appended.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tracing::{Instrument, Span};

use crate::base::clock::ClockError;
use crate::base::error::{ProposeError, Unavailable};
use crate::base::machine::Machine;
use crate::handle::{Handle, Retry};
use crate::node::attempt::{Attempt, PendingWrite, check_command, check_length};

/// Which nodes must have applied a command before the proposer receives the reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visibility {
    /// The node that returns the reply.
    Local,
    /// Every serving node. The command is proposed again if the first outcome is unknown.
    Everywhere,
    /// Every serving node. The command is never proposed again.
    EverywhereOnce,
}

/// A committed command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed<R> {
    /// The command's log index.
    pub index: u64,
    /// The state machine's reply.
    pub reply: R,
    /// Whether an earlier attempt had an unknown outcome. If so, `reply` may come from applying the
    /// command a second time.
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

    /// Proposes `command` and returns only once no node can serve a state from before it. Use this
    /// for revocations. If the leader fails in the meantime, the command is appended again, so it
    /// must be idempotent. The wait applies even if the command changes nothing.
    pub async fn propose_everywhere(
        &self,
        command: M::Command,
        deadline: Duration,
    ) -> Result<Committed<M::Reply>, ProposeError> {
        self.propose_as(&command, Visibility::Everywhere, deadline).instrument(span()).await
    }

    /// Like [`Handle::propose_everywhere`], but never appends the command twice. Returns
    /// [`ProposeError::OutcomeUnknown`] if that would be necessary.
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
        let bytes: Arc<[u8]> = M::encode_command(command).into();
        check_length(&bytes)?;
        self.core.check_version(&bytes)?;

        let mut permits = Some(self.core.in_flight.acquire(bytes.len())?);
        let everywhere = visibility != Visibility::Local;
        let pending = PendingWrite { bytes, everywhere, until: Instant::now() + deadline };

        let mut appended = false;
        let mut is_checked = false;
        let mut first_reply = None;
        let mut retried = false;
        let mut retry = Retry::new(&self.core);
        loop {
            // `Instant` stops during suspend, so enforce the deadline on the lease clocks too.
            // Revocations are kept for a limited time, after which a retry would be unsafe.
            let elapsed = Duration::from_nanos(self.core.now().longest_since(began));
            if appended && elapsed >= deadline {
                return Err(ProposeError::OutcomeUnknown);
            }
            self.core.check_writable().map_err(|unavailable| match unavailable {
                _ if appended => ProposeError::OutcomeUnknown,
                Unavailable::Fatal(fatal) => ProposeError::Fatal(fatal),
                _ => ProposeError::ShuttingDown,
            })?;

            match self.core.write(&pending, &mut permits).await {
                Attempt::Committed { index, reply } => {
                    self.wait_until(index, pending.until)
                        .await
                        .map_err(|_| ProposeError::OutcomeUnknown)?;
                    return Ok(Committed { index, reply: first_reply.unwrap_or(reply), retried });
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
                    first_reply.get_or_insert(reply);
                }
                // Fail only if a retry cannot help. If there are other voters, one with a better
                // clock takes over. On a sole voter, `Skewed` clears as soon as the node becomes
                // the leader.
                Attempt::Clock(error)
                    if !appended
                        && error != ClockError::Skewed
                        && self.core.members.state().has_single_voter() =>
                {
                    return Err(ProposeError::Clock(error));
                }
                Attempt::Unknown => {
                    appended = true;
                    retried |= first_reply.is_none();
                }
                Attempt::Unproposable(error) if !appended => return Err(error.into()),
                // The leader does not say why it did not append a command. Run its check locally,
                // so that an invalid command fails instead of being retried.
                Attempt::NotAppended if !appended && !is_checked => {
                    check_command::<M>(&pending.bytes)?;
                    is_checked = true;
                }
                Attempt::NotAppended
                | Attempt::Unproposable(_)
                | Attempt::Overloaded
                | Attempt::Clock(_) => {}
            }

            if !retry.wait(pending.until).await {
                let error =
                    if appended { ProposeError::OutcomeUnknown } else { ProposeError::NoQuorum };
                return Err(error);
            }
        }
    }
}

/// Opens a proposal's span, which lasts from the first attempt until the proposer gets the reply.
fn span() -> Span {
    tracing::debug_span!("propose")
}
