//! Platform-specific code for Linux and other systems, such as macOS.
//!
//! The portable code uses only POSIX, so it also runs on Linux; see [`is_linux`]. It is sufficient
//! for a single node, but not for leases between nodes (`docs/support.md`). Syncs need no special
//! handling: on macOS, the standard library and sled use `F_FULLFSYNC`, which flushes the disk's
//! cache.

#![cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux uses them"))]

use std::fs::File;
use std::io;
use std::path::Path;

use authrai_sys::platform::is_linux;
use rustix::time::{ClockId, Timespec, clock_gettime};

/// Reads one clock that keeps running during suspend, and one that NTP does not adjust.
///
/// Other systems use `CLOCK_MONOTONIC` for both. On macOS it keeps running during sleep, so tokens
/// expire while the lid is closed.
#[inline]
pub(crate) fn lease_clocks() -> (Timespec, Timespec) {
    #[cfg(target_os = "linux")]
    if is_linux() {
        return (clock_gettime(ClockId::Boottime), clock_gettime(ClockId::MonotonicRaw));
    }
    let now = clock_gettime(ClockId::Monotonic);
    (now, now)
}

/// Returns the path of the boot id file. On systems that have none, the node assumes at every
/// startup that the machine has rebooted.
pub(crate) fn boot_id_file() -> Option<&'static Path> {
    is_linux().then(|| Path::new("/proc/sys/kernel/random/boot_id"))
}

/// Drops the cached pages of a synced file. Does nothing on systems other than Linux.
pub(crate) fn drop_cached_pages(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if is_linux() {
        rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?;
    }
    Ok(())
}
