//! Locates the data that each state machine version recorded in `tests/upgrade`.

use std::path::{Path, PathBuf};

use authrai_core::Version;

pub fn directory(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/upgrade/v{version}"))
}

/// Returns the versions to test. One that is still being developed may have no fixtures yet.
pub fn versions() -> impl Iterator<Item = u32> {
    let newest = Version::NEWEST.0;
    (1..=newest).filter(move |version| *version < newest || directory(newest).exists())
}

/// Returns the version to record, if `scripts/fixtures` is running the test.
pub fn version_to_write() -> Option<u32> {
    std::env::var_os("AUTHRAI_WRITE_FIXTURES").map(|_| Version::NEWEST.0)
}
