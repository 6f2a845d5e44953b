//! Copies a data directory into the repository and back. Git keeps neither file modes nor holes.

use std::{
    fs::{self, DirBuilder, Permissions},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// Larger files are compressed, because sled's are mostly holes.
const PLAIN_MAX_BYTES: usize = 64 * 1024;

/// Returns the relative paths of all files below `directory`, sorted.
pub fn list(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let entry = entry.expect("an entry");
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            files.extend(list(&entry.path()).iter().map(|file| name.join(file)));
        } else {
            files.push(name);
        }
    }
    files.sort();
    files
}

pub fn write_private(path: &Path, bytes: &[u8]) {
    let parent = path.parent().expect("a parent");
    DirBuilder::new().recursive(true).mode(0o700).create(parent).expect("a directory");
    fs::write(path, bytes).expect("written");
    fs::set_permissions(path, Permissions::from_mode(0o600)).expect("a private file");
}

pub fn pack(data_dir: &Path, fixture: &Path) {
    for file in list(data_dir) {
        let mut bytes = fs::read(data_dir.join(&file)).expect("a file");
        let mut target = fixture.join(file);
        if bytes.len() > PLAIN_MAX_BYTES {
            bytes = zstd::encode_all(bytes.as_slice(), 12).expect("compressed");
            target.add_extension("zst");
        }
        write_private(&target, &bytes);
    }
}

pub fn unpack(fixture: &Path, data_dir: &Path) {
    for file in list(fixture) {
        let mut bytes = fs::read(fixture.join(&file)).expect("a file");
        let mut target = data_dir.join(file);
        if target.extension().is_some_and(|extension| extension == "zst") {
            bytes = zstd::decode_all(bytes.as_slice()).expect("a zstd file");
            target.set_extension("");
        }
        write_private(&target, &bytes);
    }
}
