//! File I/O and console output for commands. Handles pipes that are closed early or never read.

use std::{
    fmt::Display,
    fs::{File, Permissions},
    io::{self, BufReader, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use authrai_sys::output::within_timeout;
pub use authrai_text::units::counted;
use authrai_text::untrusted;
use clap::builder::{PathBufValueParser, TypedValueParser};
use indicatif::ProgressBarIter;
use tempfile::NamedTempFile;

use super::{Exit, Failure, progress};

const READ_AHEAD_BYTES: usize = 256 * 1024;

/// Printed after an approval's URL. It suggests no command, since the requester cannot approve.
pub(crate) const HOW_TO_GET_APPROVAL: &str = "A person who signs in there can approve it; the requester's key cannot. Then run this command again";

/// Buffers a large sequential input.
pub fn buffered<R: io::Read>(file: R) -> BufReader<R> {
    BufReader::with_capacity(READ_AHEAD_BYTES, file)
}

/// Opens a large file for sequential reading, with a progress bar.
pub fn open(file: &Path) -> Result<BufReader<ProgressBarIter<File>>, Failure> {
    let name = file.display();
    let file = File::open(file).map_err(|error| unreadable(&name, &error))?;
    let metadata = file.metadata().map_err(|error| unreadable(&name, &error))?;

    let bar = progress::of_bytes(Some(metadata.len()));
    Ok(buffered(bar.wrap_read(file)))
}

/// Creates or replaces the file atomically.
pub fn replace(path: &Path, mode: u32, bytes: &[u8]) -> Result<(), Failure> {
    let file = draft(path, mode, bytes).map_err(|error| unwritable(path, &error))?;
    file.persist(path).map_err(|error| unwritable(path, &error.into()))?;
    Ok(())
}

/// Writes a temporary file next to `path`.
pub fn draft(path: &Path, mode: u32, bytes: &[u8]) -> io::Result<NamedTempFile> {
    let dir = path.parent().unwrap_or(path);
    let permissions = Permissions::from_mode(mode);
    let mut file = tempfile::Builder::new().permissions(permissions).tempfile_in(dir)?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    Ok(file)
}

/// Builds the error for an unreadable file.
pub fn unreadable(name: &dyn Display, error: &io::Error) -> Failure {
    let mut message = format!("cannot read {name}: {error}");
    if error.kind() == io::ErrorKind::NotFound
        && let Ok(dir) = std::env::current_dir()
    {
        message += &format!(". Check the path; the working directory is {}", dir.display());
    }
    Failure::new(Exit::NoInput, message)
}

/// Builds the error for an unwritable file or directory.
pub fn unwritable(path: &Path, error: &io::Error) -> Failure {
    let why = match error.kind() {
        io::ErrorKind::NotFound => "its directory does not exist. Create it first".to_owned(),
        _ => error.to_string(),
    };
    Failure::new(Exit::CannotCreate, format!("cannot write {}: {why}", path.display()))
}

/// Returns a parser for an output file name that rejects `-` (standard output).
pub fn new_file() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| {
        if path.as_os_str() == "-" {
            return Err("this command cannot write to standard output. Specify a file");
        }
        Ok(path)
    })
}

/// Writes `text` to stdout from a running node. A failure is logged and does not stop the node;
/// `what` names the text in that log line.
pub fn show(what: &str, text: String) {
    match within_timeout(move || print(&text)) {
        Some(Ok(())) => {}
        Some(Err(failure)) => tracing::warn!(error = %failure.message, "{what} cannot be shown"),
        None => tracing::warn!("{what} are not shown yet: nothing is reading standard output"),
    }
}

/// Prints a note to stderr, which may be closed.
pub fn note(text: &str) {
    let _ = writeln!(io::stderr(), "authrai: {}", untrusted::harmless(text));
}

/// Writes a secret to stdout. This is the only time that the user can see it.
///
/// # Errors
/// If the write was incomplete. The caller must then discard the secret.
pub fn print_once(text: &str) -> Result<(), String> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(|error| {
        format!(
            "cannot write the new operator key to standard output: {error}. No changes were made"
        )
    })
}

/// Writes `text` to stdout, escaping terminal control characters. A reader that closes early, as in
/// `authrai … | head`, is not an error.
///
/// # Errors
/// If standard output cannot be written for another reason.
pub fn print(text: &str) -> Result<(), Failure> {
    pass_on(&untrusted::harmless(text)).map(drop)
}

/// Like [`print`], for sanitized text whose only control characters are colors. Returns whether
/// stdout still has a reader.
pub(super) fn pass_on(text: &str) -> Result<bool, Failure> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        Err(error) => {
            Err(Failure::new(Exit::Io, format!("cannot write to standard output: {error}")))
        }
    }
}

/// Returns the folder that contains `file`.
pub fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."))
}
