//! Replays the log that each version recorded in `tests/upgrade/vN/log.jsonl.zst`. Every later
//! build must reach the same results, or it would diverge from that version in a mixed cluster.
//!
//! The log branches: each entry names the entry that it follows. That way, a command such as
//! `Restore` does not destroy the state that other commands need. `scripts/fixtures` records it.

mod coverage;
mod rare;
mod recorder;
mod scenarios;

use std::{
    fs,
    path::{Path, PathBuf},
};

use authrai_cluster::{Applied, LogEvent, LogPosition, Machine, Record};
use authrai_core::{Millis, State, Version, testing::world::op};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::machine::{AuthMachine, CommandResult};

const FILE_NAME: &str = "log.jsonl.zst";

/// One line of the file.
#[derive(Serialize, Deserialize)]
struct Entry {
    /// The line number of the previous entry, or 0 for an empty state.
    follows: usize,
    at_ms: Millis,
    input: Input,
    /// What the entry did when it was recorded, for failure messages.
    summary: String,
    /// Whether this is the first snapshot with some kind of record.
    has_new_record: bool,
    digests: Digests,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Input {
    /// An encoded batch, in hex.
    Commands(String),
    /// An index into [`log_events`].
    LogEvent(usize),
    Skip,
}

/// Returns one event of each kind. Recorded logs refer to their indexes, so only append.
fn log_events() -> Vec<LogEvent> {
    let node = 2;
    let by = op(1).to_string();
    vec![
        LogEvent::Admitted { node, fingerprint: [2; 32], directory: 1, voter: true, by },
        LogEvent::Withdrawn { node },
        LogEvent::Joined { node, address: "192.0.2.2:8081".into() },
        LogEvent::Promoted { node },
        LogEvent::Moved { node, address: "192.0.2.3:8081".into() },
        LogEvent::Left { node },
        LogEvent::VersionActivated { version: 1 },
    ]
}

/// Everything that applying an entry produces.
struct Effects {
    state: State,
    replies: Vec<CommandResult>,
    records: Vec<Record>,
}

impl Effects {
    /// Applies `input` to a copy of `before`.
    fn of(before: &State, at_ms: Millis, input: &Input) -> Result<Self, String> {
        let mut machine = AuthMachine { state: before.clone(), ..AuthMachine::default() };
        let position = LogPosition { index: 1, at_ms };

        let applied = match input {
            Input::Commands(text) => {
                let bytes = hex::decode(text).expect("hex");
                let batch = AuthMachine::decode_command(&bytes)
                    .map_err(|error| format!("the command cannot be decoded: {}", error.0))?;
                if AuthMachine::encode_command(&batch) != bytes {
                    return Err("the command is now encoded differently".into());
                }
                machine.apply(position, batch)
            }
            Input::LogEvent(index) => {
                let records = machine.record_event(position, &log_events()[*index]);
                Applied { reply: Vec::new(), records }
            }
            Input::Skip => Applied { reply: Vec::new(), records: machine.skip(position, &[3; 32]) },
        };
        Ok(Self { state: machine.freeze(), replies: applied.reply, records: applied.records })
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        AuthMachine::write_snapshot(&self.state, &mut bytes).expect("writing to memory succeeds");
        bytes
    }

    /// Returns the counters that quotas and capacity checks read. Most are not in the snapshot.
    fn accounting(&self) -> Vec<u64> {
        let state = &self.state;
        let mut counters = vec![state.memory_used()];
        for org in state.organizations.values() {
            let usage = state.usage_of(org.id, state.clock);
            counters.extend([
                usage.agents,
                usage.tokens_this_month,
                usage.webhooks,
                usage.state_bytes,
                usage.event_bytes_today,
            ]);
        }
        counters
    }

