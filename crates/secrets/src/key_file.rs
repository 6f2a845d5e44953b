//! The key file, which encrypts secrets that must remain recoverable, such as signing keys.
//!
//! The file is private to the node, and is never included in the log, snapshots or backups. Its
//! first line is `authrai key file 1`. Each subsequent line is a key:
//! `<version> <64 hex digits> <CRC-32 of both, 8 hex digits>`. The active version encrypts, and any
//! version decrypts. Rotation only adds keys, so the latest file can decrypt every older backup.

use std::{
    collections::BTreeMap,
    fmt,
    fs::File,
    io::{self, Read, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustix::process::{getegid, geteuid, getgroups};
use zeroize::Zeroizing;

use super::{Key, OpenError, key_version_of, random};

const FIRST_LINE: &str = "authrai key file 1";
/// Prefix of temporary files that become key files.
const DRAFT: &str = ".key-file-";
const FILE_MAX_BYTES: u64 = 256 * 1024;

type Keys = BTreeMap<u32, Key>;

/// A key file's keys. Zeroized on drop.
pub struct KeyFile {
    path: PathBuf,
    /// Never empty. A key appears here only once it is durable.
    keys: ArcSwap<Keys>,
    /// Serializes changes to the file.
    writing: Mutex<()>,
    active_version: Option<Box<dyn Fn() -> u32 + Send + Sync>>,
}

/// Why a key file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file already exists.
    #[error(
        "the key file {0} already exists and will not be overwritten, because the secrets it \
         encrypts would be lost"
    )]
    Exists(PathBuf),
    /// Other users can read or change the file.
    #[error(
        "the key file {0} is accessible to other users (mode {1:04o}), which exposes its keys: \
         make it private with `chmod 600 {0}`. Mount a secret with mode 0400, or with 0440 and a \
         group that the node's user belongs to (in Kubernetes: defaultMode and fsGroup)"
    )]
    Open(PathBuf, u32),
    /// The file is damaged at this line.
    #[error("the key file {0} is damaged at line {1}: restore it from a copy")]
    Damaged(PathBuf, usize),
    /// The file is not a key file, or is from a later version.
    #[error(
        "the file {0} is not a key file that this binary can read: its first line is not \
         `{FIRST_LINE}`"
    )]
    NotAKeyFile(PathBuf),
    /// Two key files have different keys for this version.
    #[error(
        "the key file {0} has a different key for version {1} than the other voters: stop this \
         node, move the file aside, and start the node again to fetch theirs"
    )]
    Conflict(PathBuf, u32),
    /// The file could not be read.
    #[error("the key file {0} could not be read: {1}")]
    Unreadable(PathBuf, #[source] io::Error),
    /// The file could not be written.
    #[error("the key file {0} could not be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

impl KeyFileError {
    /// Whether the file is missing or damaged, and so must be restored from a copy.
    pub fn is_lost(&self) -> bool {
        match self {
            Self::Damaged(..) | Self::NotAKeyFile(_) => true,
            Self::Unreadable(_, source) => {
                let bad_sector = Some(rustix::io::Errno::IO.raw_os_error());
                source.kind() == io::ErrorKind::NotFound || source.raw_os_error() == bad_sector
            }
            Self::Exists(_) | Self::Open(..) | Self::Conflict(..) | Self::Unwritable(..) => false,
        }
    }
}

/// This node missed a rotation, and has not received the new key yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ActiveKeyMissing;

impl KeyFile {
    fn new(path: &Path, keys: Keys) -> Self {
        let keys = ArcSwap::from_pointee(keys);
        Self { path: path.to_owned(), keys, writing: Mutex::new(()), active_version: None }
    }

    /// Atomically creates a file with one new key. Never overwrites an existing file.
    pub fn create(path: &Path) -> Result<Self, KeyFileError> {
        let keys = random_key(1);
        let replaces = false;
        write(path, &keys, replaces).map_err(|source| match source.kind() {
            io::ErrorKind::AlreadyExists => KeyFileError::Exists(path.to_owned()),
            _ => KeyFileError::Unwritable(path.to_owned(), source),
        })?;
        Ok(Self::new(path, keys))
    }

    /// Creates an in-memory key, for nodes that never encrypt anything.
    pub fn in_memory() -> Self {
        Self::new(Path::new(""), random_key(1))
    }

    /// Reads a key file. Fails if other users can read or change it.
    pub fn load(path: &Path) -> Result<Self, KeyFileError> {
        Ok(Self::new(path, parse(path, read_private(path)?.as_bytes())?))
    }

    /// Saves another node's key file contents as a new file. A damaged existing file is renamed
    /// first.
    pub fn import(path: &Path, text: &[u8]) -> Result<Self, KeyFileError> {
        let keys = parse(path, text)?;

        let unwritable = |source| KeyFileError::Unwritable(path.to_owned(), source);
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).map_err(unwritable)?;
        }
        if path.exists() && Self::load(path).is_err_and(|error| error.is_lost()) {
            let mut aside = path.as_os_str().to_owned();
            aside.push(".damaged");
            std::fs::rename(path, aside).map_err(unwritable)?;
        }

        let replaces = false;
        write(path, &keys, replaces).map_err(unwritable)?;
        Ok(Self::new(path, keys))
    }

    /// Uses `version` to select the active key. By default, the newest key is active.
    #[must_use]
    pub fn with_active_version(self, version: impl Fn() -> u32 + Send + Sync + 'static) -> Self {
        Self { active_version: Some(Box::new(version)), ..self }
    }

    /// Returns the key for new secrets and MACs. Never falls back to a retired key, which may be
    /// stolen.
    pub fn active(&self) -> Result<Key, ActiveKeyMissing> {
        match &self.active_version {
            Some(version) => self.get(version()).ok_or(ActiveKeyMissing),
            None => Ok(self.newest()),
        }
    }

    /// Returns the key with this version.
    pub fn get(&self, version: u32) -> Option<Key> {
        self.keys.load().get(&version).cloned()
    }

    /// Returns the key with the highest version, which is not necessarily the active one.
    ///
    /// # Panics
    ///
    /// Never panics: a key file always has at least one key.
    pub fn newest(&self) -> Key {
        self.keys.load().values().next_back().expect("a key file holds a key").clone()
    }

    /// Returns the first key, for identifiers that must survive rotation. It is never rotated, so
    /// its MACs must never grant access.
    ///
    /// # Panics
    ///
    /// Never panics: a key file always has at least one key.
    pub fn identifier_key(&self) -> Key {
        self.keys.load().values().next().expect("a key file holds a key").clone()
    }

    /// Returns the MAC used to look up a person by their subject at an identity provider. It does
    /// not depend on the provider's id, so a blocked person stays blocked if the provider is
    /// deleted and re-added.
    pub fn link_mac(&self, org: &[u8; 16], issuer: &str, subject: &str) -> [u8; 32] {
        self.identifier_key().mac("link of a person", &[org, issuer.as_bytes(), subject.as_bytes()])
    }

    /// Decrypts a stored secret with whichever key encrypted it. For client input, use
    /// [`KeyFile::active`] instead, so that someone who holds a retired key cannot forge the input.
    pub fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        let version = key_version_of(sealed).ok_or(OpenError::NotSealed)?;
        self.get(version).ok_or(OpenError::KeyMissing(version))?.open(aad, sealed)
    }

    /// Adds a random key, and returns it once it is durable.
    pub fn generate(&self, version: u32) -> Result<Key, KeyFileError> {
        let key = Key::new(version, random());
        self.add([key.clone()])?;
        Ok(key)
    }

    /// Merges in the keys from another node's key file contents.
    pub fn merge(&self, text: &[u8]) -> Result<(), KeyFileError> {
        self.add(parse(&self.path, text)?.into_values())
    }

    /// Checks that this node can replace the file, by rewriting it.
    pub fn check_writable(&self) -> Result<(), KeyFileError> {
        self.add([])
    }

    /// Atomically rewrites the file, preserving any keys added since this node read it.
    fn add(&self, new: impl IntoIterator<Item = Key>) -> Result<(), KeyFileError> {
        let _writing = self.writing.lock();
        let on_disk = read_private(&self.path).and_then(|text| parse(&self.path, text.as_bytes()));

        let mut keys = Keys::clone(&self.keys.load());
        for key in on_disk.unwrap_or_default().into_values().chain(new) {
            let stored = keys.entry(key.version()).or_insert_with(|| key.clone());
            if *stored != key {
                return Err(KeyFileError::Conflict(self.path.clone(), key.version()));
            }
        }

        // If the path is a symbolic link, replace the file that it points to rather than the link.
        let target = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        let replaces = true;
        write(&target, &keys, replaces)
            .map_err(|source| KeyFileError::Unwritable(self.path.clone(), source))?;
        self.keys.store(Arc::new(keys));
        Ok(())
    }

    /// Returns the key file's contents, to send to another voter.
    pub fn text(&self) -> Zeroizing<String> {
        render(&self.keys.load())
    }
}

