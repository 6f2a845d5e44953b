//! The ids of removed nodes, kept in a file outside the store.
//!
//! The log also has these ids, but a node that is being rebuilt replays it from the start, where
//! the removed nodes are still voters. Without this file, an attacker who controls a removed node
//! could pose as the leader during the replay. A corrupt or missing file is rewritten once the log
//! has been replayed.

use std::collections::BTreeSet;
use std::io;

use super::checked;
use super::data_dir::DataDir;
use crate::base::environment::files::if_exists;
use crate::base::error::{DamagedPart, Fatal};

pub(crate) const FILE: &str = "removed";

/// The `removed` file and its ids.
pub(crate) struct Removed {
    data_dir: DataDir,
    ids: BTreeSet<u64>,
}

impl Removed {
    /// Reads the file in `data_dir`. A corrupt file is treated as empty.
    pub(crate) fn open(data_dir: &DataDir) -> Removed {
        let ids = read(data_dir).unwrap_or_else(|error| {
            let path = data_dir.join(FILE);
            tracing::warn!(path = %path.display(), %error, "cannot read the ids of removed nodes");
            BTreeSet::new()
        });
        Removed { data_dir: data_dir.clone(), ids }
    }

    pub(crate) fn ids(&self) -> &BTreeSet<u64> {
        &self.ids
    }

    /// Adds `ids` to the file. Never removes any, because a node that has replayed only part of its
    /// log knows fewer ids than the file does.
    pub(crate) fn add(&mut self, ids: &BTreeSet<u64>) -> Result<(), Fatal> {
        if ids.is_subset(&self.ids) {
            return Ok(());
        }

        let ids = &self.ids | ids;
        let bytes =
            checked::encode(b"", &ids).map_err(|e| Fatal::codec(DamagedPart::Mark, FILE, e))?;
        self.data_dir
            .replace(FILE, &bytes)
            .map_err(|e| Fatal::disk("writing the ids of removed nodes", &e))?;
        self.ids = ids;
        Ok(())
    }
}

fn read(data_dir: &DataDir) -> io::Result<BTreeSet<u64>> {
    let Some(bytes) = if_exists(data_dir.files.read(&data_dir.join(FILE)))? else {
        return Ok(BTreeSet::new());
    };
    checked::decode(b"", &bytes).map_err(|_| io::Error::other("the file is damaged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_back_and_a_damaged_file_is_replaced() {
        let dir = tempfile::tempdir().expect("a directory");
        let ids = BTreeSet::from([2, 300]);
        assert_eq!(*Removed::open(&DataDir::system(dir.path())).ids(), BTreeSet::new());
        Removed::open(&DataDir::system(dir.path())).add(&ids).expect("writes");
        Removed::open(&DataDir::system(dir.path())).add(&BTreeSet::from([2])).expect("writes");
        assert_eq!(
            *Removed::open(&DataDir::system(dir.path())).ids(),
            ids,
            "ids are never removed from the file"
        );
        let path = dir.path().join(FILE);
        let mut bytes = std::fs::read(&path).expect("reads");
        assert_eq!(bytes[4..], [1, 2, 2, 251, 44, 1], "the stored form");
        bytes[5] ^= 1;
        std::fs::write(&path, bytes).expect("writes");
        let mut damaged = Removed::open(&DataDir::system(dir.path()));
        assert_eq!(*damaged.ids(), BTreeSet::new());
        damaged.add(&ids).expect("writes");
        assert_eq!(*Removed::open(&DataDir::system(dir.path())).ids(), ids);
    }
}