    fn digests(&self) -> Digests {
        let records = self.records.iter();
        Digests {
            reply: digest([AuthMachine::encode_reply(&self.replies)]),
            audit_records: digest(
                records.clone().flat_map(|record| [&record.chain, &record.bytes]),
            ),
            audit_tags: digest(records.map(|record| digest(&record.tags))),
            snapshot: digest([self.snapshot()]),
            accounting: digest(self.accounting().into_iter().map(u64::to_be_bytes)),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Digests {
    reply: String,
    audit_records: String,
    audit_tags: String,
    snapshot: String,
    accounting: String,
}

impl Digests {
    fn differences(&self, other: &Self) -> Vec<&'static str> {
        let parts = [
            ("reply", self.reply != other.reply),
            ("audit records", self.audit_records != other.audit_records),
            ("audit tags", self.audit_tags != other.audit_tags),
            ("snapshot", self.snapshot != other.snapshot),
            ("quota and memory accounting", self.accounting != other.accounting),
        ];
        parts.into_iter().filter_map(|(name, differs)| differs.then_some(name)).collect()
    }
}

/// Returns a truncated SHA-256, which is enough to detect accidental changes.
fn digest(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.as_ref().len() as u64).to_be_bytes());
        hasher.update(part);
    }
    hex::encode(&hasher.finalize()[..6])
}

fn empty_machine(version: u32) -> AuthMachine {
    let mut machine = AuthMachine::default();
    machine.activate_version(version);
    machine
}

fn replay_entry(version: u32, before: &State, entry: &Entry) -> Result<State, String> {
    let effects = Effects::of(before, entry.at_ms, &entry.input)?;

    let differences = effects.digests().differences(&entry.digests);
    if !differences.is_empty() {
        let events: Vec<_> = effects.records.iter().map(coverage::event_text).collect();
        return Err(format!(
            "these differ: {}\nThis build's reply: {:.2000}\nThis build's events: {:.2000}",
            differences.join(", "),
            format!("{:?}", effects.replies).as_str(),
            events.join("\n"),
        ));
    }

    if entry.has_new_record {
        let mut restored = empty_machine(version);
        restored
            .restore(&mut effects.snapshot().as_slice())
            .map_err(|error| format!("the snapshot cannot be restored: {}", error.0))?;
        if *restored.state() != effects.state {
            return Err("restoring the snapshot gives a different state".into());
        }
    }
    Ok(effects.state)
}

/// Replays `log`, and describes the first entry whose result differs.
fn replay(version: u32, log: &[Entry]) -> Result<(), String> {
    let mut states = vec![empty_machine(version).freeze()];
    for entry in log {
        let line = states.len();
        let state = replay_entry(version, &states[entry.follows], entry)
            .map_err(|problem| format!("line {line} ({}): {problem}", entry.summary))?;
        states.push(state);
    }
    Ok(())
}

fn directory(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/upgrade/v{version}"))
}

fn read(version: u32) -> Vec<Entry> {
    let file = fs::read(directory(version).join(FILE_NAME)).expect("a log; run scripts/fixtures");
    let lines = zstd::decode_all(file.as_slice()).expect("a zstd file");
    let entries = serde_json::Deserializer::from_slice(&lines).into_iter();
    entries.map(|entry| entry.expect("an entry")).collect()
}

fn write(version: u32, log: &[Entry]) {
    let mut lines = Vec::new();
    for entry in log {
        serde_json::to_writer(&mut lines, entry).expect("JSON");
        lines.push(b'\n');
    }

    let file = zstd::encode_all(lines.as_slice(), 12).expect("compressed");
    fs::write(directory(version).join(FILE_NAME), file).expect("written");
}

#[test]
fn the_log_of_every_version_replays_to_the_recorded_results() {
    let newest = Version::NEWEST.0;
    if std::env::var_os("AUTHRAI_WRITE_FIXTURES").is_some() {
        write(newest, &scenarios::record(newest));
    }

    // A version that is still being developed may have no fixtures yet.
    for version in (1..=newest).filter(|version| *version < newest || directory(newest).exists()) {
        if let Err(problem) = replay(version, &read(version)) {
            panic!(
                "This build would diverge from version {version} in a mixed cluster.\n\n\
                 tests/upgrade/v{version}/{FILE_NAME}, {problem}\n\n\
                 Make the change take effect only from version {}: see docs/adding-a-field.md.\n\
                 If version {version} has not been released, run scripts/fixtures instead.",
                version + 1,
            );
        }
    }
}

#[test]
fn a_divergence_names_the_first_command_and_what_differs() {
    let mut log = read(1);
    let index = log.iter().position(|entry| entry.summary.starts_with("CreateAgent"));
    let index = index.expect("an agent");
    log[index].at_ms += 1;

    let problem = replay(1, &log).expect_err("a different creation time");
    assert!(problem.starts_with(&format!("line {} (CreateAgent", index + 1)), "{problem}");
    assert!(problem.contains("these differ: reply, audit records, snapshot\n"), "{problem}");
}
