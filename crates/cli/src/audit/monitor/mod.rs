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
mod options;
mod prover;
mod restore;
mod retention;
mod round;

use std::{
    io::{self, Write},
    time::Duration,
};

use authrai_text::untrusted;
use clap::ArgMatches;
use tokio::time::{Instant, sleep};

pub use self::options::Options;
use self::{alarm::Alarm, memory::StateFile, node::Node, round::Watch};
use super::inputs::{open_archive, read_note};
use crate::{
    Exit, Failure,
    limits::MONITOR_RETRY_MAX_S,
    output::{counted, print},
};

/// Runs rounds until everything is proved. With `--every`, keeps running until a check fails.
pub async fn run(options: Options, flags: &ArgMatches) -> Result<(), Failure> {
    let archive = options.archive.as_deref().map(open_archive).transpose()?;
    let mut watch = Watch {
        nodes: Node::all(flags, archive.as_ref()).await?,
        notes: options.checkpoint.iter().map(|path| read_note(path)).collect::<Result<_, _>>()?,
        file: StateFile::lock(&options.state)?,
        options,
    };

    let mut retry_s = 1;
    let mut failing_since = None;
    let mut reported = None;

    loop {
        match watch.round().await? {
            Ok(tree) => {
                if !watch.options.quiet && reported.as_ref() != Some(&tree) {
                    let events = counted(tree.size, "event");
                    let nodes = counted(watch.nodes.len(), "node");
                    print(&format!("{}: {events}, consistent on {nodes}\n", tree.origin))?;
                }
                let Some(every) = watch.options.every else { return Ok(()) };

                retry_s = 1;
                failing_since = None;
                reported = Some(tree);
                sleep(Duration::from_secs(every)).await;
            }
            Err(alarms) => {
                let since = *failing_since.get_or_insert_with(Instant::now);
                report_alarms(&watch.options, &alarms, since)?;

                sleep(Duration::from_secs(retry_s)).await;
                retry_s = (retry_s * 2).min(MONITOR_RETRY_MAX_S);
            }
        }
    }
}

/// Prints `alarms` if they are all transient, and fails otherwise. A lagging node is a
/// transient problem. With `--every`, so is an unreachable node, until `--patience` runs out.
fn report_alarms(options: &Options, alarms: &[Alarm], since: Instant) -> Result<(), Failure> {
    let lines: Vec<_> = alarms.iter().map(|alarm| untrusted::line(&alarm.to_string())).collect();

    let may_wait = options.every.is_some() && since.elapsed().as_secs() < options.patience;
    let worst = alarms.iter().filter_map(Alarm::exit).min_by_key(|exit| *exit as u8);
    if let Some(exit) = worst
        && (exit == Exit::Negative || !may_wait)
    {
        return Err(Failure::new(exit, lines.join("\n")));
    }

    if !options.quiet {
        // A closed stderr must not stop the monitor.
        let _ = writeln!(io::stderr(), "{}", lines.join("\n"));
    }
    Ok(())
}
