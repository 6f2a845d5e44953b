//! A toy state machine for this crate's tests: one counter per chain.
//!
//! Each command increments its chain's counter, stores its id and writes one record.

// Each test binary uses a different part of this module.
#![allow(dead_code)]

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use authrai_cluster::{
    Applied, LogPosition, Machine, Record, RetainedRange, Undecodable, Unproposable,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The chain that records skipped commands.
pub const SKIPS: u8 = 200;
/// Snapshots of a state with this id can be written, but no node can read them back.
pub const UNREADABLE_ID: u64 = u64::MAX;

/// Snapshots of a state with this id can be read back by their writer, but not by other nodes.
pub const UNRECEIVABLE_ID: u64 = u64::MAX - 1;

/// The machine's commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    Add {
        chain: u8,
        id: u64,
        padding: usize,
    },
    /// Adds to chain 0 as soon as the gate is unlocked.
    Gated {
        id: u64,
    },
    /// Adds to chain 7. Needs version 2.
    AtTwo {
        id: u64,
    },
    /// Writes many records, each with the id that [`filled`] returns.
    Fill {
        chain: u8,
        records: u64,
    },
    /// Prunes all but the chain's newest `keep` records, keeping at least one. Writes no record.
    Prune {
        chain: u8,
        keep: u64,
    },
    /// Makes the machine panic.
    Panic,
    /// Writes a record that exceeds the journal's size limit.
    Oversized,
    /// Encodes to bytes that do not decode, although [`Machine::check_command`] accepts them.
    Garbage,
    /// Encodes to bytes that do not decode and that [`Machine::check_command`] rejects.
    Unreadable,
}

/// The chain whose commands count as batches of 100 items.
pub const BATCHES: u8 = 249;

pub fn add(chain: u8, id: u64) -> Command {
    Command::Add { chain, id, padding: 0 }
}

/// Returns the id in the record at `seq` that [`Command::Fill`] writes.
pub fn filled(seq: u64) -> u64 {
    (1 << 62) + seq
}

/// The replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub heads: BTreeMap<u8, u64>,
    /// The first position of each pruned chain.
    pub firsts: BTreeMap<u8, u64>,
    pub ids: BTreeSet<u64>,
    pub last_at_ms: u64,
}

/// The machine. Every record contains `salt`, so machines with different salts have diverged.
#[derive(Debug, Clone, Default)]
pub struct Counter {
    pub state: State,
    pub salt: u8,
    /// The command whose record gets a different salt on this machine.
    pub diverges_at: Option<u64>,
    /// The number of versions that this build supports beyond the first.
    pub extra_versions: u32,
    /// The active version; 0 before the first activation.
    pub version: u32,
    pub published: Arc<AtomicU64>,
    /// The newest timestamp of an applied command.
    pub latest_ms: Arc<AtomicU64>,
    pub view: Arc<Mutex<State>>,
    pub gate: Arc<Mutex<()>>,
}

/// A copy of the state. Its snapshot is written as soon as the gate is unlocked.
#[derive(Debug)]
pub struct Frozen {
    state: State,
    gate: Arc<Mutex<()>>,
}

/// Returns the bytes of the record that command `id` writes.
pub fn record_bytes(id: u64, salt: u8, padding: usize) -> Vec<u8> {
    let mut bytes = id.to_le_bytes().to_vec();
    bytes.push(salt);
    bytes.resize(9 + padding, 7);
    bytes
}

/// Returns the tags of the record that command `id` writes.
pub fn tags(id: u64) -> Vec<Vec<u8>> {
    let parity = if id.is_multiple_of(2) { b"even" } else { b"odd\0" };
    vec![parity.to_vec(), format!("mod{}", id % 500).into_bytes()]
}

impl Machine for Counter {
    type Command = Command;
    type Reply = u64;
    type Frozen = Frozen;

