//! Sample audit log commands.

use super::world::hash;
use crate::{Head, audit::*, id::Tenant, key_file::*};

/// Returns the command for log key `n`, which replaces key `n` − 1.
pub fn new_log_key(n: u8) -> RegisterLogKey {
    let replaces = n.checked_sub(1).filter(|before| *before > 0).map(hash);
    RegisterLogKey { cluster: [9; 16], public_key: hash(n), sealed: vec![n; 3], replaces }
}

/// Returns the command that activates a key version, with log key `log_key`.
pub fn activation(version: u32, log_key: u8) -> ActivateKeyVersion {
    ActivateKeyVersion { version, log_key: new_log_key(log_key) }
}

/// Returns the command that replaces the ciphertext of log key `n`.
pub fn resealing(n: u8, new: u8) -> ResealSecrets {
    let location = SecretLocation::LogKeys;
    ResealSecrets(vec![Resealed { location, old: vec![n; 3], new: vec![new; 3] }])
}

/// Returns settings with a retention of ten seconds, and with or without an archive.
pub fn audit_settings(has_archive: bool) -> SetAuditSettings {
    let archive_url = Some(has_archive.then(|| "s3://audit".to_owned()));
    SetAuditSettings { archive_url, retention: Some(Retention::Seconds(10)), confirmed: true }
}

/// Returns a head with `seq` events and arbitrary hashes.
pub fn head_of(seq: u64) -> Head {
    Head { seq, hash: hash(1), edge: vec![hash(2); seq.count_ones() as usize] }
}

/// Returns the command that prunes the first `seq` events, which are very old.
pub fn prune(chain: Tenant, seq: u64) -> PruneAudit {
    PruneAudit { chain, through: head_of(seq), newest_at: 0 }
}
