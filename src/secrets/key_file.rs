//! The key file: encrypts the secrets that must stay readable, such as signing keys.
//!
//! The file is not part of the log, of snapshots or of backups, and it is private to the node. The
//! first line is `authrai key file 1`. Each further line is a key: `<version> <64 hex digits>
//! <CRC-32 of both, 8 hex digits>`. The highest version encrypts, and every version decrypts.
//!
//! An encrypted secret is `1 ‖ key version (u32, big-endian) ‖ nonce (24 bytes) ‖ ciphertext and
//! tag`, in XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha). Its first five bytes and the caller's
//! associated data are authenticated. This module does not know the secrets.

use std::{
    collections::BTreeMap,
    fmt,
    fs::File,
    io::{self, Read, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use hkdf::Hkdf;
use hmac::{Hmac, KeyInit, Mac};
use rustix::process::{getegid, geteuid, getgroups};
use sha2::Sha256;
use zeroize::Zeroizing;

use super::{NONCE_BYTES, decrypt, encrypt, random};

const FIRST_LINE: &str = "authrai key file 1";
/// Prefix of temporary files that become key files.
const DRAFT: &str = ".key-file-";
const FILE_MAX_BYTES: u64 = 64 * 1024;
const SEALED_VERSION: u8 = 1;
const HEAD_BYTES: usize = 5;

/// The keys of a key file. Erased from memory when dropped.
pub struct KeyFile {
    keys: BTreeMap<u32, Zeroizing<[u8; 32]>>,
}

/// Why a key file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file exists already.
    #[error(
        "the key file {0} already exists and is not overwritten: the secrets that it encrypts \
         would be lost"
    )]
    Exists(PathBuf),
    /// Other users can read or change the file.
    #[error(
        "the key file {0} is open to others (mode {1:04o}), so they can know its keys: make it \
         private with `chmod 600 {0}`. Mount a secret with mode 0400, or with 0440 and a group of \
         the node's user (in Kubernetes: defaultMode and fsGroup)"
    )]
    Open(PathBuf, u32),
    /// The line with this number is damaged.
    #[error("the key file {0} is damaged at line {1}: restore it from a copy")]
    Damaged(PathBuf, usize),
    /// The file is not a key file, or belongs to a later version.
    #[error(
        "the file {0} is not a key file that this program reads: its first line is not \
         `{FIRST_LINE}`"
    )]
    NotAKeyFile(PathBuf),
    /// The file could not be read.
    #[error("the key file {0} could not be read: {1}")]
    Unreadable(PathBuf, #[source] io::Error),
    /// The file could not be written.
    #[error("the key file {0} could not be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

impl KeyFileError {
    /// Whether the file is missing or damaged, so that only a copy of it helps.
    pub fn is_lost(&self) -> bool {
        match self {
            Self::Damaged(..) | Self::NotAKeyFile(_) => true,
            Self::Unreadable(_, source) => {
                let bad_sector = Some(rustix::io::Errno::IO.raw_os_error());
                source.kind() == io::ErrorKind::NotFound || source.raw_os_error() == bad_sector
            }
            Self::Exists(_) | Self::Open(..) | Self::Unwritable(..) => false,
        }
    }
}

/// Why a secret could not be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The bytes are not an encrypted secret.
    #[error("these bytes are not a secret that this version can decrypt")]
    NotSealed,
    /// The key file does not contain the key that encrypted the secret.
    #[error("the secret needs version {0} of the key, which this key file does not contain")]
    KeyMissing(u32),
    /// The bytes were changed, belong to another owner, or were encrypted with another key file.
    #[error(
        "the secret was changed after its encryption, belongs to something else, or was encrypted \
         with another key file"
    )]
    Tampered,
}