    fn encode_command(command: &Command) -> Vec<u8> {
        match command {
            Command::Add { chain, id, padding } => {
                let mut bytes = vec![1, *chain];
                bytes.extend(id.to_le_bytes());
                bytes.resize(10 + padding, 7);
                bytes
            }
            Command::Gated { id } => [&[3], id.to_le_bytes().as_slice()].concat(),
            Command::AtTwo { id } => [&[4], id.to_le_bytes().as_slice()].concat(),
            Command::Prune { chain, keep } => {
                [&[6, *chain], keep.to_le_bytes().as_slice()].concat()
            }
            Command::Fill { chain, records } => {
                [&[7, *chain], records.to_le_bytes().as_slice()].concat()
            }
            Command::Panic => vec![2],
            Command::Oversized => vec![5],
            Command::Garbage => vec![99],
            Command::Unreadable => vec![98],
        }
    }

    /// Sends half of the commands down each path.
    fn is_quick(command: &Command) -> bool {
        matches!(command, Command::Add { id, .. } if id.is_multiple_of(2))
    }

    fn decode_command(bytes: &[u8]) -> Result<Command, Undecodable> {
        match bytes {
            [1, chain, rest @ ..] => {
                let (id, padding) =
                    rest.split_first_chunk::<8>().ok_or_else(|| Undecodable("short".into()))?;
                let (id, padding) = (u64::from_le_bytes(*id), padding.len());
                Ok(Command::Add { chain: *chain, id, padding })
            }
            [kind @ (6 | 7), chain, count @ ..] => {
                let count = count.try_into().map_err(|_| Undecodable("short".into()))?;
                let (chain, count) = (*chain, u64::from_le_bytes(count));
                Ok(match kind {
                    6 => Command::Prune { chain, keep: count },
                    _ => Command::Fill { chain, records: count },
                })
            }
            [2] => Ok(Command::Panic),
            [5] => Ok(Command::Oversized),
            [kind @ (3 | 4), id @ ..] => {
                let id = id.try_into().map_err(|_| Undecodable("short".into()))?;
                let id = u64::from_le_bytes(id);
                Ok(if *kind == 3 { Command::Gated { id } } else { Command::AtTwo { id } })
            }
            _ => Err(Undecodable("an unknown command".into())),
        }
    }

    fn check_command(bytes: &[u8]) -> Result<Option<Command>, Unproposable> {
        match Counter::decode_command(bytes) {
            Err(_) if bytes == [99] => Ok(None),
            Err(Undecodable(why)) => Err(Unproposable::Unreadable(why)),
            Ok(command) => Ok(Some(command)),
        }
    }

    fn items(command: &Command) -> u64 {
        if matches!(command, Command::Add { chain: BATCHES, .. }) { 100 } else { 1 }
    }

    fn encode_reply(reply: &u64) -> Vec<u8> {
        reply.to_le_bytes().to_vec()
    }

    fn decode_reply(bytes: &[u8]) -> Result<u64, Undecodable> {
        let bytes = bytes.try_into().map_err(|_| Undecodable("a reply of another size".into()))?;
        Ok(u64::from_le_bytes(bytes))
    }

    fn apply(&mut self, position: LogPosition, command: Command) -> Applied<u64> {
        let (chain, id, padding) = match command {
            Command::Add { chain, id, padding } => (chain, id, padding),
            Command::Fill { chain, records } => {
                let head = self.state.heads.entry(chain).or_default();
                let seqs = *head + 1..=*head + records;
                *head += records;
                let record = |seq| {
                    let (tags, bytes) =
                        (tags(filled(seq)), record_bytes(filled(seq), self.salt, 0));
                    Record { chain: vec![chain], seq, tags, bytes }
                };
                return Applied { reply: *head, records: seqs.map(record).collect() };
            }
            Command::Prune { chain, keep } => {
                let head = self.state.heads.get(&chain).copied().unwrap_or(0);
                let first = self.state.firsts.entry(chain).or_insert(1);
                *first = (head + 1).saturating_sub(keep.max(1)).max(*first);
                return Applied { reply: *first, records: Vec::new() };
            }
            Command::Oversized => (0, 5, authrai_cluster::limits::RECORD_MAX_BYTES),
            Command::Gated { id } => {
                drop(self.gate.lock());
                (0, id, 0)
            }
            Command::AtTwo { id } => {
                assert!(self.version >= 2, "applied a command of a version that is not active");
                (7, id, 0)
            }
            Command::Panic | Command::Garbage | Command::Unreadable => panic!("test panic"),
        };
        self.state.last_at_ms = self.state.last_at_ms.max(position.at_ms);
        self.latest_ms.fetch_max(position.at_ms, Ordering::SeqCst);
        self.state.ids.insert(id);
        let head = self.state.heads.entry(chain).or_default();
        *head += 1;
        let record = Record {
            chain: vec![chain],
            seq: *head,
            tags: tags(id),
            bytes: record_bytes(id, self.salt + u8::from(self.diverges_at == Some(id)), padding),
        };
        Applied { reply: *head, records: vec![record] }
    }

