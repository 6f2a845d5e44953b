//! Keeps a copy of the events out of the operator's reach, in export format.
//!
//! Each origin has its own file, so the copy keeps any events that are lost when the cluster is
//! restored from a backup. New events are staged until they have been checked, and the file is
//! never truncated.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Seek, SeekFrom, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use authrai_audit::offline::receipt;
use authrai_core::Head;

use super::{
    alarm::Alarm,
    events::{self, IfPruned},
    memory::{Copied, Signed},
    node::Node,
};
use crate::{
    Exit, Failure,
    output::{self, folder_of},
};

const PRIVATE: u32 = 0o600;

/// The copy of one origin's events.
pub struct EventCopy {
    origin: String,
    path: PathBuf,
}

impl EventCopy {
    /// Locates the copy of `origin` in `directory`, creating the directory if needed.
    pub fn open(directory: &Path, origin: &str) -> Result<Self, Failure> {
        fs::create_dir_all(directory).map_err(|error| output::unwritable(directory, &error))?;
        // The operator controls the origin, so prevent path traversal.
        let name = origin.replace(|c: char| !c.is_ascii_alphanumeric() && c != '_', "-");
        Ok(Self { origin: origin.to_owned(), path: directory.join(name + ".jsonl") })
    }

    /// Returns the position to resume from, or `None` if the copy has not started.
    pub fn position(&self, saved: Option<&Copied>) -> Result<Option<Copied>, Failure> {
        let saved = saved.filter(|saved| saved.origin == self.origin);
        let length = fs::metadata(&self.path).map_or(0, |file| file.len());

        let problem = match saved {
            Some(saved) if length < saved.bytes => {
                "is missing events that the monitor wrote to it. Restore it, or start over with a \
                 new state file and directory"
            }
            None if length > 0 => "does not belong to this state file. Choose another directory",
            _ => return Ok(saved.filter(|_| length > 0).cloned()),
        };
        Err(Failure::new(Exit::Data, format!("the copy {} {problem}", self.path.display())))
    }

    /// Returns the position before the oldest event on `node`. If earlier events were pruned, also
    /// saves the oldest event's receipt, which is needed to verify the copy offline.
    pub async fn start(&self, node: &Node) -> Result<Result<Copied, Alarm>, Failure> {
        let has_events = true;
        let head = match node.retained(has_events).await {
            Ok((_, Some(first))) if first.index > 0 => {
                self.write_beside("tlog-proof", &first.to_string())?;
                receipt::head_before(&first).map_err(|why| node.invalid("its oldest event", &why))
            }
            Ok(_) => Ok(Head::START),
            Err(alarm) => Err(alarm),
        };
        Ok(head.map(|head| Copied { origin: self.origin.clone(), head, bytes: 0 }))
    }

    /// Copies the events from `position` up to the checkpoint, and advances `position`.
    pub async fn extend(
        &self,
        position: &mut Copied,
        node: &Node,
        Signed { note, tree }: &Signed,
    ) -> Result<Option<Alarm>, Failure> {
        let unwritable = |error: io::Error| output::unwritable(&self.path, &error);
        let mut staged =
            BufWriter::new(tempfile::tempfile_in(folder_of(&self.path)).map_err(unwritable)?);

        let mut head = position.head.clone();
        let mut written = Ok(());
        let followed = events::follow(&mut head, node, tree, IfPruned::Fail, &mut |line| {
            if written.is_ok() {
                written = staged.write_all(line);
            }
        })
        .await;

        // Keep the progress of an interrupted download, so that even a very long log is eventually
        // copied.
        if matches!(followed, Ok(()) | Err(Alarm::Unreachable(_))) {
            written.map_err(unwritable)?;
            position.bytes = self.write_at(position.bytes, staged).map_err(unwritable)?;
            position.head = head;
        }
        if followed.is_ok() {
            self.write_beside("checkpoint", note)?;
        }
        Ok(followed.err())
    }

    /// Durably writes the staged events and returns the end offset. Idempotent, so it is safe to
    /// rerun after a crash.
    fn write_at(&self, offset: u64, staged: BufWriter<File>) -> io::Result<u64> {
        let mut staged = staged.into_inner()?;
        staged.rewind()?;

        let mut file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(PRIVATE)
            .open(&self.path)?;
        file.seek(SeekFrom::Start(offset))?;
        let copied = io::copy(&mut staged, &mut file)?;

        file.sync_all()?;
        File::open(folder_of(&self.path))?.sync_all()?;
        Ok(offset + copied)
    }

    fn write_beside(&self, extension: &str, text: &str) -> Result<(), Failure> {
        output::replace(&self.path.with_added_extension(extension), PRIVATE, text.as_bytes())
    }
}
