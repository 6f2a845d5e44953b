//! A process's working directory.

use std::{
    env,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use super::program::Program;

/// How the name of each temporary directory starts.
pub const TEMPORARY_PREFIX: &str = "authrai-server-";

/// The configured directory, or else a new and private one, so that no process can leave a file
/// that a later one would load. Dropping it removes a temporary directory that is still empty.
pub struct Directory {
    pub path: PathBuf,
    is_temporary: bool,
}

impl Directory {
    /// # Errors
    /// The cause and the fix, as a clause.
    pub fn open(program: &Program) -> Result<Self, String> {
        if let Some(path) = &program.cwd {
            if !path.is_dir() {
                return Err("its cwd is not a directory. Create it, or correct cwd".into());
            }
            return Ok(Self { path: path.clone(), is_temporary: false });
        }

        let created = tempfile::Builder::new()
            .prefix(&format!("{TEMPORARY_PREFIX}{}-", program.name))
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .map_err(|error| {
                format!(
                    "it has no working directory, because {} is not usable ({}). Set the \
                     gateway's TMPDIR to a writable directory, or set cwd",
                    env::temp_dir().display(),
                    error.kind()
                )
            })?;
        Ok(Self { path: created.keep(), is_temporary: true })
    }

    /// Returns the path of a temporary directory that has files, and will therefore be kept.
    pub fn leftovers(&self) -> Option<&Path> {
        let is_kept = self.is_temporary && self.path.read_dir().ok()?.next().is_some();
        is_kept.then_some(&self.path)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if self.is_temporary {
            // This fails if the directory has files.
            let _ = fs::remove_dir(&self.path);
        }
    }
}