impl KeyFile {
    /// Creates a new file with one new key. Never replaces a file. After a crash, either no file or
    /// a complete one exists.
    pub fn create(path: &Path) -> Result<Self, KeyFileError> {
        let keys = Self::in_memory();
        keys.write(path).map_err(|source| match source.kind() {
            io::ErrorKind::AlreadyExists => KeyFileError::Exists(path.to_owned()),
            _ => KeyFileError::Unwritable(path.to_owned(), source),
        })?;
        Ok(keys)
    }

    /// Creates a key that is not saved, for nodes that encrypt nothing.
    pub fn in_memory() -> Self {
        Self { keys: BTreeMap::from([(1, random())]) }
    }

    /// Reads a key file. Fails if other users can read or change it.
    pub fn load(path: &Path) -> Result<Self, KeyFileError> {
        Self::read(path, &read_private(path)?)
    }

    /// Saves the text of another node's key file as a new file. Renames a damaged file first.
    pub fn import(path: &Path, text: &[u8]) -> Result<Self, KeyFileError> {
        let text = std::str::from_utf8(text);
        let text = text.map_err(|_| KeyFileError::NotAKeyFile(path.to_owned()))?;
        let keys = Self::read(path, text)?;
        let unwritable = |source| KeyFileError::Unwritable(path.to_owned(), source);
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).map_err(unwritable)?;
        }
        if path.exists() && Self::load(path).is_err_and(|error| error.is_lost()) {
            let mut aside = path.as_os_str().to_owned();
            aside.push(".damaged");
            std::fs::rename(path, aside).map_err(unwritable)?;
        }
        keys.write(path).map_err(unwritable)?;
        Ok(keys)
    }

    fn read(path: &Path, text: &str) -> Result<Self, KeyFileError> {
        let mut lines = text.lines();
        if lines.next() != Some(FIRST_LINE) {
            return Err(KeyFileError::NotAKeyFile(path.to_owned()));
        }
        let damaged = |line: usize| KeyFileError::Damaged(path.to_owned(), line);
        let mut keys = BTreeMap::new();
        for (number, line) in (2..).zip(lines) {
            let (version, key) = read_line(line).ok_or_else(|| damaged(number))?;
            if keys.insert(version, key).is_some() {
                return Err(damaged(number));
            }
        }
        if keys.is_empty() { Err(damaged(2)) } else { Ok(Self { keys }) }
    }

    /// Encrypts `plaintext`. Decryption needs the same associated data `aad`, which names the
    /// owner.
    ///
    /// # Panics
    ///
    /// If the operating system provides no random bytes.
    pub fn seal(&self, aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        self.seal_with(*random(), aad, plaintext)
    }

    fn seal_with(&self, nonce: [u8; NONCE_BYTES], aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        let (version, key) = self.keys.last_key_value().expect("a key file holds a key");
        let mut sealed = vec![SEALED_VERSION];
        sealed.extend(version.to_be_bytes());
        let bound = [&sealed, aad].concat();
        sealed.extend(encrypt(key, nonce, &bound, plaintext));
        sealed
    }

    /// Decrypts the result of [`KeyFile::seal`].
    pub fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        let (head, rest) = sealed.split_first_chunk::<HEAD_BYTES>().ok_or(OpenError::NotSealed)?;
        let [SEALED_VERSION, version @ ..] = *head else { return Err(OpenError::NotSealed) };
        if rest.len() < NONCE_BYTES {
            return Err(OpenError::NotSealed);
        }
        let version = u32::from_be_bytes(version);
        let key = self.keys.get(&version).ok_or(OpenError::KeyMissing(version))?;
        decrypt(key, &[head.as_slice(), aad].concat(), rest).ok_or(OpenError::Tampered)
    }

    /// Returns HMAC-SHA-256 of `parts`, under a key that is derived for `purpose` from the oldest key.
    pub fn mac(&self, purpose: &str, parts: &[&[u8]]) -> [u8; 32] {
        self.hmac(purpose, parts).finalize().into_bytes().into()
    }

    /// Returns whether `mac` is [`KeyFile::mac`], in constant time.
    pub fn has_mac(&self, purpose: &str, parts: &[&[u8]], mac: &[u8]) -> bool {
        self.hmac(purpose, parts).verify_slice(mac).is_ok()
    }

    /// Returns the MAC by which the state finds the person with this subject at an identity provider.
    pub fn link_mac(&self, provider: &[u8; 16], subject: &str) -> [u8; 32] {
        self.mac("link of a person", &[provider, subject.as_bytes()])
    }

    fn hmac(&self, purpose: &str, parts: &[&[u8]]) -> Hmac<Sha256> {
        let (_, oldest) = self.keys.first_key_value().expect("a key file holds a key");
        let mut key = Zeroizing::new([0; 32]);
        let derived =
            Hkdf::<Sha256>::new(None, oldest.as_slice()).expand(purpose.as_bytes(), key.as_mut());
        derived.expect("HKDF gives 32 bytes");
        let mut hmac = Hmac::<Sha256>::new_from_slice(key.as_slice()).expect("HMAC takes any key");
        // With the lengths, no two lists of parts have the same bytes.
        for part in parts {
            hmac.update(&(part.len() as u64).to_be_bytes());
            hmac.update(part);
        }
        hmac
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        let folder = path.parent().filter(|folder| *folder != Path::new(""));
        let folder = folder.unwrap_or(Path::new("."));
        // Created with mode 0600, and deleted if a later step fails.
        let mut file = tempfile::Builder::new().prefix(DRAFT).tempfile_in(folder)?;
        file.write_all(self.text().as_bytes())?;
        file.as_file().sync_all()?;
        file.persist_noclobber(path)?;
        File::open(folder)?.sync_all()
    }

    /// Whether the file at `path` is a temporary key file of an interrupted start.
    pub fn is_draft(path: &Path) -> bool {
        let name = path.file_name().map(|name| name.to_string_lossy());
        name.is_some_and(|name| name.starts_with(DRAFT))
    }

    /// Returns the text of the key file, for the file itself and for a joining node.
    pub fn text(&self) -> Zeroizing<String> {
        // Allocated at full size, since a growing string leaves copies in memory.
        let mut text = Zeroizing::new(String::with_capacity(32 + 96 * self.keys.len()));
        text.push_str(FIRST_LINE);
        text.push('\n');
        for (version, key) in &self.keys {
            let line = Zeroizing::new(format!("{version} {}", *Zeroizing::new(hex::encode(**key))));
            text.push_str(&line);
            text.push_str(&format!(" {:08x}\n", crc32fast::hash(line.as_bytes())));
        }
        text
    }
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFile").field("versions", &self.keys.keys()).finish_non_exhaustive()
    }
}

