//! Rebuilds a node with a corrupt store by fetching all its data again from the other members.
//!
//! The corrupt files are moved aside, and the node starts as an empty follower that receives
//! everything from the leader. It keeps its identity and vote, which have their own files, so it
//! never follows a leader from a term that it had already left. It does not vote until it has all
//! the data that it may have acknowledged; [`crate::node::recovery::rebuild`] enforces this. The
//! corrupt files are kept until then.
//!
//! ```text
//! data dir/  renewing   exists during a rebuild: a phase byte, followed by the reason
//!            damaged/   the damaged files
//! ```

use std::{fs, io};

use super::data_dir::DataDir;
use super::identity;
use crate::base::environment::files::if_exists;
use crate::base::environment::sled_files;
use crate::base::error::Fatal;
use crate::store::vote_file;

/// This file exists during a rebuild.
pub(crate) const MARKER: &str = "renewing";
pub(crate) const ASIDE: &str = "damaged";
/// A running node writes this file to request a rebuild on the next startup.
pub(crate) const REQUEST: &str = "renew";
/// Like [`REQUEST`], but only takes effect if part of the store is still unreadable at that
/// startup.
pub(crate) const REQUEST_IF_UNREADABLE: &str = "unread";
/// The marker's first byte while files are being moved aside. It then becomes [`RECEIVING`].
const MOVING: u8 = b'1';
const RECEIVING: u8 = b'2';

/// Returns whether the node in `data_dir` is being rebuilt.
pub(crate) fn is_in_progress(data_dir: &DataDir) -> bool {
    data_dir.files.exists(&data_dir.join(MARKER))
}

/// Returns whether the node in `data_dir` can be rebuilt: its identity and vote must be known, and
/// there must be other voters.
fn can_rebuild(data_dir: &DataDir) -> io::Result<bool> {
    let has_other_voters =
        vote_file::read(data_dir)?.is_some_and(|record| !record.others.is_empty());
    Ok(has_other_voters && identity::read_file(data_dir).is_ok_and(|identity| identity.is_some()))
}

/// Requests a rebuild on the next startup if `fatal` reports corruption. Returns whether the
/// request was written. If it was not, the corruption is detected again later.
pub(crate) fn request(data_dir: &DataDir, fatal: &Fatal) -> bool {
    let Fatal::Damaged { lasting, .. } = fatal else { return false };
    let file = if *lasting { REQUEST } else { REQUEST_IF_UNREADABLE };

    let requested = can_rebuild(data_dir).and_then(|possible| {
        if possible {
            data_dir.replace(file, fatal.to_string().as_bytes())?;
        }
        Ok(possible)
    });
    requested.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot write the request to rebuild this node on its next startup");
        false
    })
}

/// Returns the reason for a requested or interrupted rebuild. Reads the whole store if part of it
/// was previously unreadable.
pub(crate) fn pending_reason(data_dir: &DataDir) -> io::Result<Option<String>> {
    if let Some(marker) = if_exists(data_dir.files.read(&data_dir.join(MARKER)))?
        && let [MOVING, reason @ ..] = marker.as_slice()
    {
        return Ok(Some(String::from_utf8_lossy(reason).into_owned()));
    }

    let requested = if_exists(data_dir.files.read(&data_dir.join(REQUEST)))?;
    if requested.is_none() && data_dir.files.exists(&data_dir.join(REQUEST_IF_UNREADABLE)) {
        if let Some(error) = sled_files::log_read_error(&*data_dir.files, &data_dir.join("store")) {
            return Ok(Some(format!("the store cannot be read: {error}")));
        }
        remove_requests(data_dir)?;
    }
    Ok(requested.map(|reason| String::from_utf8_lossy(&reason).into_owned()))
}

fn remove_requests(data_dir: &DataDir) -> io::Result<()> {
    for name in [REQUEST, REQUEST_IF_UNREADABLE] {
        if_exists(data_dir.files.remove_file(&data_dir.join(name)))?;
    }
    Ok(())
}

/// Moves the corrupt files in `data_dir` aside if the node can be rebuilt, and returns whether it
/// did. The directory must be locked, with none of its files open.
pub(crate) fn begin(data_dir: &DataDir, why: &str) -> io::Result<bool> {
    if !data_dir.files.moves_directories() {
        return Ok(false);
    }
    if !can_rebuild(data_dir)? {
        // Remove the request, or it would trigger a needless rebuild later, once there are other
        // voters.
        remove_requests(data_dir)?;
        return Ok(false);
    }

    tracing::error!(
        why,
        "this node is being rebuilt and is fetching all its data from the other members; until it \
         finishes, its old files stay in damaged/, which you can delete if the disk is full"
    );
    write_marker(data_dir, MOVING, why)?;

    let aside = data_dir.join(ASIDE);
    fs::create_dir_all(&aside)?;
    for name in ["store", "journal", "snapshots", "mark"] {
        let from = data_dir.join(name);
        let to = aside.join(name);
        if !from.exists() {
            continue;
        }
        if !to.exists() {
            fs::rename(&from, &to)?;
        } else if from.is_dir() {
            // An earlier, unfinished rebuild already moved files aside, and they may be the only
            // complete copy. Keep them, and delete the newer but partial files.
            fs::remove_dir_all(&from)?;
        } else {
            fs::remove_file(&from)?;
        }
    }

    data_dir.files.sync_dir(&aside)?;
    remove_requests(data_dir)?;
    data_dir.files.sync_dir(data_dir)?;
    write_marker(data_dir, RECEIVING, why)?;
    Ok(true)
}

