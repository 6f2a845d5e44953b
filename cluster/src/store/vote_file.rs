//! A file outside the store with a second copy of this node's vote, and the list of other voters.
//!
//! A node with a corrupt store can fetch everything from its peers except its vote. If it lost its
//! vote, it could vote twice in one term and help elect two leaders, so the vote is stored twice.
//! The file is synced before the store is written, so it is never older than any vote that the node
//! has sent.

use std::io;

use serde::{Deserialize, Serialize};

use crate::base::environment::files::if_exists;
use crate::base::error::{DamagedPart, Fatal, is_unreadable};
use crate::base::start_error::StartError;
use crate::base::types::Vote;
use crate::store::checked;
use crate::store::data_dir::DataDir;
use crate::store::stored::StoredVote;

/// The file's contents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteRecord {
    vote: Option<StoredVote>,
    /// The ids and addresses of the other voters.
    pub others: Vec<(u64, String)>,
}

pub(crate) struct VoteFile {
    data_dir: DataDir,
    record: VoteRecord,
}

pub(crate) const FILE: &str = "ballot";

/// Reads the file in `data_dir`. Returns `None` if it is missing or corrupt.
pub(crate) fn read(data_dir: &DataDir) -> io::Result<Option<VoteRecord>> {
    let path = data_dir.join(FILE);
    let bytes = match if_exists(data_dir.files.read(&path)) {
        Ok(Some(bytes)) => bytes,
        Ok(None) => return Ok(None),
        Err(e) if is_unreadable(&e) => {
            tracing::warn!(path = %path.display(), "the second copy of the vote cannot be read");
            return Ok(None);
        }
        Err(e) => return Err(e),
    };

    let record = checked::decode(b"", &bytes).ok();
    if record.is_none() {
        tracing::warn!(path = %path.display(), "the second copy of the vote is damaged");
    }
    Ok(record)
}

impl VoteFile {
    /// Opens the file, and returns it with the newer of its own vote and the store's, `in_store`.
    /// The file is one vote ahead after a crash between the two writes. The store is ahead only if
    /// the file is corrupt or was never written.
    pub(crate) fn open(
        data_dir: &DataDir,
        in_store: Option<Vote>,
    ) -> Result<(VoteFile, Option<Vote>), StartError> {
        let record = read(data_dir)
            .map_err(|e| StartError::io(data_dir, &data_dir.join(FILE), "reading", &e))?;
        let mut file = VoteFile { data_dir: data_dir.clone(), record: record.unwrap_or_default() };

        let in_file = file.record.vote.map(StoredVote::vote);
        if let Some(vote) = in_store
            && in_file.is_none_or(|in_file| vote > in_file)
        {
            file.save_vote(&vote).map_err(|e| StartError::fatal(data_dir, e))?;
            return Ok((file, Some(vote)));
        }
        Ok((file, in_file))
    }

    /// Returns the ids and addresses of the other voters.
    pub(crate) fn others(&self) -> &[(u64, String)] {
        &self.record.others
    }

    /// Writes `vote` to the file and syncs it.
    pub(crate) fn save_vote(&mut self, vote: &Vote) -> Result<(), Fatal> {
        let others = self.record.others.clone();
        self.write(VoteRecord { vote: Some(StoredVote::from(vote)), others })
    }

    /// Writes and syncs the list of other voters, if it has changed.
    pub(crate) fn save_others(&mut self, others: Vec<(u64, String)>) -> Result<(), Fatal> {
        if others == self.record.others {
            return Ok(());
        }
        self.write(VoteRecord { vote: self.record.vote, others })
    }

    fn write(&mut self, record: VoteRecord) -> Result<(), Fatal> {
        let bytes = checked::encode(b"", &record)
            .map_err(|e| Fatal::codec(DamagedPart::Mark, "the ballot file", e))?;
        self.data_dir
            .replace(FILE, &bytes)
            .map_err(|e| Fatal::disk("writing the second copy of the vote", &e))?;
        self.record = record;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(term: u64) -> Vote {
        Vote::new_committed(term, 2)
    }

    #[test]
    fn vote_format_is_stable() {
        let others = vec![(2, "b:1".into())];
        let record = VoteRecord { vote: Some(StoredVote::from(&vote(7))), others };
        let bytes = checked::encode(b"", &record).expect("encodes");
        assert_eq!(bytes[4..], [1, 1, 7, 2, 1, 1, 2, 3, b'b', b':', b'1']);
        assert_eq!(checked::decode(b"", &bytes), Ok(record));
    }

    #[test]
    fn the_newer_vote_is_used_and_written_to_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let open =
            |in_store| VoteFile::open(&DataDir::system(dir.path()), in_store).expect("opens");
        assert_eq!(open(None).1, None);
        assert_eq!(open(Some(vote(3))).1, Some(vote(3)));
        let (mut file, newest) = open(Some(vote(2)));
        assert_eq!(newest, Some(vote(3)), "the store has an older vote");
        file.save_vote(&vote(5)).expect("writes");
        file.save_others(vec![(2, "b:1".into())]).expect("writes");
        assert_eq!(open(Some(vote(4))).1, Some(vote(5)));
        // A corrupt file does not stop a node whose store is intact.
        std::fs::write(dir.path().join(FILE), b"damaged").expect("writes");
        assert_eq!(open(Some(vote(4))).1, Some(vote(4)));
        assert_eq!(
            read(&DataDir::system(dir.path())).expect("reads").expect("intact").vote,
            Some(StoredVote::from(&vote(4)))
        );
    }

    #[test]
    fn unreadable_vote_file_is_rewritten_from_the_store() {
        let dir = tempfile::tempdir().expect("a directory");
        // Every read of this file fails.
        std::os::unix::fs::symlink("/proc/self/mem", dir.path().join(FILE)).expect("links");
        let (_, newer) =
            VoteFile::open(&DataDir::system(dir.path()), Some(vote(7))).expect("opens");
        assert_eq!(newer, Some(vote(7)));
        let record = read(&DataDir::system(dir.path())).expect("reads").expect("written again");
        assert_eq!(record.vote, Some(StoredVote::from(&vote(7))));
    }
}
