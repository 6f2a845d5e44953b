//! Lets a test advance the clock. Compiled only into test builds.
//!
//! [`VARIABLE`] names a file that holds the total advance in milliseconds. Every reading of the
//! clock reads that file, so all processes that share it move at the moment it is replaced.

use std::{env, fs, path::PathBuf, sync::LazyLock, time::Duration};

use super::Instant;

/// The environment variable that names the file. Scripts search binaries for this string.
pub const VARIABLE: &str = "AUTHRAI_TEST_CLOCK_FILE";
/// How soon a sleeping task notices an advance.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

static FILE: LazyLock<Option<PathBuf>> = LazyLock::new(|| env::var_os(VARIABLE).map(PathBuf::from));

/// Returns whether this process was started with [`VARIABLE`].
pub fn is_enabled() -> bool {
    FILE.is_some()
}

/// Advances the clock of every process that shares this one's file.
///
/// # Panics
///
/// Panics if this process has no such file, or cannot replace it.
pub fn advance(by: Duration) {
    let file = FILE.as_ref().expect("a process with its own clock");
    let total_ms = u128::from(advanced_ms()) + by.as_millis();

    // Readers must never see a partly written file.
    let next = file.with_extension("next");
    fs::write(&next, total_ms.to_string()).expect("a writable folder");
    fs::rename(&next, file).expect("a writable folder");
}

pub(super) fn advanced_ms() -> u64 {
    let Some(file) = FILE.as_ref() else { return 0 };
    let text = fs::read_to_string(file).expect("a readable test clock");
    text.parse().expect("milliseconds in the test clock's file")
}

pub(super) async fn poll_until(deadline: Instant) {
    while Instant::now() < deadline {
        tokio::time::sleep(deadline.remaining().min(POLL_INTERVAL)).await;
    }
}