fn random_key(version: u32) -> Keys {
    Keys::from([(version, Key::new(version, random()))])
}

fn parse(path: &Path, text: &[u8]) -> Result<Keys, KeyFileError> {
    let mut lines = std::str::from_utf8(text).unwrap_or_default().lines().map(str::trim);
    if lines.next() != Some(FIRST_LINE) {
        return Err(KeyFileError::NotAKeyFile(path.to_owned()));
    }

    let mut keys = Keys::new();
    for (number, line) in (2..).zip(lines).filter(|(_, line)| !line.is_empty()) {
        let Some((version, key)) = read_line(line) else {
            return Err(KeyFileError::Damaged(path.to_owned(), number));
        };
        if keys.insert(version, Key::new(version, key)).is_some() {
            return Err(KeyFileError::Damaged(path.to_owned(), number));
        }
    }

    if keys.is_empty() {
        return Err(KeyFileError::Damaged(path.to_owned(), 2));
    }
    Ok(keys)
}

fn render(keys: &Keys) -> Zeroizing<String> {
    // Preallocate, since reallocation would leave copies of the keys in memory.
    let mut text = Zeroizing::new(String::with_capacity(32 + 96 * keys.len()));
    text.push_str(FIRST_LINE);
    text.push('\n');

    for (version, key) in keys {
        let digits = Zeroizing::new(hex::encode(key.bytes.as_slice()));
        let line = Zeroizing::new(format!("{version} {}", *digits));
        text.push_str(&line);
        text.push_str(&format!(" {:08x}\n", crc32fast::hash(line.as_bytes())));
    }
    text
}

