//! Writes several files, and can take that back.

use std::path::PathBuf;

use authrai_cli::{Failure, output};

use super::config_text::FILE_MODE;

/// A file's old and new content.
pub struct Draft {
    pub path: PathBuf,
    /// `None` if the file does not exist.
    pub old: Option<String>,
    pub new: String,
}

impl Draft {
    fn is_change(&self) -> bool {
        self.old.as_ref() != Some(&self.new)
    }

    fn restore(&self) -> Result<(), Failure> {
        match &self.old {
            Some(old) => output::replace(&self.path, FILE_MODE, old.as_bytes()),
            None => std::fs::remove_file(&self.path)
                .map_err(|error| output::unwritable(&self.path, &error)),
        }
    }
}

/// Writes all of the files, or none.
pub fn write_all(drafts: &[Draft]) -> Result<(), Failure> {
    for (index, draft) in drafts.iter().enumerate().filter(|(_, draft)| draft.is_change()) {
        if let Err(failure) = output::replace(&draft.path, FILE_MODE, draft.new.as_bytes()) {
            restore_all(&drafts[..index]);
            return Err(failure);
        }
    }
    Ok(())
}

/// Undoes [`write_all`]. Another error is already being reported, so a failure is only a warning.
pub fn restore_all(drafts: &[Draft]) {
    for draft in drafts.iter().rev().filter(|draft| draft.is_change()) {
        if let Err(failure) = draft.restore() {
            output::note(&format!("warning: restore this file by hand: {}", failure.message));
        }
    }
}