fn read_private(path: &Path) -> Result<Zeroizing<String>, KeyFileError> {
    let unreadable = |source| KeyFileError::Unreadable(path.to_owned(), source);
    let file = File::open(path).map_err(unreadable)?;
    let found = file.metadata().map_err(unreadable)?;
    let mode = found.mode() & 0o7777;
    let groups = getgroups().unwrap_or_default().into_iter().chain([getegid()]);
    // systemd gives its credentials the group of root, and admits the service with an ACL.
    let has_own_group =
        groups.map(rustix::process::Gid::as_raw).chain([0]).any(|id| id == found.gid());
    if !is_private(mode, found.uid() == geteuid().as_raw(), has_own_group) {
        return Err(KeyFileError::Open(path.to_owned(), mode));
    }
    let mut bytes = Zeroizing::new(Vec::with_capacity(FILE_MAX_BYTES as usize + 1));
    file.take(FILE_MAX_BYTES + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    match std::str::from_utf8(&bytes) {
        Ok(text) if bytes.len() as u64 <= FILE_MAX_BYTES => Ok(Zeroizing::new(text.to_owned())),
        _ => Err(KeyFileError::NotAKeyFile(path.to_owned())),
    }
}

/// Returns whether only the node can use a file with this mode. The node's group can read a mounted
/// secret, which belongs to another user or is read-only: that is how the node gets access to it.
const fn is_private(mode: u32, is_own: bool, has_own_group: bool) -> bool {
    let is_mounted = has_own_group && (!is_own || mode & 0o200 == 0);
    mode & if is_mounted { 0o037 } else { 0o077 } == 0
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
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use super::*;

    const TWO_KEYS: &str = "\
authrai key file 1
1 1111111111111111111111111111111111111111111111111111111111111111 631eaf5e
2 2222222222222222222222222222222222222222222222222222222222222222 3be442d4
";

    /// Creates a private file with this content. The folder is deleted with the guard.
    fn file(text: &str) -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys");
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        (folder, path)
    }

    #[test]
    fn a_new_key_file_is_private_complete_and_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys");
        let made = KeyFile::create(&path).unwrap();
        let sealed = made.seal(b"owner", b"attack at dawn");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o7777, 0o600);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "a temporary file is left");

        let error = KeyFile::create(&path).unwrap_err();
        assert!(matches!(error, KeyFileError::Exists(_)), "{error}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "a temporary file is left");

        let loaded = KeyFile::load(&path).unwrap();
        assert_eq!(*loaded.open(b"owner", &sealed).unwrap(), b"attack at dawn");
        let error = KeyFile::create(&folder.path().join("missing/keys")).unwrap_err();
        assert!(matches!(error, KeyFileError::Unwritable(..)), "{error}");
    }

    #[test]
    fn a_key_file_that_others_can_read_is_refused() {
        let (_folder, path) = file(TWO_KEYS);
        for mode in [0o644, 0o640, 0o604, 0o620, 0o601, 0o610, 0o660, 0o777] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            let error = KeyFile::load(&path).unwrap_err();
            assert!(matches!(error, KeyFileError::Open(_, found) if found == mode), "{error}");
            assert!(error.to_string().contains("chmod 600"), "{error}");
        }
        for mode in [0o600, 0o400] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            assert!(KeyFile::load(&path).is_ok());
        }
    }

    #[test]
    fn only_the_group_of_the_node_can_read_a_mounted_key_file() {
        for (mode, is_own, has_own_group, expected) in [
            (0o440, false, true, true),
            (0o640, false, true, true),
            (0o440, true, true, true),
            (0o640, true, true, false),
            (0o440, true, false, false),
            (0o440, false, false, false),
            (0o444, false, true, false),
            (0o460, false, true, false),
        ] {
            let case = format!("{mode:o}, {is_own}, {has_own_group}");
            assert_eq!(is_private(mode, is_own, has_own_group), expected, "{case}");
        }
    }

    #[test]
    fn a_received_copy_replaces_only_a_damaged_file() {
        let damaged = TWO_KEYS.replace("2222", "2223");
        let (folder, path) = file(&damaged);
        KeyFile::import(&path, TWO_KEYS.as_bytes()).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), TWO_KEYS);
        let aside = folder.path().join("keys.damaged");
        assert_eq!(fs::read_to_string(&aside).unwrap(), damaged);
        assert!(KeyFile::import(&path, TWO_KEYS.as_bytes()).is_err(), "the file is not damaged");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        assert!(KeyFile::import(&path, TWO_KEYS.as_bytes()).is_err(), "others can know the keys");
    }

    #[test]
    fn a_file_is_read_as_it_was_written() {
        let (_folder, path) = file(TWO_KEYS);
        assert_eq!(*KeyFile::load(&path).unwrap().text(), TWO_KEYS);
    }

    #[test]
    fn a_damaged_key_file_is_refused_with_the_line() {
        let line_1 = TWO_KEYS.lines().nth(1).unwrap();
        for (text, line) in [
            (format!("{FIRST_LINE}\n"), 2),
            (TWO_KEYS.replace("2222", "2223"), 3),
            (TWO_KEYS.replacen("\n1 ", "\n3 ", 1), 2),
            (format!("{TWO_KEYS}{line_1}\n"), 4),
            (format!("{TWO_KEYS}\n"), 4),
            (TWO_KEYS[..TWO_KEYS.len() - 2].to_owned(), 3),
        ] {
            let (_folder, path) = file(&text);
            let error = KeyFile::load(&path).unwrap_err();
            assert!(matches!(error, KeyFileError::Damaged(_, at) if at == line), "{error} {text}");
            assert!(!error.to_string().contains("2222"), "shows a key: {error}");
        }
        for text in ["", "something else\n", "authrai key file 2\n", &"x".repeat(70_000)] {
            let (_folder, path) = file(text);
            let error = KeyFile::load(&path).unwrap_err();
            assert!(matches!(error, KeyFileError::NotAKeyFile(_)), "{error}");
        }
        let error = KeyFile::load(Path::new("no/such/file")).unwrap_err();
        assert!(matches!(error, KeyFileError::Unreadable(..)), "{error}");
    }

    /// Computed with another implementation, which reproduces the test vector of
    /// draft-irtf-cfrg-xchacha-03, appendix A.3.1.
    const SEALED: &str = "0100000002000102030405060708090a0b0c0d0e0f1011121314151617\
        b67c1d27e743ac991ce1fda7e8f2ccaca3a7c5077b4e3f2bbe1c3dfc2a9f";

    #[test]
    fn the_encrypted_format_never_changes() {
        let (_folder, path) = file(TWO_KEYS);
        let keys = KeyFile::load(&path).unwrap();
        let nonce = std::array::from_fn(|place| place as u8);
        assert_eq!(hex::encode(keys.seal_with(nonce, b"owner", b"attack at dawn")), SEALED);
        let sealed = hex::decode(SEALED).unwrap();
        assert_eq!(*keys.open(b"owner", &sealed).unwrap(), b"attack at dawn");
    }

    #[test]
    fn an_older_key_still_decrypts() {
        let old = KeyFile { keys: BTreeMap::from([(1, Zeroizing::new([0x11; 32]))]) };
        let (_folder, path) = file(TWO_KEYS);
        let new = KeyFile::load(&path).unwrap();
        assert_eq!(*new.open(b"owner", &old.seal(b"owner", b"x")).unwrap(), b"x");
        assert_eq!(old.open(b"owner", &new.seal(b"owner", b"x")), Err(OpenError::KeyMissing(2)));
    }

    #[test]
    fn encrypting_twice_gives_different_bytes() {
        let keys = KeyFile { keys: BTreeMap::from([(1, Zeroizing::new([0x11; 32]))]) };
        assert_ne!(keys.seal(b"owner", b"x"), keys.seal(b"owner", b"x"));
    }

    #[test]
    fn a_changed_secret_is_not_decrypted() {
        let (_folder, path) = file(TWO_KEYS);
        let keys = KeyFile::load(&path).unwrap();
        let good = hex::decode(SEALED).unwrap();
        assert_eq!(keys.open(b"other", &good), Err(OpenError::Tampered));
        assert_eq!(keys.open(b"", &good), Err(OpenError::Tampered));
        for length in 0..good.len() {
            assert!(keys.open(b"owner", &good[..length]).is_err(), "cut off at {length}");
        }
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(keys.open(b"owner", &bad).is_err(), "bit {bit}");
        }
        // The first bytes are authenticated too: the version of the key cannot be replaced.
        let mut relabelled = good.clone();
        relabelled[4] = 1;
        let one_key_twice =
            KeyFile { keys: [1, 2].map(|version| (version, Zeroizing::new([0x22; 32]))).into() };
        assert_eq!(one_key_twice.open(b"owner", &relabelled), Err(OpenError::Tampered));
    }

    #[test]
    fn the_debug_output_contains_no_key() {
        let (_folder, path) = file(TWO_KEYS);
        let shown = format!("{:?}", KeyFile::load(&path).unwrap());
        assert_eq!(shown, "KeyFile { versions: [1, 2], .. }");
    }
}