fn write(path: &Path, keys: &Keys, replaces: bool) -> io::Result<()> {
    let text = render(keys);
    if text.len() as u64 > FILE_MAX_BYTES {
        return Err(io::ErrorKind::FileTooLarge.into());
    }

    let folder = match path.parent() {
        Some(folder) if folder != Path::new("") => folder,
        _ => Path::new("."),
    };
    // Created with mode 0600, and deleted if a later step fails.
    let mut file = tempfile::Builder::new().prefix(DRAFT).tempfile_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;

    if replaces {
        file.persist(path)?;
    } else {
        file.persist_noclobber(path)?;
    }
    File::open(folder)?.sync_all()
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFile")
            .field("versions", &self.keys.load().keys())
            .finish_non_exhaustive()
    }
}

fn read_private(path: &Path) -> Result<Zeroizing<String>, KeyFileError> {
    let unreadable = |source| KeyFileError::Unreadable(path.to_owned(), source);
    let file = File::open(path).map_err(unreadable)?;

    let metadata = file.metadata().map_err(unreadable)?;
    let mode = metadata.mode() & 0o7777;
    let is_own = metadata.uid() == geteuid().as_raw();
    if !is_private(mode, is_own, is_own_group(metadata.gid())) {
        return Err(KeyFileError::Open(path.to_owned(), mode));
    }

    let mut bytes = Zeroizing::new(Vec::with_capacity(FILE_MAX_BYTES as usize + 1));
    file.take(FILE_MAX_BYTES + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    match authrai_text::decode(&bytes) {
        Ok(text) if bytes.len() as u64 <= FILE_MAX_BYTES => Ok(Zeroizing::new(text.into_owned())),
        _ => Err(KeyFileError::NotAKeyFile(path.to_owned())),
    }
}

/// Returns whether this process belongs to the group `gid`. Root's group is accepted too, because
/// systemd's credential files belong to that group. The service reads those files through an ACL.
fn is_own_group(gid: u32) -> bool {
    gid == 0
        || gid == getegid().as_raw()
        || getgroups().unwrap_or_default().iter().any(|group| group.as_raw() == gid)
}

/// Returns whether a file with this mode is private to the node.
///
/// A mounted secret may be readable by the node's group, because the node reads it through that
/// group. A file counts as a mounted secret if it is read-only or owned by another user.
const fn is_private(mode: u32, is_own: bool, has_own_group: bool) -> bool {
    let is_mounted = has_own_group && (!is_own || mode & 0o200 == 0);
    let forbidden_bits = if is_mounted { 0o037 } else { 0o077 };
    mode & forbidden_bits == 0
}

fn read_line(line: &str) -> Option<(u32, Zeroizing<[u8; 32]>)> {
    let (content, check) = line.rsplit_once(' ')?;
    if format!("{:08x}", crc32fast::hash(content.as_bytes())) != check {
        return None;
    }

    let (version, digits) = content.split_once(' ')?;
    let mut key = Zeroizing::new([0; 32]);
    hex::decode_to_slice(digits, key.as_mut()).ok()?;
    Some((version.parse().ok()?, key))
}

#[cfg(test)]
mod tests;