fn write_marker(data_dir: &DataDir, phase: u8, reason: &str) -> io::Result<()> {
    data_dir.replace(MARKER, &[&[phase], reason.as_bytes()].concat())
}

/// Finishes the rebuild once the node has all its data. Removes the marker last, so a failed call
/// can be retried.
pub(crate) fn end(data_dir: &DataDir) -> io::Result<()> {
    if_exists(fs::remove_dir_all(data_dir.join(ASIDE)))?;
    if_exists(fs::remove_file(data_dir.join(MARKER)))?;
    data_dir.files.sync_dir(data_dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::error::DamagedPart;
    use crate::store::identity::Identity;
    use crate::store::vote_file::VoteFile;

    fn damage() -> Fatal {
        Fatal::damaged(DamagedPart::Store, "here", "a flipped bit")
    }

    /// Creates a data directory for a node whose fellow voters are `voters`.
    fn node(voters: Vec<(u64, String)>) -> (tempfile::TempDir, DataDir) {
        let dir = tempfile::tempdir().expect("a directory");
        let identity = Identity { cluster: [9; 16], node: 3, directory: 8, joined: true };
        let bytes = identity::encode(&identity).expect("encodes");
        fs::write(dir.path().join("identity"), bytes).expect("writes");
        let (mut file, _) = VoteFile::open(&DataDir::system(dir.path()), None).expect("opens");
        file.save_others(voters).expect("writes");
        let data_dir = DataDir::system(dir.path());
        (dir, data_dir)
    }

    #[test]
    fn finishing_a_rebuild_can_be_retried() {
        let (_temp, dir) = &node(vec![(1, "a:1".into())]);
        fs::create_dir(dir.join("store")).expect("creates");
        assert!(begin(dir, "damage").expect("begins") && is_in_progress(dir));
        assert!(dir.join(ASIDE).join("store").exists());
        // At first the damaged files cannot be removed.
        let aside = dir.join("elsewhere");
        fs::rename(dir.join(ASIDE), &aside).expect("moves");
        fs::write(dir.join(ASIDE), b"in the way").expect("writes");
        assert!(end(dir).is_err());
        assert!(is_in_progress(dir), "the rebuild has not ended");
        fs::remove_file(dir.join(ASIDE)).expect("removes");
        fs::rename(aside, dir.join(ASIDE)).expect("moves");
        for _ in 0..2 {
            end(dir).expect("ends");
            assert!(!is_in_progress(dir) && !dir.join(ASIDE).exists());
        }
    }

    #[test]
    fn read_error_triggers_a_rebuild_only_if_it_persists() {
        let (_temp, dir) = &node(vec![(1, "a:1".into())]);
        let log = dir.join("store/db");
        let bad_sector = io::Error::from_raw_os_error(rustix::io::Errno::IO.raw_os_error());
        let unread = Fatal::reading(DamagedPart::Store, "here", &bad_sector);
        fs::create_dir(dir.join("store")).expect("creates");
        fs::write(&log, b"whole").expect("writes");
        assert!(request(dir, &unread));
        assert_eq!(pending_reason(dir).expect("reads"), None);
        fs::remove_file(&log).expect("removes");
        // Every read of this file fails.
        std::os::unix::fs::symlink("/proc/self/mem", &log).expect("links");
        assert_eq!(pending_reason(dir).expect("reads"), None, "the request is gone");
        assert!(request(dir, &unread));
        let why = pending_reason(dir).expect("reads").expect("still due");
        assert!(begin(dir, &why).expect("begins"));
        assert_eq!(pending_reason(dir).expect("reads"), None);
    }

    #[test]
    fn a_node_without_other_voters_requests_no_rebuild() {
        let (_temp, alone) = &node(Vec::new());
        assert!(!request(alone, &damage()));
        assert_eq!(pending_reason(alone).expect("reads"), None);
        // The node wrote this request while it had other voters.
        fs::write(alone.join(REQUEST), b"old").expect("writes");
        assert!(!begin(alone, "old").expect("declines"));
        assert_eq!(pending_reason(alone).expect("reads"), None);
        assert!(!request(&node(vec![(1, "a:1".into())]).1, &Fatal::Closed), "no damage");
        let (_others, among_others) = &node(vec![(1, "a:1".into())]);
        assert!(request(among_others, &damage()));
        assert_eq!(pending_reason(among_others).expect("reads"), Some(damage().to_string()));
    }
}
