//! Slots hold an actor's address, so that handles stay valid across restarts.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use ractor::{ActorRef, Message};
use tokio::sync::oneshot;

use super::CommandError;

/// A running actor's address, or empty while it restarts. Shared between clones.
pub(super) type Slot<M> = Arc<ArcSwapOption<ActorRef<M>>>;

/// The error for a message that its actor never handled.
pub(super) const RESTARTING: CommandError =
    CommandError::NotReady("one of its actors is restarting");

/// Sends a message with a reply channel to the actor in `slot`, and waits for the reply.
///
/// # Errors
///
/// [`CommandError::NotReady`] if the actor stops before it replies. That error tells clients that
/// nothing changed, so replace it if the actor's own task commits a command for the message.
pub(super) async fn call<M: Message, T>(
    slot: &Slot<M>,
    message: impl FnOnce(oneshot::Sender<T>) -> M,
) -> Result<T, CommandError> {
    let (sender, reply) = oneshot::channel();
    let actor = slot.load_full().ok_or(RESTARTING)?;
    actor.send_message(message(sender)).map_err(|_| RESTARTING)?;
    reply.await.map_err(|_| RESTARTING)
}
