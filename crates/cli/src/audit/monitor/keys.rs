//! Decides which key the monitor trusts. That is the first key it sees, a key that the user
//! supplies, or a new key that has signed a checkpoint together with the pinned key.

use std::slice;

use authrai_tlog::VerifierKey;

use super::{
    alarm::Alarm,
    memory::{MonitorState, Signed},
    node::Node,
};

/// Returns the first of `keys` that signed `note`, along with the checkpoint.
pub fn signer(
    keys: &[VerifierKey],
    note: &str,
) -> Result<(VerifierKey, Signed), authrai_tlog::Error> {
    let signed = Signed::open(note, keys)?;
    let key = keys
        .iter()
        .find(|key| Signed::open(note, slice::from_ref(key)).is_ok())
        .ok_or(authrai_tlog::Error::UnknownSigner)?;
    Ok((key.clone(), signed))
}

/// Verifies a note for the log in `memory`, or returns why it was rejected.
///
/// A key may have been replaced because it was stolen, so a replaced key is accepted in only two
/// cases. Either the checkpoint is no larger than the saved one, as on a lagging node, or the user
/// accepts a restore, which brings back the backup's keys.
pub fn open(memory: &MonitorState, note: &str, accepts_restore: bool) -> Result<Signed, String> {
    let (key, signed) = signer(&memory.keys(), note).map_err(|why| match why {
        authrai_tlog::Error::UnknownSigner => format!(
            "it is not signed by the pinned key {}. If the operator confirms a new key out of \
             band, pass it with --key",
            memory.key.label()
        ),
        authrai_tlog::Error::Malformed(_) | authrai_tlog::Error::BadSignature(_) => why.to_string(),
    })?;

    let tree = &signed.tree;
    let saved = &memory.checkpoint.tree;
    let may_be_old =
        if tree.origin == saved.origin { tree.size <= saved.size } else { accepts_restore };
    if key != memory.key && !may_be_old {
        return Err(format!(
            "it is signed only by the replaced key {}. After a restore from an older backup, run \
             once with --accept-restore",
            key.label()
        ));
    }
    Ok(signed)
}

/// Returns the pinned key's successor, if `node` publishes one and both keys signed `note`.
pub async fn successor(
    memory: &MonitorState,
    node: &Node,
    note: &str,
) -> Result<Option<VerifierKey>, Alarm> {
    // Each signature line in a signed note starts with an em dash.
    let has_several_signatures = note.matches("\n\u{2014} ").count() > 1;
    if !has_several_signatures || Signed::open(note, slice::from_ref(&memory.key)).is_err() {
        return Ok(None);
    }

    let published = node.keys().await?;
    let (newest, _) = signer(&published, note).map_err(|why| node.invalid("its key list", &why))?;
    let is_new = !memory.keys().contains(&newest);
    Ok(is_new.then_some(newest))
}
