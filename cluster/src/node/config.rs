//! Node configuration, and the consensus engine settings derived from it.

use std::path::PathBuf;
use std::time::Duration;

use openraft::SnapshotPolicy;

use crate::base::clock::WallClock;
use crate::base::ids::ClusterId;
use crate::base::limits::LOG_READ_MAX_ENTRIES;
use crate::base::skip::SkipEntry;
use crate::lease;
use crate::node::state::timing::Timing;
use crate::peer::config::{Founding, PeerConfig};

/// A node's configuration.
#[derive(Debug, Clone)]
pub struct Config {
    /// The data directory.
    pub data_dir: PathBuf,
    /// This node's id. The id of a removed node is never reused.
    pub node_id: u64,
    /// The cluster that the data directory must belong to, if known. A new cluster uses this id, or
    /// a random one if unset.
    pub cluster_id: Option<ClusterId>,
    /// The number of log entries between snapshots. With a large state, the node waits longer. Here
    /// and below, each item in a batch counts as an entry.
    pub snapshot_every_entries: u64,
    /// A snapshot is also due after this many bytes of commands, regardless of the entry count.
    pub snapshot_every_bytes: u64,
    /// How many log entries to keep even though a snapshot covers them. They let a slightly lagging
    /// member catch up without a snapshot transfer.
    pub log_keep_entries: u64,
    /// How many bytes of commands a leader may keep for a member that is catching up, even though a
    /// snapshot covers them. If the snapshot is larger than this, the snapshot's size is the limit.
    pub log_catch_up_bytes: u64,
    /// How long log entries may be kept once a snapshot covers them. The time is limited because
    /// their commands may contain data from records that have since been pruned.
    pub log_keep_time: Duration,
    /// Unsealed journal records are flushed to a segment once they use this much memory across all
    /// chains.
    pub journal_tail_bytes: usize,
    /// The store's cache size.
    pub cache_bytes: u64,
    /// The rate at which the scrubber reads the journal.
    pub scrub_bytes_per_second: u64,
    /// The pause between scrub passes.
    pub scrub_pause: Duration,
    /// Peer settings. Without them, the node is a single-node cluster.
    pub peers: Option<PeerConfig>,
    /// The nodes that may bootstrap or join the cluster without an operator. Empty by default.
    pub founding: Founding,
    /// Peer timeouts.
    pub timing: Timing,
    /// Whether this node asks to become a voter once it has caught up. A learner still replicates
    /// the log and serves requests. Must match the role in the certificate.
    pub voter: bool,
    /// The source of timestamps.
    pub wall_clock: WallClock,
    /// Log entries that an operator has asked this node to skip. See [`SkipEntry`].
    pub skip_entries: Vec<SkipEntry>,
    /// Lease durations.
    pub lease: lease::Params,
}

impl Config {
    /// Returns the default settings for node 1 in `data_dir`.
    pub fn new(data_dir: impl Into<PathBuf>) -> Config {
        Config {
            data_dir: data_dir.into(),
            node_id: 1,
            cluster_id: None,
            snapshot_every_entries: 100_000,
            snapshot_every_bytes: 64 * 1024 * 1024,
            log_keep_entries: 10_000,
            log_catch_up_bytes: 256 * 1024 * 1024,
            log_keep_time: Duration::from_secs(60 * 60),
            journal_tail_bytes: 16 * 1024 * 1024,
            cache_bytes: 16 * 1024 * 1024,
            scrub_bytes_per_second: 4 * 1024 * 1024,
            scrub_pause: Duration::from_secs(6 * 60 * 60),
            peers: None,
            founding: Founding::default(),
            timing: Timing::default(),
            voter: true,
            wall_clock: WallClock::default(),
            skip_entries: Vec::new(),
            lease: lease::Params::default(),
        }
    }

    /// Returns the consensus engine's settings.
    pub(crate) fn raft(&self) -> openraft::Config {
        openraft::Config {
            cluster_name: "authrai".into(),
            // The engine also uses this as the heartbeat timeout, which is its only role here:
            // `node::leadership` triggers the heartbeats.
            heartbeat_interval: millis(self.timing.heartbeat_timeout()),
            enable_heartbeat: false,
            election_timeout_min: millis(self.timing.election_timeout_min()),
            election_timeout_max: millis(self.timing.election_timeout_max()),
            max_payload_entries: LOG_READ_MAX_ENTRIES,
            // The default of 200 ms is too short to write a whole state.
            install_snapshot_timeout: 60_000,
            // See `node::snapshots`.
            snapshot_policy: SnapshotPolicy::Never,
            // See `node::purge`.
            max_in_snapshot_log_to_keep: u64::MAX,
            replication_lag_threshold: self.log_keep_entries.max(5_000),
            enable_pre_vote: Some(true),
            // A restarted leader must not campaign until `rebuild::enable_elections` allows it.
            enable_leader_restore: Some(false),
            // A member that lost its store comes back with a shorter log, and does not vote until
            // it has caught up; see `recovery::rebuild`. This setting keeps the leader running when
            // that happens.
            allow_log_reversion: Some(true),
            ..openraft::Config::default()
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
