//! The flags of `authrai audit monitor`.

use std::path::PathBuf;

use authrai_audit::period;
use authrai_core::audit::Retention;
use clap::{Args, value_parser};

use crate::{audit::inputs::Keys, limits::MONITOR_PATIENCE_S, times};

/// `authrai audit monitor`
#[derive(Debug, Args)]
#[command(after_help = "\
Run this on a machine that the operator does not control, with a key that has audit:read, and \
list every node in --url. The first run pins the log key and retention, and saves a checkpoint. \
Later runs require a consistency proof from each node. If all nodes lag behind the saved \
checkpoint, the run waits for them.

Exit codes: 0 everything is proved; 1 a fork, a restore, early pruning, or anything else unproved; \
69 a node is unreachable; 75 another monitor is using the state file.")]
pub struct Options {
    /// State file; evidence of tampering is written next to it
    #[arg(long, value_name = "FILE")]
    pub state: PathBuf,
    /// Pin this verifier key, or one from this file [default: trust the published key on first use]
    #[arg(long, value_parser = Keys::from_flag)]
    pub key: Option<Keys>,
    /// Also fetch new events and recompute their hashes
    #[arg(long)]
    pub events: bool,
    /// Keep a verified copy of the events in this directory, as JSON Lines
    #[arg(long, value_name = "DIR")]
    pub copy: Option<PathBuf>,
    /// Require this retention, such as 400d or forever [default: the longest the nodes have
    /// reported]
    #[arg(long, value_name = "PERIOD", value_parser = |text: &str| period::parse_retention(text).ok_or(period::RETENTION_SYNTAX))]
    pub retention: Option<Retention>,
    /// Pin the current retention, even if it is shorter or events were pruned early
    #[arg(long, conflicts_with = "every")]
    pub accept_retention: bool,
    /// Keep running, with this interval between checks
    #[arg(long, value_name = "DURATION", value_parser = times::positive_seconds)]
    pub every: Option<u64>,
    /// Read pruned events from this archive: s3://BUCKET/PREFIX, or a directory
    #[arg(long, value_name = "URL")]
    pub archive: Option<String>,
    /// Also require a proof for this checkpoint or receipt, such as one that someone else received
    #[arg(long, value_name = "FILE")]
    pub checkpoint: Vec<PathBuf>,
    /// Follow the log into a restored cluster, even if events were lost
    #[arg(long, conflicts_with = "every")]
    pub accept_restore: bool,
    /// How long a signed checkpoint may go without a proof
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = MONITOR_PATIENCE_S,
        value_parser = value_parser!(u64).range(..=MONITOR_PATIENCE_S)
    )]
    pub patience: u64,
    /// Print only failures and changes to the key, retention or origin
    #[arg(long, short)]
    pub quiet: bool,
}
