//! A copy of the active state machine version, which startup reads before it opens the store.
//!
//! An outdated binary could mistake newer data for damage, and repair or discard it. This file
//! makes it exit before it changes anything. The log and snapshots are authoritative, so a missing
//! or corrupt file is rewritten from them. Every release must be able to read the file, so its
//! format can never change.

use authrai_codec::Version;

use super::data_dir::DataDir;
use super::{checked, identity};
use crate::base::error::{DamagedPart, Fatal};

pub(crate) const FILE: &str = "version";

fn read(dir: &DataDir) -> u32 {
    let Ok(bytes) = dir.files.read(&dir.join(FILE)) else { return Version::FIRST.0 };
    checked::decode(FILE.as_bytes(), &bytes).unwrap_or(Version::FIRST.0)
}

/// Checks that a binary that supports versions up to `newest` may open `dir`.
pub(crate) fn check(dir: &DataDir, newest: u32) -> Result<(), Fatal> {
    if let Err(other_format @ Fatal::Version { .. }) = identity::read_file(dir) {
        return Err(other_format);
    }

    let version = read(dir);
    if version > newest { Err(Fatal::VersionUnknown { version, newest }) } else { Ok(()) }
}

/// Durably records `version`. Never lowers it, because a replay passes through older versions.
pub(crate) fn raise(dir: &DataDir, version: u32) -> Result<(), Fatal> {
    if version <= read(dir) {
        return Ok(());
    }

    let bytes = checked::encode(FILE.as_bytes(), &version)
        .map_err(|e| Fatal::codec(DamagedPart::Mark, FILE, e))?;
    dir.replace(FILE, &bytes).map_err(|e| Fatal::disk("writing the active version", &e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_only_rises_and_its_format_is_stable() {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = DataDir::system(temp.path());
        raise(&dir, 3).expect("writes");
        raise(&dir, 2).expect("writes");

        assert_eq!(check(&dir, 3), Ok(()));
        assert_eq!(check(&dir, 2), Err(Fatal::VersionUnknown { version: 3, newest: 2 }));
        assert_eq!(std::fs::read(dir.join(FILE)).expect("reads")[4..], [1, 3]);
    }
}
