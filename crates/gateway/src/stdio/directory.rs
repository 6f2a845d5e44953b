//! A process's working directory.

use std::{
    env,
    fs::{self, DirBuilder, Permissions},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
};

use rustix::fs::{Access, access};

use super::program::Program;

/// How the name of each temporary directory starts.
pub const TEMPORARY_PREFIX: &str = "authrai-server-";

/// Returns the directory that holds the temporary ones. Runners such as `npx` load settings and
/// programs from every directory above their own, so a home is better than the shared `/tmp`.
pub fn temporary_parent() -> PathBuf {
    let is_shared = |folder: &Path| {
        let mut found = folder.ancestors().filter_map(|folder| folder.metadata().ok());
        found.any(|metadata| metadata.permissions().mode() & 0o002 != 0)
    };

    let temporary = env::temp_dir();
    env::home_dir()
        .filter(|home| is_shared(&temporary) && access(home, Access::WRITE_OK).is_ok())
        .map(|home| home.join(".cache/authrai"))
        .filter(|cache| !is_shared(cache))
        .unwrap_or(temporary)
}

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

        let parent = temporary_parent();
        // A failure also fails the next step, which reports it.
        let _ = DirBuilder::new().recursive(true).mode(0o700).create(&parent);
        let created = tempfile::Builder::new()
            .prefix(&format!("{TEMPORARY_PREFIX}{}-", program.name))
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(&parent)
            .map_err(|error| {
                format!(
                    "it has no working directory, because {} is not usable ({}). Make that a \
                     writable directory, or set cwd",
                    parent.display(),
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
