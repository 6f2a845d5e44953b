//! On-disk storage for a node's private signing keys: one encrypted file per key, readable only by
//! its owner.
//!
//! The files are encrypted with `secrets.key_file`. The node id and key id are authenticated as
//! associated data, so files cannot be swapped. A private key never leaves its node, and is deleted
//! once replaced.
//!
//! A checksum next to each file distinguishes corruption from a wrong `secrets.key_file`. A file
//! that fails its checksum is treated as missing, since the node can generate a new key. If the
//! checksum is valid but decryption fails, the file was encrypted with a different
//! `secrets.key_file`, and an operator must intervene.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use authrai_core::id::SigningKeyId;
use authrai_secrets::{Key, KeyFile, key_version_of};
use zeroize::Zeroizing;

/// The extension of checksum files.
const SUM: &str = "sum";

/// Why the signing keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyStoreError {
    /// A file operation failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed operation.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The key file cannot decrypt a signing key.
    #[error(
        "cannot decrypt {}: it is damaged, or was encrypted with a different secrets.key_file. \
         Restore a copy of secrets.key_file made after its latest rotation, or delete the \
         signing key so that the node generates a new one",
        path.display()
    )]
    Sealed {
        /// The signing key's file.
        path: PathBuf,
    },
}

/// One node's signing keys on disk.
pub struct KeyStore {
    folder: PathBuf,
    node: u64,
    key_file: Arc<KeyFile>,
}

impl KeyStore {
    /// Opens the store in `folder`, creating the directory if needed.
    pub fn open(folder: PathBuf, node: u64, key_file: Arc<KeyFile>) -> Result<Self, KeyStoreError> {
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&folder)
            .map_err(|source| io_error("create", &folder, source))?;
        Ok(Self { folder, node, key_file })
    }

    /// Returns the seed of the key `id`, or `None` if its file is missing, damaged, or encrypted
    /// with a retired key.
    pub fn load(&self, id: SigningKeyId) -> Result<Option<Zeroizing<[u8; 32]>>, KeyStoreError> {
        let path = self.path(id);
        let sealed = match fs::read(&path) {
            Ok(sealed) => sealed,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(io_error("read", &path, source)),
        };

        let seed = self
            .key_file
            .open(&self.associated_data(id), &sealed)
            .ok()
            .and_then(|opened| <[u8; 32]>::try_from(opened.as_slice()).ok());
        let is_retired =
            key_version_of(&sealed) < self.key_file.active().ok().map(|key| key.version());

        match seed {
            Some(_) if is_retired => Ok(None),
            Some(seed) => Ok(Some(Zeroizing::new(seed))),
            None if self.is_damaged(id, &sealed) => {
                let path = path.display();
                tracing::warn!(%path, "a signing key is damaged and will be replaced");
                Ok(None)
            }
            None => Err(KeyStoreError::Sealed { path }),
        }
    }

    /// Returns whether `sealed` fails the stored checksum for key `id`.
    fn is_damaged(&self, id: SigningKeyId, sealed: &[u8]) -> bool {
        let sum = fs::read(self.path(id).with_extension(SUM));
        sum.is_ok_and(|sum| sum != checksum(sealed))
    }

    /// Decrypts every key, so that a wrong `secrets.key_file` is detected at startup rather than
    /// when signing.
    pub fn check(&self) -> Result<(), KeyStoreError> {
        for path in self.files()? {
            let id = path.file_stem().and_then(|stem| stem.to_str()).and_then(|id| id.parse().ok());
            let is_key = path.extension().is_some_and(|extension| extension == "key");
            // Other files are checksums, or temporary files left by a crash, which the next
            // rotation deletes.
            if is_key && let Some(id) = id {
                self.load(id)?;
            }
        }
        Ok(())
    }

    /// Stores the seed of the key `id`, and returns once it is durable.
    pub fn save(
        &self,
        id: SigningKeyId,
        seed: &[u8; 32],
        sealed_by: &Key,
    ) -> Result<(), KeyStoreError> {
        let path = self.path(id);
        let temporary = path.with_extension("new");
        let sealed = sealed_by.seal(&self.associated_data(id), seed);
        let sum = path.with_extension(SUM);

        write_synced(&sum, &checksum(&sealed)).map_err(|source| io_error("write", &sum, source))?;
        write_synced(&temporary, &sealed)
            .map_err(|source| io_error("write", &temporary, source))?;
        fs::rename(&temporary, &path)
            .and_then(|()| sync_folder(&self.folder))
            .map_err(|source| io_error("write", &path, source))
    }

    /// Deletes the files of all keys except `kept`.
    pub fn keep_only(&self, kept: SigningKeyId) -> Result<(), KeyStoreError> {
        let kept = [self.path(kept), self.path(kept).with_extension(SUM)];
        for path in self.files()? {
            if !kept.contains(&path) {
                fs::remove_file(&path).map_err(|source| io_error("delete", &path, source))?;
            }
        }
        sync_folder(&self.folder).map_err(|source| io_error("sync", &self.folder, source))
    }

    fn files(&self) -> Result<Vec<PathBuf>, KeyStoreError> {
        fs::read_dir(&self.folder)
            .and_then(|listing| listing.map(|entry| entry.map(|entry| entry.path())).collect())
            .map_err(|source| io_error("list", &self.folder, source))
    }

    fn path(&self, id: SigningKeyId) -> PathBuf {
        self.folder.join(format!("{id}.key"))
    }

    /// Returns the AEAD associated data: the node id and the key id.
    fn associated_data(&self, id: SigningKeyId) -> Vec<u8> {
        let mut binding = b"authrai signing key v1".to_vec();
        binding.extend(self.node.to_be_bytes());
        binding.extend(id.0);
        binding
    }
}

