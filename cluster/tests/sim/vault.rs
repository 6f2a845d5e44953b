//! The simulated state machine: keys that are issued, derived from others and revoked, and chains
//! of records. Each record contains the checksum of its predecessor.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use authrai_cluster::{Applied, LogPosition, Machine, Record, RetainedRange, Undecodable};
use parking_lot::Mutex;

/// The number of chains over which ordinary commands spread their records.
const CHAINS: u64 = 100;
/// The first of the chains that are deleted, one after the other.
const DOOMED: u16 = 50_000;
/// The maximum number of keys from a root to a leaf.
pub const DEPTH_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    Issue {
        key: u64,
    },
    Derive {
        key: u64,
        parent: u64,
    },
    Revoke {
        key: u64,
    },
    Fill {
        records: u16,
    },
    /// Writes one record to each of the first chains.
    Spread {
        chains: u16,
    },
    /// Prunes all but the newest records of every chain, and deletes one chain.
    Prune {
        keep: u16,
    },
}

/// The replicated state, which is also the published view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// Maps each key to whether it is revoked.
    pub keys: BTreeMap<u64, bool>,
    /// Maps each derived key to its parent.
    pub parents: BTreeMap<u64, u64>,
    /// Maps each chain to its last position and the checksum of the record there.
    pub heads: BTreeMap<u16, (u64, u32)>,
    /// Maps each chain to the number of its pruned records.
    pub pruned: BTreeMap<u16, u64>,
    /// The number of deleted chains.
    pub deleted: u16,
    pub last_at_ms: u64,
}

pub type View = Arc<Mutex<(u64, Arc<State>)>>;

#[derive(Debug, Clone, Default)]
pub struct Vault {
    state: State,
    pub view: View,
}

/// Returns a key and its ancestors, nearest first.
pub fn lineage(parents: &BTreeMap<u64, u64>, key: u64) -> impl Iterator<Item = u64> {
    std::iter::successors(Some(key), |key| parents.get(key).copied())
}

impl State {
    /// Returns whether a key is issued and not revoked, ignoring its ancestors.
    pub fn is_unrevoked(&self, key: u64) -> bool {
        self.keys.get(&key) == Some(&false)
    }

    /// Returns whether a key and all its ancestors are issued and not revoked.
    pub fn is_valid(&self, key: u64) -> bool {
        lineage(&self.parents, key).all(|key| self.is_unrevoked(key))
    }

    /// Adds a child of a valid key. Returns whether it did.
    fn derive(&mut self, key: u64, parent: u64) -> bool {
        let is_allowed =
            self.is_valid(parent) && lineage(&self.parents, parent).count() < DEPTH_MAX;
        if is_allowed {
            // A command that is applied twice must not revive its key.
            self.keys.entry(key).or_insert(false);
            self.parents.insert(key, parent);
        }
        is_allowed
    }

    pub fn retained_ranges(&self) -> Vec<RetainedRange> {
        let first = |chain| self.pruned.get(chain).unwrap_or(&0) + 1;
        let heads = self.heads.iter();
        heads.map(|(chain, (head, _))| (chain.to_be_bytes().into(), first(chain)..=*head)).collect()
    }

    pub fn bytes(&self) -> Vec<u8> {
        let mut out = self.last_at_ms.to_le_bytes().to_vec();
        out.extend(self.deleted.to_le_bytes());
        out.extend((self.heads.len() as u16).to_le_bytes());
        for (chain, (head, sum)) in &self.heads {
            out.extend(chain.to_le_bytes());
            out.extend(head.to_le_bytes());
            out.extend(sum.to_le_bytes());
            out.extend(self.pruned.get(chain).unwrap_or(&0).to_le_bytes());
        }
        for (key, revoked) in &self.keys {
            out.extend(key.to_le_bytes());
            out.push(u8::from(*revoked));
            // No key has the number 0.
            out.extend(self.parents.get(key).unwrap_or(&0).to_le_bytes());
        }
        out
    }

    fn read(from: &mut dyn io::Read) -> Result<State, Undecodable> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).map_err(|e| Undecodable(e.to_string()))?;
        State::from_bytes(&bytes).ok_or_else(|| Undecodable("not a state".into()))
    }

    fn from_bytes(bytes: &[u8]) -> Option<State> {
        let (at, rest) = bytes.split_first_chunk::<8>()?;
        let mut state = State { last_at_ms: u64::from_le_bytes(*at), ..State::default() };
        let (deleted, rest) = rest.split_first_chunk()?;
        state.deleted = u16::from_le_bytes(*deleted);
        let (count, mut rest) = rest.split_first_chunk()?;
        for _ in 0..u16::from_le_bytes(*count) {
            let (head, after) = rest.split_first_chunk::<22>()?;
            let chain = u16::from_le_bytes(*head.first_chunk()?);
            let position = u64::from_le_bytes(*head[2..].first_chunk()?);
            let sum = u32::from_le_bytes(*head[10..].first_chunk()?);
            state.heads.insert(chain, (position, sum));
            state.pruned.insert(chain, u64::from_le_bytes(*head.last_chunk()?));
            rest = after;
        }
        while let Some((record, after)) = rest.split_first_chunk::<17>() {
            let [key, parent] = [record.first_chunk()?, record.last_chunk()?];
            let [key, parent] = [*key, *parent].map(u64::from_le_bytes);
            state.keys.insert(key, record[8] == 1);
            state.parents.extend((parent != 0).then_some((key, parent)));
            rest = after;
        }
        rest.is_empty().then_some(state)
    }

    /// Maps numbers to chains of skewed sizes: half of them go to chain 0.
    fn chain_of(&self, number: u64) -> u16 {
        match number % 16 {
            0..8 => 0,
            8 => DOOMED + self.deleted,
            _ => (number / 16 % (1 + number % CHAINS)) as u16,
        }
    }

    fn record(&mut self, chain: u16, content: &[u8]) -> Record {
        let (head, sum) = self.heads.entry(chain).or_default();
        let bytes = [sum.to_le_bytes().as_slice(), content].concat();
        *head += 1;
        *sum = crc32fast::hash(&bytes);
        Record {
            chain: chain.to_be_bytes().into(),
            seq: *head,
            tags: vec![vec![content[0]]],
            bytes,
        }
    }
}

