//! The active version of the state machine, in a place that a start reads before it applies any
//! entry.
//!
//! The log and the snapshots are authoritative. This copy lets a program that is too old stop with
//! an error before it changes anything. This module must not know the differences between versions.

use super::database::{Store, read_value};
use super::keys;
use crate::base::cluster_state::FIRST_VERSION;
use crate::base::codec;
use crate::base::error::{DamagedPart, Fatal};

const VERSION: u8 = 1;
/// The description of the stored version in errors.
const PLACE: &str = "the state-machine version";

/// Stores the active version. The next sync of the store makes it durable. If a crash comes first,
/// the log still contains the version.
pub(crate) fn write(store: &Store, version: u32) -> Result<(), Fatal> {
    let bytes = codec::encode(VERSION, &version)
        .map_err(|error| Fatal::codec(DamagedPart::Mark, PLACE, error))?;
    store.write_meta(keys::ACTIVE_VERSION, &bytes, "writing the active version")
}

/// Returns the stored version, or the first version if none is stored.
pub(crate) fn read(store: &Store) -> Result<u32, Fatal> {
    let doing = "reading the active version";
    let decode = |bytes: &[u8]| codec::decode(VERSION, bytes);
    let stored =
        store.with(|trees| read_value(&trees.meta, keys::ACTIVE_VERSION, PLACE, doing, decode))?;
    Ok(stored.unwrap_or(FIRST_VERSION))
}
