//! Handles application-level peer requests: forwarded client requests, checkpoint signing, and key
//! file transfer to voters.
//!
//! Only members can send these, over mutual TLS. The first byte is the request type. The key file
//! is sent only after the transfer is recorded in the audit log. It is saved with owner-only
//! permissions, and its content is never logged.

use std::{path::Path, pin::Pin, sync::Arc, time::Duration};

use authrai_cluster::{Fatal, Handle, Machine, Node, PeerQueryError, QueryFuture, QueryHandler};
use authrai_node::actors::key_file::distribution::{FETCH_KEY, KEY_FILE};
use authrai_secrets::{KeyFile, KeyFileError};
use authrai_sys::log_limit::log_limited;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

// Types 2 and 6 are `KEY_FILE` and `FETCH_KEY`.

/// Request type: a forwarded client request, which is the payload.
pub const FORWARDED_REQUEST: u8 = 1;
/// Request type: sign a checkpoint. The payload is the chain and size.
pub const CHECKPOINT: u8 = 3;
/// Request type: get the archive report. No payload.
pub const ARCHIVE_REPORT: u8 = 4;
/// Request type: get an identity provider's recent failures. The payload is its ID.
pub const PROVIDER_FAILURES: u8 = 8;
/// Request type: get failed authentication counts. The payload is the tenant.
pub const WRONG_SECRETS: u8 = 19;

/// How often a joining node logs that it is not a voter yet.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// How often a joining node checks whether it is a voter.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a new voter tries to get the key file.
const FETCH_TIMEOUT: Duration = Duration::from_secs(20);

/// Why a joining node has no key file.
#[derive(Debug, thiserror::Error)]
pub enum HandoverError {
    /// No member sent the key file.
    #[error(
        "this node is a member but has no usable key file, and no other node sent one ({0}). \
         Restart this node, or copy another node's key file to secrets.key_file and make it \
         readable only by its owner"
    )]
    NotGiven(PeerQueryError),
    /// The node failed.
    #[error(transparent)]
    Stopped(Fatal),
    /// The received key file could not be saved.
    #[error(transparent)]
    KeyFile(#[from] KeyFileError),
}

/// Resolves to whether the event was recorded in the audit log.
pub type RecordFuture = Pin<Box<dyn Future<Output = bool> + Send>>;

/// Handles requests from other nodes.
pub struct Handover<R> {
    /// Processes forwarded client requests.
    pub requests: Arc<R>,
    /// Signs checkpoints for learners.
    pub checkpoints: Arc<dyn QueryHandler>,
    /// Reports failed authentications.
    pub wrong_secrets: Arc<dyn QueryHandler>,
    /// Reports archive status.
    pub archive: Arc<dyn QueryHandler>,
    /// Reports recent sign-in and SCIM failures.
    pub provider_failures: Arc<dyn QueryHandler>,
    /// Sends the key file.
    pub keys: Arc<Keys>,
    /// Fetches a key that another voter generated.
    pub key_offers: Arc<dyn QueryHandler>,
}

/// The key file and the conditions for sending it.
pub struct Keys {
    /// The key file of this node.
    pub file: Arc<KeyFile>,
    /// Whether a node is a voter.
    pub is_voter: Box<dyn Fn(u64) -> bool + Send + Sync>,
    /// Records a key file transfer in the audit log.
    pub record: Box<dyn Fn(u64) -> RecordFuture + Send + Sync>,
}

impl Keys {
    /// Returns whether this node has the requested key version. An empty `version` means the active
    /// key.
    fn has(&self, version: &[u8]) -> bool {
        match version.try_into() {
            Ok(version) => self.file.get(u32::from_be_bytes(version)).is_some(),
            Err(_) => version.is_empty() && self.file.active().is_ok(),
        }
    }

    /// Returns the key file's contents if `node` is a voter both before and after the transfer is
    /// recorded.
    async fn send_to(&self, node: u64) -> Option<Vec<u8>> {
        if !(self.is_voter)(node) || !(self.record)(node).await || !(self.is_voter)(node) {
            return None;
        }

        log_limited!(warn, format_args!("node {node}"), "sending the key file to a voter", node);
        Some(self.file.text().as_bytes().to_vec())
    }
}

impl<R: QueryHandler> QueryHandler for Handover<R> {
    fn respond(&self, from: u64, mut query: Vec<u8>) -> QueryFuture {
        match query.first() {
            Some(&FORWARDED_REQUEST) => {
                query.remove(0);
                self.requests.respond(from, query)
            }
            Some(&WRONG_SECRETS) => self.wrong_secrets.respond(from, query.split_off(1)),
            Some(&CHECKPOINT) => self.checkpoints.respond(from, query.split_off(1)),
            Some(&PROVIDER_FAILURES) => self.provider_failures.respond(from, query.split_off(1)),
            Some(&ARCHIVE_REPORT) => self.archive.respond(from, query),
            Some(&FETCH_KEY) => self.key_offers.respond(from, query.split_off(1)),
            Some(&KEY_FILE) if self.keys.has(&query[1..]) => {
                let keys = Arc::clone(&self.keys);
                Box::pin(async move { keys.send_to(from).await })
            }
            // A request type from a newer version.
            _ => Box::pin(async { None }),
        }
    }
}

