//! A data directory's identity: its node and cluster.
//!
//! The first startup writes the identity to the store, and then to a separate file. If either is
//! swapped for another node's, the two copies no longer match.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::data_dir::DataDir;
use super::database::Store;
use super::{checked, keys};
use crate::base::codec::{self, CodecError};
use crate::base::environment::files::if_exists;
use crate::base::environment::tasks::Tasks;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::ids::{ClusterId, DirectoryId};
use crate::base::start_error::StartError;

const FILE: &str = "identity";

/// The format of a whole data directory, and of a backup. Startup reads it first, to reject data
/// from builds before the first release. Releases keep it, because each item has its own version.
pub(crate) const FORMAT: u8 = 19;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub cluster: ClusterId,
    pub node: u64,
    /// A random id for this directory. A deleted and recreated directory gets a different id from
    /// the one that the members know, even if the node id is the same.
    pub directory: DirectoryId,
    /// Whether the node joined an existing cluster rather than bootstrapping one.
    pub joined: bool,
}

/// The identity that a data directory is expected to have, or is given if it has none.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewIdentity {
    pub node: u64,
    /// The expected cluster. `None` accepts any cluster, and gives a new directory a random one.
    pub cluster: Option<ClusterId>,
    pub joined: bool,
    /// Whether the node is being rebuilt, in which case its store starts out empty.
    pub rebuilding: bool,
}

/// Encodes the file's contents.
pub(super) fn encode(identity: &Identity) -> Result<Vec<u8>, Fatal> {
    let encoded = codec::encode(identity)
        .map_err(|e| Fatal::codec(DamagedPart::Identity, "the identity", e))?;
    Ok(checked::with_checksum(b"", &[&[FORMAT], encoded.as_slice()].concat()))
}

fn decode(place: &str, bytes: &[u8]) -> Result<Identity, Fatal> {
    let decoded = checked::verified_body(b"", bytes).and_then(|body| match body {
        [FORMAT, encoded @ ..] => codec::decode(encoded),
        [found, ..] => Err(CodecError::Version { found: *found, supported: FORMAT }),
        [] => Err(CodecError::Empty),
    });
    decoded.map_err(|e| Fatal::codec(DamagedPart::Identity, place, e))
}

/// Returns whether `data_dir` belongs to a node.
pub(crate) fn exists(data_dir: &DataDir) -> bool {
    data_dir.files.exists(&data_dir.join(FILE))
}

/// Reads the identity file in `data_dir`, or returns `None` if there is none.
pub(crate) fn read_file(data_dir: &DataDir) -> Result<Option<Identity>, Fatal> {
    let path = data_dir.join(FILE);
    let place = path.display().to_string();
    let bytes = if_exists(data_dir.files.read(&path))
        .map_err(|e| Fatal::reading(DamagedPart::Identity, &place, &e))?;
    bytes.map(|bytes| decode(&place, &bytes)).transpose()
}

/// Reads the store's copy of the identity, or returns `None` if there is none.
fn read_stored(data_dir: &DataDir, store: &Store) -> Result<Option<Identity>, Fatal> {
    let bytes = store.with(|trees| {
        trees
            .meta
            .get(keys::IDENTITY)
            .map_err(|e| Fatal::sled_read(DamagedPart::Identity, "reading the identity", e))
    })?;

    let place = data_dir.join("store").display().to_string();
    bytes.map(|bytes| decode(&place, &bytes)).transpose()
}

