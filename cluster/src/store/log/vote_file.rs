//! A second copy of this node's vote, and the list of the other voters, in a file outside the
//! store.
//!
//! A node whose store is damaged can fetch everything in the store from its peers, except its vote.
//! A node that forgot its vote could vote twice in one term, and so help to elect two leaders in
//! that term. Therefore the vote is stored twice. The file is synced before the store is written,
//! so the file is never older than a vote that the node has sent. This module must not know the
//! purpose of a vote.

use std::io;

use serde::{Deserialize, Serialize};

use crate::base::environment::files::if_exists;
use crate::base::error::{DamagedPart, Fatal, is_unreadable};
use crate::base::start_error::StartError;
use crate::base::types::Vote;
use crate::store::checked;
use crate::store::data_dir::DataDir;
use crate::store::stored::StoredVote;

/// The content of the file.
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

/// Returns the content of the file in `data_dir`. Returns `None` if the file is missing or damaged.
pub(crate) fn read(data_dir: &DataDir) -> io::Result<Option<VoteRecord>> {
    let path = data_dir.join(FILE);
    let bytes = match if_exists(data_dir.files.read(&path)) {
        Err(e) if is_unreadable(&e) => {
            tracing::warn!(path = %path.display(), "the second copy of the vote cannot be read");
            None
        }
        read => read?,
    };
    let record = bytes.map(|bytes| checked::decode(b"", &bytes)).transpose();
    Ok(record.unwrap_or_else(|_| {
        tracing::warn!(path = %path.display(), "the second copy of the vote is damaged");
        None
    }))
}

impl VoteFile {
    /// Opens the file beside a store that contains the vote `in_store`, and returns the newer of
    /// the two votes. The file is one vote ahead after a crash between the two writes. The store is
    /// ahead only if the file is damaged or was never written.
    pub(crate) fn open(
        data_dir: &DataDir,
        in_store: Option<Vote>,
    ) -> Result<(VoteFile, Option<Vote>), StartError> {
        let read = read(data_dir);
        let record =
            read.map_err(|e| StartError::io(data_dir, &data_dir.join(FILE), "reading", &e))?;
        let mut file = VoteFile { data_dir: data_dir.clone(), record: record.unwrap_or_default() };
        let in_file = file.record.vote.map(StoredVote::vote);
        match in_store.filter(|store| in_file.as_ref().is_none_or(|file| store > file)) {
            Some(vote) => {
                file.save_vote(&vote).map_err(|e| StartError::fatal(data_dir, e))?;
                Ok((file, Some(vote)))
            }
            None => Ok((file, in_file)),
        }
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

    /// Writes the list of the other voters to the file and syncs it, if the list has changed.
    pub(crate) fn save_others(&mut self, others: Vec<(u64, String)>) -> Result<(), Fatal> {
        if others == self.record.others {
            return Ok(());
        }
        self.write(VoteRecord { vote: self.record.vote, others })
    }

    fn write(&mut self, record: VoteRecord) -> Result<(), Fatal> {
        let bytes = checked::encode(b"", &record)
            .map_err(|e| Fatal::codec(DamagedPart::Mark, "the file ballot", e))?;
        let replaced = self.data_dir.replace(FILE, &bytes);
        replaced.map_err(|e| Fatal::disk("writing the second copy of the vote", &e))?;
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
    fn the_stored_form_of_a_vote_does_not_change() {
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
        // A damaged file does not stop a node whose store is intact.
        std::fs::write(dir.path().join(FILE), b"damaged").expect("writes");
        assert_eq!(open(Some(vote(4))).1, Some(vote(4)));
        assert_eq!(
            read(&DataDir::system(dir.path())).expect("reads").expect("intact").vote,
            Some(StoredVote::from(&vote(4)))
        );
    }

    #[test]
    fn an_unreadable_vote_file_is_written_again_from_the_store() {
        let dir = tempfile::tempdir().expect("a directory");
        // No byte of this file can be read.
        std::os::unix::fs::symlink("/proc/self/mem", dir.path().join(FILE)).expect("links");
        let (_, newer) =
            VoteFile::open(&DataDir::system(dir.path()), Some(vote(7))).expect("opens");
        assert_eq!(newer, Some(vote(7)));
        let record = read(&DataDir::system(dir.path())).expect("reads").expect("written again");
        assert_eq!(record.vote, Some(StoredVote::from(&vote(7))));
    }
}
