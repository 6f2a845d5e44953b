//! Reserves file descriptors for the store. Without a reserve, running out of descriptors would
//! look like a disk failure.
//!
//! Open all store files through this module. When descriptors run out, it frees one from the
//! reserve. If another part of the process takes that descriptor first, the open is retried after a
//! pause.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Instant;

use authrai_sys::log_limit::log_limited;
use parking_lot::{Mutex, MutexGuard};
use rustix::io::Errno;

use crate::base::limits::{DESCRIPTORS_RESERVED, DESCRIPTORS_WAIT_MAX, RETRY_PAUSE};

/// The process-wide reserve, since all nodes in a process share one descriptor table.
static RESERVE: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());

fn reserve() -> MutexGuard<'static, Vec<OwnedFd>> {
    RESERVE.lock()
}

/// Returns whether `error` means that the process or the system is out of descriptors.
fn is_exhausted(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// Refills the reserve.
fn fill_reserve() -> io::Result<()> {
    let mut reserve = reserve();
    while reserve.len() < DESCRIPTORS_RESERVED {
        reserve.push(io::stderr().as_fd().try_clone_to_owned()?);
    }
    Ok(())
}

/// Calls `open`, which opens one file. If no descriptor is free, takes one from the reserve or
/// waits up to [`DESCRIPTORS_WAIT_MAX`].
pub(crate) fn open_with_reserve<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let opened = retry_while_exhausted(|| match open() {
        Err(error) if is_exhausted(&error) && reserve().pop().is_some() => open(),
        opened => opened,
    });
    // Best effort: if the reserve cannot be refilled, a later call may have to wait for a
    // descriptor.
    let _ = fill_reserve();
    opened
}

/// Waits until at least as many descriptors are free as the reserve holds, then calls `open`, which
/// may open several files.
pub(crate) fn with_free_descriptors<T>(open: impl FnOnce() -> T) -> io::Result<T> {
    match retry_while_exhausted(fill_reserve) {
        Err(error) if is_exhausted(&error) => return Err(error),
        // Any other error comes from duplicating stderr and does not indicate exhaustion.
        _ => reserve().clear(),
    }

    let opened = open();
    let _ = fill_reserve();
    Ok(opened)
}

/// Retries `open` for up to [`DESCRIPTORS_WAIT_MAX`] while descriptors are exhausted.
fn retry_while_exhausted<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut since = None;
    loop {
        let error = match open() {
            Err(error) if is_exhausted(&error) => error,
            result => return result,
        };

        if since.is_none() {
            log_limited!(
                warn, &error,
                "no file descriptor is free, so the store is waiting; raise the open file limit \
                 (`ulimit -n`)",
                %error
            );
        }
        if since.get_or_insert_with(Instant::now).elapsed() >= DESCRIPTORS_WAIT_MAX {
            return Err(error);
        }
        std::thread::sleep(RETRY_PAUSE);
    }
}
