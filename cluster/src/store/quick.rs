//! Recognizes entries that cost less to apply than to hand to another thread.

use openraft::EntryPayload;

use super::skips::Skips;
use crate::base::attached::Attached;
use crate::base::limits::INLINE_COMMAND_MAX_BYTES;
use crate::base::machine::Machine;
use crate::base::types::{Entry, Proposed};

/// Returns whether the consensus thread may apply `entry` itself. The decoded command is cached in
/// the entry, so that it is not decoded twice.
pub(super) fn is_quick<M: Machine>(entry: &mut Entry, skips: &Skips) -> bool {
    let EntryPayload::Normal(Proposed::Command(command)) = &mut entry.payload else { return false };
    let is_skipped = skips.entry_at(entry.log_id.index()).is_some();
    if is_skipped || command.bytes.len() > INLINE_COMMAND_MAX_BYTES {
        return false;
    }

    let attached = command.decoded.take().and_then(|decoded| decoded.downcast::<M::Command>().ok());
    let decoded = attached.or_else(|| M::decode_command(&command.bytes).ok().map(Box::new));
    // Ignore a decoding error here. It is reported when the command is applied.
    let Some(decoded) = decoded else { return false };

    let is_quick = M::is_quick(&decoded);
    command.decoded = Attached::new(Some(decoded as _));
    is_quick
}