/// Reads the identity of `data_dir`, or writes a new one if there is none. Checks that the file,
/// the store and the expected node and cluster agree.
pub(crate) fn check_or_write(
    data_dir: &DataDir,
    store: &Store,
    new_identity: NewIdentity,
    tasks: &Tasks,
) -> Result<Identity, StartError> {
    let NewIdentity { node, cluster, rebuilding, .. } = new_identity;
    let in_store = read_stored(data_dir, store).map_err(|e| StartError::fatal(data_dir, e))?;
    let in_file = match read_file(data_dir) {
        // The file is rewritten from the store below.
        Err(error @ Fatal::Damaged { .. }) if in_store.is_some() => {
            tracing::warn!(%error, "the identity file is damaged and will be rewritten");
            None
        }
        result => result.map_err(|e| StartError::fatal(data_dir, e))?,
    };

    let identity = match (in_store, in_file) {
        (Some(in_store), Some(in_file)) if in_store != in_file => {
            return Err(StartError::foreign_cluster(
                &data_dir.join("store"),
                in_store.cluster,
                in_file.cluster,
            ));
        }
        // The store is written first. If only the file has an identity, the store was lost.
        (None, Some(_)) if !rebuilding => {
            let place = data_dir.join("store").display().to_string();
            let detail = "the store is empty, although the directory belongs to a node";
            let damage = Fatal::damaged(DamagedPart::Store, place, detail);
            return Err(StartError::fatal(data_dir, damage));
        }
        (Some(identity), Some(_)) => identity,
        (in_store, in_file) => {
            let identity = match in_store.or(in_file) {
                Some(identity) => identity,
                None => generate(data_dir, new_identity, tasks)?,
            };
            write(data_dir, store, &identity)?;
            identity
        }
    };

    if identity.node != node {
        return Err(StartError::ForeignNode {
            dir: data_dir.to_path_buf(),
            stored: identity.node,
            configured: node,
        });
    }
    match cluster {
        Some(expected) if expected != identity.cluster => {
            Err(StartError::foreign_cluster(data_dir, identity.cluster, expected))
        }
        _ => Ok(identity),
    }
}

fn generate(dir: &Path, new: NewIdentity, tasks: &Tasks) -> Result<Identity, StartError> {
    let cluster = match new.cluster {
        Some(cluster) => cluster,
        None => random(dir, tasks)?,
    };
    let directory = DirectoryId::from_le_bytes(random(dir, tasks)?);
    Ok(Identity { cluster, node: new.node, directory, joined: new.joined })
}

/// Returns random bytes for a new id.
pub(crate) fn random<const BYTES: usize>(
    dir: &Path,
    tasks: &Tasks,
) -> Result<[u8; BYTES], StartError> {
    let mut bytes = [0; BYTES];
    tasks.fill_random(&mut bytes).map_err(|e| {
        StartError::fatal(dir, Fatal::disk("generating an id", &io::Error::other(e.to_string())))
    })?;
    Ok(bytes)
}

fn write(dir: &DataDir, store: &Store, identity: &Identity) -> Result<(), StartError> {
    let bytes = encode(identity).map_err(|e| StartError::fatal(dir, e))?;
    store
        .with(|trees| {
            trees
                .meta
                .insert(keys::IDENTITY, &bytes)
                .map_err(|e| Fatal::sled(DamagedPart::Identity, "writing the identity", e))
        })
        .and_then(|()| store.sync())
        .map_err(|e| StartError::fatal(dir, e))?;

    dir.replace(FILE, &bytes).map_err(|e| StartError::io(dir, &dir.join(FILE), "writing", &e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_format_is_stable() {
        let identity = Identity { cluster: [9; 16], node: 3, directory: 8, joined: true };
        let bytes = encode(&identity).expect("encodes");
        assert_eq!(bytes[4..], [19, 1, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 3, 8, 1]);
        assert_eq!(bytes[..4], crc32fast::hash(&bytes[4..]).to_le_bytes());
        assert_eq!(decode("here", &bytes), Ok(identity));
    }

    #[test]
    fn an_unreadable_identity_is_damaged_and_not_missing() {
        let dir = tempfile::tempdir().expect("a directory");
        // Every read of this file fails.
        std::os::unix::fs::symlink("/proc/self/mem", dir.path().join("identity")).expect("links");
        assert!(matches!(read_file(&DataDir::system(dir.path())), Err(Fatal::Damaged { .. })));
    }
}
