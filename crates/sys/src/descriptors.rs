//! Limits connections according to this process's file descriptor limit.
//!
//! The kernel assigns the lowest free number, so a new descriptor's number shows how full the table
//! is. Connections are accepted only while that number is below the limit minus a reserve for
//! storage, peers and files.

use std::os::fd::{AsRawFd, OwnedFd};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::{limits::DESCRIPTORS_RESERVED_MAX, platform};

/// Raises this process's descriptor limit as far as the operating system allows.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let highest = platform::open_files_max(maximum);
    if current.unwrap_or(u64::MAX) < highest.unwrap_or(u64::MAX)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: highest, maximum })
    {
        tracing::warn!(%error, "the limit on open files cannot be raised");
    }
}

fn limit() -> usize {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(limit).unwrap_or(usize::MAX)
}

fn unreserved() -> usize {
    limit() - DESCRIPTORS_RESERVED_MAX.min(limit() / 2)
}

/// Returns how many connections may be open: three quarters of the unreserved descriptors.
///
/// The process's other files have low numbers too. Without room for them, a new connection would be
/// [reserved](is_reserved) and rejected before it could evict an old one.
pub fn for_connections() -> usize {
    unreserved() / 4 * 3
}

/// Lowers the limit `most` if this process has few file descriptors. Use this for resources that
/// each hold one descriptor, so that they leave most of the reserve for storage.
pub fn at_most(most: usize) -> usize {
    const PART_OF_RESERVE: usize = 8;
    most.min(limit() / 2 / PART_OF_RESERVE).max(1)
}

/// Whether a newly opened descriptor falls in the reserved range.
pub fn is_reserved(descriptor: &impl AsRawFd) -> bool {
    let number = usize::try_from(descriptor.as_raw_fd()).unwrap_or(usize::MAX);
    number >= unreserved()
}

/// Opens a spare descriptor, to be closed when descriptors run out.
pub fn spare() -> Option<OwnedFd> {
    rustix::io::dup(rustix::stdio::stderr()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_of_the_limit_is_always_reserved() {
        raise_limit();
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        assert_eq!(current, maximum, "the limit was raised");

        let limit = limit();
        let reserve = limit - unreserved();
        assert!(
            reserve == DESCRIPTORS_RESERVED_MAX || reserve == limit / 2,
            "{reserve} of {limit}"
        );

        let opened = spare().expect("a descriptor");
        assert!(!is_reserved(&opened), "a test process has few open descriptors");
    }
}
