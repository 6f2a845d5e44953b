//! Snapshot transfer between nodes.
//!
//! ```text
//! body = length u32 little-endian, head (see `wire::raft`), the unchanged snapshot file
//! ```
//!
//! The receiver writes the body to an unlinked file, so the next transfer cannot overwrite a
//! snapshot that is still being installed. The contents are verified during installation.

use std::io::{self, Read, Seek, Write};
use std::path::Path;

use futures_util::{StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use tokio::time::timeout;

use super::wire::raft::SnapshotHead;
use crate::base::codec::Message;
use crate::base::environment::files::{File, Files};
use crate::base::environment::network::Body;
use crate::base::environment::tasks::Tasks;
use crate::base::limits;

const LENGTH_BYTES: usize = 4;

/// Creates the body that contains `head` and `file`.
pub(crate) fn build_body(tasks: &Tasks, head: &SnapshotHead, mut file: File) -> io::Result<Body> {
    file.rewind()?;
    let head = head.to_wire().map_err(io::Error::other)?;
    // The codec limits the length, so the cast cannot truncate.
    let mut first = (head.len() as u32).to_le_bytes().to_vec();
    first.extend_from_slice(&head);

    let tasks = tasks.clone();
    let pieces = stream::try_unfold(file, move |file| {
        let tasks = tasks.clone();
        async move {
            let (file, piece) = blocking(&tasks, move || read_piece(file)).await?;
            Ok::<_, io::Error>((!piece.is_empty()).then_some((piece, file)))
        }
    });

    let whole = stream::once(async move { Ok(Bytes::from(first)) }).chain(pieces);
    Ok(StreamBody::new(whole.map(|piece| piece.map(Frame::data))).boxed_unsync())
}

/// Reads the next chunk of `file`, which is empty at EOF.
fn read_piece(mut file: File) -> io::Result<(File, Bytes)> {
    let mut piece = vec![0; limits::SNAPSHOT_FRAME_BYTES];
    let read = file.read(&mut piece)?;
    piece.truncate(read);
    Ok((file, Bytes::from(piece)))
}

async fn blocking<T: Send + 'static>(
    tasks: &Tasks,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tasks.spawn_blocking(work).await.unwrap_or_else(|e| Err(io::Error::other(e.to_string())))
}

/// Receives a body created by [`build_body`] into an unlinked file in the directory of `path`.
pub(super) async fn receive_body(
    tasks: &Tasks,
    files: &Files,
    mut body: Body,
    path: &Path,
    check: impl Fn(&SnapshotHead) -> bool,
) -> io::Result<(SnapshotHead, File)> {
    let mut start = Vec::new();
    let head_end = loop {
        if let Some(length) = start.first_chunk::<LENGTH_BYTES>() {
            let length = u32::from_le_bytes(*length) as usize;
            if length > limits::SNAPSHOT_META_MAX_BYTES {
                return Err(invalid_data("the header exceeds its limit"));
            }
            if start.len() >= LENGTH_BYTES + length {
                break LENGTH_BYTES + length;
            }
        }
        let piece = next(&mut body)
            .await?
            .ok_or_else(|| invalid_data("the body ends inside the header"))?;
        start.extend_from_slice(&piece);
    };

    let head = SnapshotHead::from_wire(&start[LENGTH_BYTES..head_end]).map_err(io::Error::other)?;
    if !check(&head) {
        return Err(invalid_data("the sender is not permitted to send this snapshot"));
    }

    let mut bytes = (start.len() - head_end) as u64;
    let rest = Bytes::from(start).slice(head_end..);
    let files = files.clone();
    let path = path.to_owned();
    let mut file = blocking(tasks, move || {
        let file = files.create(&path)?;
        files.remove_file(&path)?;
        write_piece(file, &rest)
    })
    .await?;

    while let Some(piece) = next(&mut body).await? {
        bytes += piece.len() as u64;
        if bytes > limits::SNAPSHOT_MAX_BYTES {
            return Err(invalid_data("the snapshot exceeds its limit"));
        }
        file = blocking(tasks, move || write_piece(file, &piece)).await?;
    }
    Ok((head, file))
}

fn invalid_data(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn write_piece(mut file: File, piece: &[u8]) -> io::Result<File> {
    file.write_all(piece)?;
    Ok(file)
}

async fn next(body: &mut Body) -> io::Result<Option<Bytes>> {
    loop {
        let frame = timeout(limits::SNAPSHOT_PAUSE_MAX, body.frame()).await;
        let Some(frame) = frame.map_err(|_| io::ErrorKind::TimedOut)? else { return Ok(None) };
        if let Ok(data) = frame?.into_data() {
            return Ok(Some(data));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::environment::system_files::system;
    use crate::base::types::{SnapshotMeta, StoredMembership, Vote};

    /// An installation may outlive the connection that delivered the snapshot, and another snapshot
    /// may follow.
    #[tokio::test]
    async fn a_received_snapshot_is_not_changed_by_the_next_one() {
        let dir = tempfile::tempdir().expect("a directory");
        let (tasks, files) = (Tasks::default(), system());
        let receive = async |content: &str| {
            let from = dir.path().join("from");
            std::fs::write(&from, content).expect("written");
            let last_membership = StoredMembership::default();
            let meta = SnapshotMeta { last_log_id: None, last_membership };
            let head = SnapshotHead { vote: Vote::new_committed(1, 1), meta };
            let body =
                build_body(&tasks, &head, files.open(&from).expect("opened")).expect("a body");
            let received =
                receive_body(&tasks, &files, body, &dir.path().join("incoming"), |_| true).await;
            received.expect("received").1
        };
        let mut first = receive("first").await;
        let second = receive("2").await;
        let mut text = String::new();
        first.rewind().expect("rewound");
        first.read_to_string(&mut text).expect("read");
        assert_eq!(text, "first");
        drop((first, second));
    }
}
