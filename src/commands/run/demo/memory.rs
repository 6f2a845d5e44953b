//! Demo state that persists across restarts, in a private file in the data directory.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use authrai_cli::{
    Exit, Failure,
    output::{replace, unreadable},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const FILE: &str = "demo.json";

/// The contents of the file.
#[derive(Default, Serialize, Deserialize)]
pub struct Notes {
    /// How many steps of the script are done.
    pub steps: usize,
    /// Saved API responses, including their secrets, by the name the script gives them.
    pub kept: BTreeMap<String, Value>,
    /// Each recurring job's progress, by its index in the script.
    pub rounds: BTreeMap<usize, Round>,
}

/// A recurring job's progress.
#[derive(Default, Clone, Copy, Serialize, Deserialize)]
pub struct Round {
    /// The Unix time at which the job resumes.
    pub due_ms: u64,
    pub waiting: Option<Waiting>,
}

/// A call that is waiting for approval.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Waiting {
    /// Its index in the job.
    pub call: usize,
    /// The `${n}` of its round.
    pub number: u16,
    /// The Unix time at which the approval expires.
    pub expires_ms: u64,
}

/// The notes and their file.
pub struct Memory {
    path: PathBuf,
    pub notes: RefCell<Notes>,
}

impl Memory {
    /// Loads the saved state, or starts fresh unless the node `has_data`.
    ///
    /// # Errors
    /// If the node has non-demo data or the file cannot be read.
    pub fn open(data_dir: &Path, has_data: bool) -> Result<Self, Failure> {
        let path = data_dir.join(FILE);
        let dir = data_dir.display();

        let notes = match std::fs::read(&path) {
            _ if !has_data => Notes::default(),
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| {
                let message = format!("{FILE} is corrupt ({error}). Delete {dir} to start over");
                Failure::new(Exit::Data, message)
            })?,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let message = format!(
                    "{dir} has other data, which --demo would mix with sample data. Give the demo \
                     its own directory, such as --data-dir .authrai-demo"
                );
                return Err(Failure::new(Exit::Usage, message));
            }
            Err(error) => return Err(unreadable(&path.display(), &error)),
        };

        Ok(Self { path, notes: RefCell::new(notes) })
    }

    /// Writes the file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn save(&self) -> Result<(), Failure> {
        replace(&self.path, 0o600, json!(*self.notes.borrow()).to_string().as_bytes())
    }

    /// Returns the response saved under `name`, or null.
    pub fn get(&self, name: &str) -> Value {
        self.notes.borrow().kept.get(name).cloned().unwrap_or_default()
    }

    /// Saves a response, replacing any earlier one with this name.
    pub fn keep(&self, name: &str, response: Value) {
        self.notes.borrow_mut().kept.insert(name.into(), response);
    }
}
