//! `authrai audit monitor`: verifies that an audit log is append-only.
//!
//! [`memory`] holds the state between runs. A [`round`] polls every [`node`] once and raises an
//! [`alarm`] for anything it cannot prove. This file decides when to retry and when to give up.

mod alarm;
mod copy;
mod events;
mod keys;
mod memory;
mod node;
mod prover;
mod restore;
mod retention;
mod round;

use std::{
    io::{self, Write},
    path::PathBuf,
    time::Duration,
};

use authrai_audit::period;
use authrai_core::audit::Retention;
use authrai_text::untrusted;
use clap::{ArgMatches, Args, value_parser};
use tokio::time::{Instant, sleep};

use self::{
    alarm::Alarm,
    memory::StateFile,
    node::Node,
    prover::Prover,
    round::{Rules, Watch},
};
use super::inputs::{Keys, open_archive, read_note};
use crate::{
    Exit, Failure,
    limits::{MONITOR_PATIENCE_S, MONITOR_RETRY_MAX_S},
    output::{counted, print},
    times,
};

/// `authrai audit monitor`
#[derive(Debug, Args)]
#[command(after_help = "\
Run this on a machine that the operator does not control, with a key that has audit:read, and \
list every node in --url. The first run pins the log key and retention, and saves a checkpoint. \
Later runs require a consistency proof from each node. If all nodes lag behind the saved \
checkpoint, the run waits for them.

Exit codes: 0 everything is proved; 1 a fork, a restore, early pruning, or anything else unproved; \
69 a node is unreachable; 75 another monitor is using the state file.")]
pub struct Monitor {
    /// State file; evidence of tampering is written next to it
    #[arg(long, value_name = "FILE")]
    state: PathBuf,
    /// Pin this verifier key, or one from this file [default: trust the published key on first use]
    #[arg(long, value_parser = Keys::from_flag)]
    key: Option<Keys>,
    /// Also fetch new events and recompute their hashes
    #[arg(long)]
    events: bool,
    /// Keep a verified copy of the events in this directory, as JSON Lines
    #[arg(long, value_name = "DIR")]
    copy: Option<PathBuf>,
    /// Require this retention, such as 400d or forever [default: the longest the nodes have
    /// reported]
    #[arg(long, value_name = "PERIOD", value_parser = |text: &str| period::parse_retention(text).ok_or(period::RETENTION_SYNTAX))]
    retention: Option<Retention>,
    /// Pin the current retention, even if it is shorter or events were pruned early
    #[arg(long, conflicts_with = "every")]
    accept_retention: bool,
    /// Keep running, with this interval between checks
    #[arg(long, value_name = "DURATION", value_parser = times::positive_seconds)]
    every: Option<u64>,
    /// Read pruned events from this archive: s3://BUCKET/PREFIX, or a directory
    #[arg(long, value_name = "URL")]
    archive: Option<String>,
    /// Also require a proof for this checkpoint or receipt, such as one that someone else received
    #[arg(long, value_name = "FILE")]
    checkpoint: Vec<PathBuf>,
    /// Follow the log into a restored cluster, even if events were lost
    #[arg(long, conflicts_with = "every")]
    accept_restore: bool,
    /// How long a signed checkpoint may go without a proof
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = MONITOR_PATIENCE_S,
        value_parser = value_parser!(u64).range(..=MONITOR_PATIENCE_S)
    )]
    patience: u64,
    /// Print only failures and changes to the key, retention or origin
    #[arg(long, short)]
    quiet: bool,
}

impl Monitor {
    /// Runs rounds until everything is proved. With `--every`, keeps running until a check fails.
    pub async fn run(self, flags: &ArgMatches) -> Result<(), Failure> {
        let mut watch = self.watch(Node::all(flags).await?)?;
        let mut retry_s = 1;
        let mut failing_since = None;
        let mut reported = None;

        loop {
            match watch.round().await? {
                Ok(tree) => {
                    if !self.quiet && reported.as_ref() != Some(&tree) {
                        let events = counted(tree.size, "event");
                        let nodes = counted(watch.nodes.len(), "node");
                        print(&format!("{}: {events}, consistent on {nodes}\n", tree.origin))?;
                    }
                    let Some(every) = self.every else { return Ok(()) };

                    retry_s = 1;
                    failing_since = None;
                    reported = Some(tree);
                    sleep(Duration::from_secs(every)).await;
                }
                Err(alarms) => {
                    let since = *failing_since.get_or_insert_with(Instant::now);
                    self.report_alarms(&alarms, since)?;

                    sleep(Duration::from_secs(retry_s)).await;
                    retry_s = (retry_s * 2).min(MONITOR_RETRY_MAX_S);
                }
            }
        }
    }

    /// Prints `alarms` if they are all transient, and fails otherwise. A lagging node is a
    /// transient problem. With `--every`, so is an unreachable node, until `--patience` runs out.
    fn report_alarms(&self, alarms: &[Alarm], since: Instant) -> Result<(), Failure> {
        let lines: Vec<_> =
            alarms.iter().map(|alarm| untrusted::line(&alarm.to_string())).collect();

        let may_wait = self.every.is_some() && since.elapsed().as_secs() < self.patience;
        let worst = alarms.iter().filter_map(Alarm::exit).min_by_key(|exit| *exit as u8);
        if let Some(exit) = worst
            && (exit == Exit::Negative || !may_wait)
        {
            return Err(Failure::new(exit, lines.join("\n")));
        }

        if !self.quiet {
            // A closed stderr must not stop the monitor.
            let _ = writeln!(io::stderr(), "{}", lines.join("\n"));
        }
        Ok(())
    }

    fn watch(&self, nodes: Vec<Node>) -> Result<Watch, Failure> {
        let rules = Rules {
            keys: self.key.clone().map(|Keys(keys)| keys),
            reads_events: self.events,
            accepts_restore: self.accept_restore,
            retention: self.retention,
            accepts_retention: self.accept_retention,
            copy: self.copy.clone(),
            patience_s: self.patience,
        };

        let notes = self.checkpoint.iter().map(|path| read_note(path)).collect::<Result<_, _>>()?;
        let prover = Prover { archive: self.archive.as_deref().map(open_archive).transpose()? };
        Ok(Watch { nodes, prover, rules, notes, file: StateFile::lock(&self.state)? })
    }
}