fn checksum(sealed: &[u8]) -> [u8; 4] {
    crc32fast::hash(sealed).to_le_bytes()
}

fn io_error(action: &'static str, path: &Path, source: io::Error) -> KeyStoreError {
    KeyStoreError::Io { action, path: path.to_owned(), source }
}

fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    fs::File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn store(folder: &Path, node: u64) -> KeyStore {
        let path = folder.join("secrets.key");
        let key_file = KeyFile::load(&path).or_else(|_| KeyFile::create(&path)).expect("key file");
        KeyStore::open(folder.join("signing-keys"), node, Arc::new(key_file)).expect("store")
    }

    fn key(number: u128) -> SigningKeyId {
        SigningKeyId::from_ulid(number)
    }

    #[test]
    fn saved_key_round_trips_and_is_owner_only() {
        let folder = tempfile::tempdir().expect("folder");
        let ours = store(folder.path(), 1);
        ours.save(key(1), &[7; 32], &ours.key_file.newest()).expect("saved");
        let again = store(folder.path(), 1);
        assert_eq!(again.load(key(1)).expect("opens").as_deref(), Some(&[7; 32]));
        assert!(again.load(key(2)).expect("reads").is_none());
        let mode = fs::metadata(again.path(key(1))).expect("there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let bytes = fs::read(again.path(key(1))).expect("reads");
        assert!(!bytes.windows(8).any(|window| window == [7; 8]), "the seed is not encrypted");
    }

    #[test]
    fn key_files_cannot_be_swapped_between_keys_or_nodes() {
        let folder = tempfile::tempdir().expect("folder");
        let ours = store(folder.path(), 1);
        ours.save(key(1), &[7; 32], &ours.key_file.newest()).expect("saved");
        fs::copy(ours.path(key(1)), ours.path(key(2))).expect("copied");
        assert!(matches!(ours.load(key(2)), Err(KeyStoreError::Sealed { .. })));
        let other = store(folder.path(), 2);
        assert!(matches!(other.load(key(1)), Err(KeyStoreError::Sealed { .. })));
    }

    #[test]
    fn a_damaged_key_counts_as_missing_and_a_wrong_key_file_is_an_error() {
        let folder = tempfile::tempdir().expect("folder");
        let ours = store(folder.path(), 1);
        ours.save(key(1), &[7; 32], &ours.key_file.newest()).expect("saved");
        let sum = ours.path(key(1)).with_extension(SUM);
        let good = fs::read(ours.path(key(1))).expect("reads");
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            fs::write(ours.path(key(1)), bad).expect("written");
            ours.check().expect("a damaged key is no error");
            assert!(ours.load(key(1)).expect("reads").is_none(), "bit {bit}");
        }
        fs::write(ours.path(key(1)), good).expect("written");
        fs::write(&sum, b"bad!").expect("written");
        assert!(ours.load(key(1)).expect("the key is intact").is_some());
        ours.save(key(1), &[7; 32], &ours.key_file.newest()).expect("saved");
        fs::remove_file(folder.path().join("secrets.key")).expect("removed");
        let error = store(folder.path(), 1).check().expect_err("another key file").to_string();
        assert!(error.contains(&key(1).to_string()), "{error}");
    }

    #[test]
    fn the_files_of_replaced_keys_are_deleted() {
        let folder = tempfile::tempdir().expect("folder");
        let ours = store(folder.path(), 1);
        for number in 1..4 {
            ours.save(key(number), &[number as u8; 32], &ours.key_file.newest()).expect("saved");
        }
        ours.keep_only(key(2)).expect("kept");
        assert!(ours.load(key(1)).expect("reads").is_none());
        assert!(ours.load(key(2)).expect("reads").is_some());
        assert!(ours.load(key(3)).expect("reads").is_none());
    }
}