impl Machine for Vault {
    type Command = Command;
    type Reply = bool;
    type Frozen = State;

    fn encode_command(command: &Command) -> Vec<u8> {
        let (kind, number) = match command {
            Command::Issue { key } => (1, *key),
            Command::Revoke { key } => (2, *key),
            Command::Fill { records } => (3, u64::from(*records)),
            Command::Prune { keep } => (5, u64::from(*keep)),
            Command::Spread { chains } => (6, u64::from(*chains)),
            Command::Derive { key, parent } => (4, *parent << 32 | *key),
        };
        [&[kind], number.to_le_bytes().as_slice()].concat()
    }

    fn decode_command(bytes: &[u8]) -> Result<Command, Undecodable> {
        let wrong = || Undecodable("not a command".into());
        let (kind, number) = bytes.split_first().ok_or_else(wrong)?;
        let number = u64::from_le_bytes(number.try_into().map_err(|_| wrong())?);
        match kind {
            1 => Ok(Command::Issue { key: number }),
            2 => Ok(Command::Revoke { key: number }),
            3 => Ok(Command::Fill { records: number as u16 }),
            4 => Ok(Command::Derive { key: number & u64::from(u32::MAX), parent: number >> 32 }),
            5 => Ok(Command::Prune { keep: number as u16 }),
            6 => Ok(Command::Spread { chains: number as u16 }),
            _ => Err(wrong()),
        }
    }

    fn encode_reply(reply: &bool) -> Vec<u8> {
        vec![u8::from(*reply)]
    }

    fn decode_reply(bytes: &[u8]) -> Result<bool, Undecodable> {
        Ok(bytes == [1])
    }

    fn apply(&mut self, log_position: LogPosition, command: Command) -> Applied<bool> {
        self.state.last_at_ms = self.state.last_at_ms.max(log_position.at_ms);
        let content = Vault::encode_command(&command);
        let state = &mut self.state;
        let (reply, chains) = match command {
            Command::Issue { key } => {
                (state.keys.insert(key, false).is_none(), vec![state.chain_of(key)])
            }
            Command::Derive { key, parent } => {
                (state.derive(key, parent), vec![state.chain_of(key)])
            }
            Command::Revoke { key } => {
                (state.keys.insert(key, true) == Some(false), vec![state.chain_of(key)])
            }
            Command::Fill { records } => {
                (true, (0..records.into()).map(|number| state.chain_of(number)).collect())
            }
            Command::Spread { chains } => (true, (0..chains).collect()),
            Command::Prune { keep } => {
                state.heads.remove(&(DOOMED + state.deleted));
                state.deleted += 1;
                for (chain, (head, _)) in &state.heads {
                    let pruned = state.pruned.entry(*chain).or_default();
                    *pruned = head.saturating_sub(u64::from(keep) + 1).max(*pruned);
                }
                (true, vec![0])
            }
        };
        let records = chains.into_iter().map(|chain| state.record(chain, &content)).collect();
        Applied { reply, records }
    }

    fn skip(&mut self, _position: LogPosition, sha256: &[u8; 32]) -> Vec<Record> {
        vec![self.state.record(0, sha256)]
    }

    fn publish(&mut self, index: u64) {
        *self.view.lock() = (index, Arc::new(self.state.clone()));
    }

    fn freeze(&self) -> State {
        self.state.clone()
    }

    fn write_snapshot(frozen: &State, out: &mut dyn io::Write) -> io::Result<()> {
        out.write_all(&frozen.bytes())
    }

    fn check_snapshot(frozen: &State, from: &mut dyn io::Read) -> Result<(), Undecodable> {
        let same = State::read(from)?.bytes() == frozen.bytes();
        if same { Ok(()) } else { Err(Undecodable("another state".into())) }
    }

    fn check_received(from: &mut dyn io::Read) -> Result<Vec<RetainedRange>, Undecodable> {
        State::read(from).map(|state| state.retained_ranges())
    }

    fn restore(&mut self, from: &mut dyn io::Read) -> Result<(), Undecodable> {
        self.state = State::read(from)?;
        Ok(())
    }

    fn retained_ranges(&self) -> Vec<RetainedRange> {
        self.state.retained_ranges()
    }

    fn follows(previous: Option<&[u8]>, record: &[u8]) -> bool {
        let sum = previous.map_or(0, crc32fast::hash);
        record.first_chunk::<4>() == Some(&sum.to_le_bytes())
    }

    fn ends_with(&self, chain: &[u8], record: &[u8]) -> bool {
        let head =
            chain.first_chunk().and_then(|key| self.state.heads.get(&u16::from_be_bytes(*key)));
        head.is_some_and(|(_, sum)| *sum == crc32fast::hash(record))
    }
}