    fn name(command: &Command) -> String {
        let text = format!("{command:?}");
        text.split([' ', '(']).next().unwrap_or_default().into()
    }

    fn skip(&mut self, position: LogPosition, sha256: &[u8; 32]) -> Vec<Record> {
        let head = self.state.heads.entry(SKIPS).or_default();
        *head += 1;
        let bytes =
            [[0; 8].as_slice(), &[self.salt], &position.index.to_le_bytes(), sha256].concat();
        vec![Record { chain: vec![SKIPS], seq: *head, tags: Vec::new(), bytes }]
    }

    fn newest_version(&self) -> u32 {
        1 + self.extra_versions
    }

    fn version_of(bytes: &[u8]) -> u32 {
        if bytes.starts_with(&[4]) { 2 } else { 1 }
    }

    fn activate_version(&mut self, version: u32) {
        self.version = version;
    }

    fn publish(&mut self, index: u64) {
        // Copying the state for every batch would dominate the timings that the tests measure.
        self.published.store(index, Ordering::SeqCst);
    }

    fn freeze(&self) -> Frozen {
        Frozen { state: self.state.clone(), gate: self.gate.clone() }
    }

    fn write_snapshot(frozen: &Frozen, out: &mut dyn io::Write) -> io::Result<()> {
        let Frozen { state, gate } = frozen;
        let _open = gate.lock();
        let bytes = bincode::serde::encode_to_vec(state, bincode::config::legacy());
        out.write_all(&bytes.expect("a plain state"))
    }

    fn check_snapshot(frozen: &Frozen, from: &mut dyn io::Read) -> Result<(), Undecodable> {
        let mut scratch = Counter::default();
        scratch.restore(from)?;
        let same = scratch.state == frozen.state;
        if same { Ok(()) } else { Err(Undecodable("another state".into())) }
    }

    fn check_received(from: &mut dyn io::Read) -> Result<Vec<RetainedRange>, Undecodable> {
        let mut scratch = Counter::default();
        scratch.restore(from)?;
        if scratch.state.ids.contains(&UNRECEIVABLE_ID) {
            return Err(Undecodable("an id that cannot be restored here".into()));
        }
        Ok(scratch.retained_ranges())
    }

    fn restore(&mut self, from: &mut dyn io::Read) -> Result<(), Undecodable> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).map_err(|error| Undecodable(error.to_string()))?;
        let decoded = bincode::serde::decode_from_slice(&bytes, bincode::config::legacy());
        let (state, _): (State, _) = decoded.map_err(|error| Undecodable(error.to_string()))?;
        if state.ids.contains(&UNREADABLE_ID) {
            return Err(Undecodable("an id that cannot be read back".into()));
        }
        *self.view.lock() = state.clone();
        self.state = state;
        Ok(())
    }

    fn retained_ranges(&self) -> Vec<RetainedRange> {
        let first = |chain| self.state.firsts.get(chain).copied().unwrap_or(1);
        self.state.heads.iter().map(|(chain, head)| (vec![*chain], first(chain)..=*head)).collect()
    }

    /// All records of one machine have the same salt.
    fn follows(previous: Option<&[u8]>, record: &[u8]) -> bool {
        previous.is_none_or(|previous| previous.get(8) == record.get(8))
    }

    fn begins_with(&self, chain: &[u8], record: &[u8]) -> bool {
        self.ends_with(chain, record)
    }

    fn ends_with(&self, _chain: &[u8], record: &[u8]) -> bool {
        record.get(8) == Some(&self.salt)
    }
}
