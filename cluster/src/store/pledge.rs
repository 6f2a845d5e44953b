//! The file that binds a data directory to one roster of founders. It is written once.

use std::io;

use super::checked;
use super::data_dir::DataDir;
use crate::base::environment::files::if_exists;
use crate::base::roster::Roster;

pub(crate) const FILE: &str = "pledge";

/// Returns the roster that `dir` is pledged to. An unreadable file is treated as a pledge to an
/// unknown cluster, so that damage never allows the directory to bootstrap a second cluster.
pub(crate) fn read(dir: &DataDir) -> Option<Roster> {
    match if_exists(dir.files.read(&dir.join(FILE))) {
        Ok(None) => None,
        Ok(Some(bytes)) => Some(checked::decode(FILE.as_bytes(), &bytes).unwrap_or_default()),
        Err(_) => Some(Roster::default()),
    }
}

/// Durably pledges `dir` to `roster`.
pub(crate) fn write(dir: &DataDir, roster: &Roster) -> io::Result<()> {
    dir.replace(FILE, &checked::encode(FILE.as_bytes(), roster).map_err(io::Error::other)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_pledge_still_binds_the_directory() {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = DataDir::system(temp.path());
        assert_eq!(read(&dir), None);
        let roster =
            Roster { directories: [(1, 10)].into(), settings: [7; 32], at_ms: 5, version: 1 };
        write(&dir, &roster).expect("writes");
        assert_eq!(read(&dir), Some(roster));
        std::fs::write(dir.join(FILE), b"").expect("writes");
        assert_eq!(read(&dir), Some(Roster::default()));
    }
}