/// Waits until this node is a voter, requests the key file and saves it at `path`.
///
/// # Errors
///
/// If no member sends the key file, it cannot be saved, or the node fails.
pub async fn fetch<M: Machine>(
    node: &Node<M>,
    node_id: u64,
    path: &Path,
) -> Result<KeyFile, HandoverError> {
    let handle = node.handle();
    let bytes = tokio::select! {
        bytes = request_key_file(&handle, node_id) => bytes.map_err(HandoverError::NotGiven)?,
        fatal = node.fatal() => return Err(HandoverError::Stopped(fatal)),
    };

    let keys = KeyFile::import(path, &bytes)?;
    tracing::info!(path = %path.display(), "received the key file from another node");
    Ok(keys)
}

/// Waits indefinitely for this node to become a voter, then requests the key file.
async fn request_key_file<M: Machine>(
    handle: &Handle<M>,
    node_id: u64,
) -> Result<Zeroizing<Vec<u8>>, PeerQueryError> {
    let mut next_reminder = Instant::now() + FETCH_TIMEOUT;
    while !handle.is_voter(node_id) {
        if Instant::now() >= next_reminder {
            tracing::warn!(
                "this node is not a voter yet: it must catch up with the log, and an operator \
                 must admit it as a voter. Run `authrai cluster status` on a member: if this \
                 node is not listed there, run `authrai cluster join` on it again"
            );
            next_reminder = Instant::now() + REMINDER_INTERVAL;
        }
        sleep(POLL_INTERVAL).await;
    }

    let deadline = Instant::now() + FETCH_TIMEOUT;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        match handle.query_voter(vec![KEY_FILE], left).await {
            // The outcome is unknown. Retry, since receiving the file twice is harmless.
            Err(PeerQueryError::Unknown) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            result => return result.map(Zeroizing::new),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Echo;

    impl QueryHandler for Echo {
        fn respond(&self, _from: u64, question: Vec<u8>) -> QueryFuture {
            Box::pin(async move { Some(question) })
        }
    }

    #[tokio::test]
    async fn node_demoted_during_auditing_gets_no_key_file() {
        let folder = tempfile::tempdir().unwrap();
        let is_voter = Arc::new(std::sync::atomic::AtomicBool::new(true));
        let (asked, removed) = (Arc::clone(&is_voter), Arc::clone(&is_voter));
        let keys = Keys {
            file: Arc::new(KeyFile::create(&folder.path().join("a")).unwrap()),
            is_voter: Box::new(move |_| asked.load(std::sync::atomic::Ordering::SeqCst)),
            record: Box::new(move |_| {
                removed.store(false, std::sync::atomic::Ordering::SeqCst);
                Box::pin(async { true })
            }),
        };
        assert_eq!(keys.send_to(2).await, None);
    }

    #[tokio::test]
    async fn requests_are_forwarded_and_the_key_file_arrives_complete_and_private() {
        use std::os::unix::fs::PermissionsExt;

        let folder = tempfile::tempdir().unwrap();
        let made = KeyFile::create(&folder.path().join("a")).unwrap();
        let sealed = made.newest().seal(b"owner", b"text");
        let (recorded, nodes) = std::sync::mpsc::channel();
        let keys = Keys {
            file: Arc::new(made),
            is_voter: Box::new(|node| node == 2 || node == 4),
            record: Box::new(move |node| {
                recorded.send(node).unwrap();
                Box::pin(async move { node != 4 })
            }),
        };
        let handover = Handover {
            requests: Arc::new(Echo),
            checkpoints: Arc::new(Echo),
            wrong_secrets: Arc::new(Echo),
            archive: Arc::new(Echo),
            provider_failures: Arc::new(Echo),
            keys: Arc::new(keys),
            key_offers: Arc::new(Echo),
        };
        assert_eq!(handover.respond(2, vec![FORWARDED_REQUEST, 7, 8]).await, Some(vec![7, 8]));
        for unknown in [vec![], vec![KEY_FILE, 0], vec![KEY_FILE, 0, 0, 0, 2], vec![9]] {
            assert_eq!(handover.respond(2, unknown).await, None);
        }
        assert_eq!(handover.respond(3, vec![KEY_FILE]).await, None, "not a voter");
        assert_eq!(nodes.try_iter().count(), 0, "nothing to record");
        assert_eq!(handover.respond(4, vec![KEY_FILE]).await, None, "not recorded");
        assert_eq!(nodes.try_iter().collect::<Vec<_>>(), [4]);
        let given = handover.respond(2, vec![KEY_FILE]).await.unwrap();
        assert_eq!(nodes.try_iter().collect::<Vec<_>>(), [2]);
        let path = folder.path().join("deeper/b");
        let kept = KeyFile::import(&path, &given).unwrap();
        assert_eq!(*kept.open(b"owner", &sealed).unwrap(), b"text");
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o7777, 0o600);
        assert!(KeyFile::load(&path).is_ok());
        // Neither overwrites a file nor saves an invalid one.
        assert!(KeyFile::import(&path, &given).is_err());
        let other = folder.path().join("c");
        assert!(KeyFile::import(&other, &given[..given.len() - 3]).is_err() && !other.exists());
    }
}
