//! A simulated node's disk: rows and files in memory. After a crash, all synced data survives, and
//! the seed decides what happens to the rest.
//!
//! A prefix of the unsynced row batches survives. Each unsynced file write survives, is lost or is
//! torn. A prefix of the directory changes survives too, or all of them if the directory was
//! synced. Any operation may fail with EIO or ENOSPC, or be the last before the node dies.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::dice::SimRng;
use super::executor::current;
use crate::base::codec;
use crate::store::checked::checksum;
use crate::store::log::tree::HEAD;
use crate::store::{keys, stored};

/// The parent directory of all simulated disks.
pub const ROOT: &str = "/simulated";
const EIO: i32 = 5;
const ENOSPC: i32 = 28;

type Row = (Vec<u8>, Vec<u8>);
type Trees = BTreeMap<String, BTreeMap<Vec<u8>, Vec<u8>>>;

/// A handle to a disk. Clones share the disk.
#[derive(Clone)]
pub struct Disk(Arc<Mutex<State>>);

/// A disk's active faults.
#[derive(Debug, Clone, Copy, Default)]
pub struct Faults {
    /// The number of operations that succeed before one fails.
    pub fails_in: Option<u32>,
    /// The number of operations that succeed before the node dies during one.
    pub dies_in: Option<u32>,
    /// Writes fail with ENOSPC.
    pub full: bool,
    /// Syncs succeed but do nothing.
    pub no_sync: bool,
}

#[derive(Default)]
pub(super) struct State {
    node: u64,
    pub faults: Faults,
    dead: bool,
    trees: Trees,
    durable: Trees,
    unsynced: Vec<(String, Change)>,
    pub names: BTreeMap<PathBuf, u64>,
    durable_names: BTreeMap<PathBuf, u64>,
    unsynced_names: Vec<DirChange>,
    pub inodes: BTreeMap<u64, Inode>,
    next_inode: u64,
    /// The number of operations, for the statistics.
    pub operations: u64,
    pub torn: u64,
    pub lost: u64,
    /// The most recently corrupted file, and its original contents.
    before_damage: Option<(PathBuf, Vec<u8>)>,
}

/// The contents of a file.
#[derive(Default)]
pub(super) struct Inode {
    pub data: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<(usize, Vec<u8>)>,
}

enum DirChange {
    Link(PathBuf, u64),
    Unlink(PathBuf),
    Rename(PathBuf, PathBuf),
}

impl DirChange {
    fn path(&self) -> &Path {
        match self {
            DirChange::Link(path, _) | DirChange::Unlink(path) | DirChange::Rename(path, _) => path,
        }
    }

    fn apply(&self, names: &mut BTreeMap<PathBuf, u64>) {
        match self {
            DirChange::Link(path, inode) => {
                names.insert(path.clone(), *inode);
            }
            DirChange::Unlink(path) => {
                names.remove(path);
            }
            DirChange::Rename(from, to) => {
                if let Some(inode) = names.remove(from) {
                    names.insert(to.clone(), inode);
                }
            }
        }
    }
}

fn put(data: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    if data.len() < offset + bytes.len() {
        data.resize(offset + bytes.len(), 0);
    }
    data[offset..offset + bytes.len()].copy_from_slice(bytes);
}

/// A key with its new value, or `None` to remove it.
type Change = (Vec<u8>, Option<Vec<u8>>);

fn change(trees: &mut Trees, tree: &str, (key, value): &Change) {
    let rows = trees.entry(tree.to_owned()).or_default();
    match value {
        Some(value) => rows.insert(key.clone(), value.clone()),
        None => rows.remove(key),
    };
}

/// Returns whether this write lowers the index in the `mark` file.
fn lowers_mark(before: &[u8], offset: usize, bytes: &[u8]) -> bool {
    let next = |mark: &[u8]| {
        mark.get(1..9).and_then(|next| Some(u64::from_le_bytes(*next.first_chunk()?)))
    };
    offset == 0 && next(bytes) < next(before)
}

/// Returns the head keys of the rows that startup reads: those after the last purged entry.
fn live_rows(log: &BTreeMap<Vec<u8>, Vec<u8>>) -> Vec<Vec<u8>> {
    let purged: Option<stored::StoredLogId> =
        log.get(keys::PURGED).and_then(|id| codec::decode(id).expect("a log id"));
    let is_live = |(first, part)| part == HEAD && purged.is_none_or(|id| first > id.index);
    log.keys().filter(|key| keys::parse_log_part(key).is_some_and(is_live)).cloned().collect()
}

pub fn data_dir(node: u64) -> PathBuf {
    Path::new(ROOT).join(node.to_string())
}

/// An operation's effect on free space.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Read,
    /// Needs space.
    Write,
    /// Needs no space.
    Change,
}

impl State {
    /// Counts and traces an operation, and returns any injected error.
    pub fn act(&mut self, kind: Kind, what: std::fmt::Arguments<'_>) -> io::Result<()> {
        self.operations += 1;
        let Some(simulation) = current() else { return Ok(()) };
        if self.dead {
            return Err(io::Error::from_raw_os_error(EIO));
        }
        let due = |left: &mut Option<u32>| match left {
            Some(0) => {
                *left = None;
                true
            }
            Some(n) => {
                *n -= 1;
                false
            }
            None => false,
        };
        let error = if due(&mut self.faults.dies_in) {
            self.dead = true;
            simulation.schedule_kill(self.node);
            Some(EIO)
        } else if due(&mut self.faults.fails_in) {
            Some(EIO)
        } else if self.faults.full && kind == Kind::Write {
            Some(ENOSPC)
        } else {
            None
        };
        if kind != Kind::Read || error.is_some() {
            let how = error.map_or(String::new(), |error| format!(": error {error}"));
            simulation.note(format_args!("disk {} {what}{how}", self.node));
        }
        error.map_or(Ok(()), |error| Err(io::Error::from_raw_os_error(error)))
    }

    pub fn create(&mut self, path: &Path) -> u64 {
        let inode = self.next_inode;
        self.next_inode += 1;
        self.inodes.insert(inode, Inode::default());
        self.name(DirChange::Link(path.to_owned(), inode));
        inode
    }

    pub fn unlink(&mut self, path: &Path) {
        self.name(DirChange::Unlink(path.to_owned()));
    }

    pub fn rename(&mut self, from: &Path, to: &Path) {
        self.name(DirChange::Rename(from.to_owned(), to.to_owned()));
    }

    fn name(&mut self, naming: DirChange) {
        naming.apply(&mut self.names);
        self.unsynced_names.push(naming);
    }

    pub fn write(&mut self, inode: u64, offset: usize, bytes: &[u8]) {
        let is_mark =
            self.names.iter().any(|(path, named)| *named == inode && path.ends_with("mark"));
        if let Some(inode) = self.inodes.get_mut(&inode) {
            if is_mark
                && lowers_mark(&inode.data, offset, bytes)
                && let Some(simulation) = current()
            {
                simulation.world.count("logs cut back");
            }
            put(&mut inode.data, offset, bytes);
            inode.unsynced.push((offset, bytes.to_vec()));
        }
    }

    pub fn sync_file(&mut self, inode: u64) {
        if let Some(inode) = self.inodes.get_mut(&inode).filter(|_| !self.faults.no_sync) {
            inode.durable.clone_from(&inode.data);
            inode.unsynced.clear();
        }
    }

    pub fn sync_names(&mut self, dir: &Path) {
        if self.faults.no_sync {
            return;
        }
        let names = std::mem::take(&mut self.unsynced_names);
        let (here, elsewhere) =
            names.into_iter().partition(|naming| naming.path().parent() == Some(dir));
        for naming in &here {
            let naming: &DirChange = naming;
            naming.apply(&mut self.durable_names);
        }
        self.unsynced_names = elsewhere;
    }

    pub fn sync_store(&mut self) {
        if self.faults.no_sync {
            return;
        }
        for (tree, write) in std::mem::take(&mut self.unsynced) {
            change(&mut self.durable, &tree, &write);
        }
    }

    /// Drops all unsynced batches, as after a failed sync: they can be read, but a crash loses
    /// them.
    pub fn lose_unsynced(&mut self) {
        self.unsynced.clear();
    }

    pub fn store_bytes(&self) -> u64 {
        let rows = self.trees.values().flatten();
        rows.map(|(key, value)| (key.len() + value.len()) as u64).sum()
    }
}

impl Disk {
    pub fn new(node: u64) -> Disk {
        Disk(Arc::new(Mutex::new(State { node, next_inode: 1, ..State::default() })))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub fn set(&self, change: impl FnOnce(&mut Faults)) {
        change(&mut self.state().faults);
    }

    /// Returns the first or the last row of `tree` within the bounds.
    pub fn row(
        &self,
        tree: &str,
        low: Bound<Vec<u8>>,
        high: Bound<Vec<u8>>,
        last: bool,
    ) -> io::Result<Option<Row>> {
        let mut state = self.state();
        state.act(Kind::Read, format_args!("read {tree}"))?;
        let Some(rows) = state.trees.get(tree) else { return Ok(None) };
        // sled accepts empty ranges; `BTreeMap::range` panics.
        let (Bound::Included(from) | Bound::Excluded(from)) = &low else { return Ok(None) };
        let (Bound::Included(to) | Bound::Excluded(to)) = &high else { return Ok(None) };
        let exact = from == to && matches!((&low, &high), (Bound::Included(_), Bound::Included(_)));
        if from >= to && !exact {
            return Ok(None);
        }
        let mut range = rows.range((low, high));
        let found = if last { range.next_back() } else { range.next() };
        Ok(found.map(|(key, value)| (key.clone(), value.clone())))
    }

    pub fn apply(&self, tree: &str, write: Change) -> io::Result<()> {
        let (mut state, (key, value)) = (self.state(), &write);
        let hash = checksum(&[key, value.as_deref().unwrap_or_default()]);
        let kind = if value.is_some() { Kind::Write } else { Kind::Change };
        state.act(kind, format_args!("{tree} row {hash:08x}"))?;
        if let Some(simulation) = current().filter(|_| tree == "log" && key == keys::PURGED) {
            simulation.world.count("logs purged");
        }
        change(&mut state.trees, tree, &write);
        state.unsynced.push((tree.to_owned(), write));
        Ok(())
    }

    /// Simulates a power failure or a killed process. `dice` decides which unsynced writes survive.
    pub fn crash(&self, dice: &mut SimRng) {
        let mut state = self.state();
        let state = &mut *state;
        state.dead = false;
        state.faults.dies_in = None;
        state.faults.fails_in = None;
        let kept = dice.below(state.unsynced.len() + 1);
        state.lost += (state.unsynced.len() - kept) as u64;
        for (tree, write) in state.unsynced.drain(..).take(kept) {
            change(&mut state.durable, &tree, &write);
        }
        state.trees.clone_from(&state.durable);
        let kept = dice.below(state.unsynced_names.len() + 1);
        for naming in state.unsynced_names.drain(..).take(kept) {
            naming.apply(&mut state.durable_names);
        }
        state.names.clone_from(&state.durable_names);
        state.inodes.retain(|inode, _| state.durable_names.values().any(|named| named == inode));
        for inode in state.inodes.values_mut() {
            for (offset, bytes) in inode.unsynced.drain(..) {
                match dice.below(3) {
                    0 => put(&mut inode.durable, offset, &bytes),
                    1 => {
                        state.torn += 1;
                        put(&mut inode.durable, offset, &bytes[..dice.below(bytes.len() + 1)]);
                    }
                    _ => state.lost += 1,
                }
            }
            inode.data.clone_from(&inode.durable);
        }
    }

    /// Flips a random bit on the disk of a node that is down. Returns the location.
    pub fn damage(&self, dice: &mut SimRng) -> Option<String> {
        let mut state = self.state();
        let state = &mut *state;
        let flip = |bytes: &mut Vec<u8>, dice: &mut SimRng| {
            let at = dice.below(bytes.len());
            bytes[at] ^= 1 << dice.below(8);
        };
        if dice.chance(300) {
            let files = state.names.iter().filter(|(path, _)| {
                let is_named = ["identity", "manifest"].iter().any(|name| path.ends_with(name));
                is_named || path.extension().is_some_and(|e| e == "snap")
            });
            let files: Vec<(PathBuf, u64)> = files.map(|(p, i)| (p.clone(), *i)).collect();
            let (path, inode) = files.get(dice.below(files.len().max(1)))?;
            let inode = state.inodes.get_mut(inode).filter(|inode| !inode.data.is_empty())?;
            state.before_damage = Some((path.clone(), inode.data.clone()));
            flip(&mut inode.data, dice);
            inode.durable.clone_from(&inode.data);

            // The spare would repair the manifest, possibly to an earlier but equally valid version.
            let spare = state.names.get(&path.with_extension("spare"));
            if let Some(spare) = spare.and_then(|inode| state.inodes.get_mut(inode)) {
                spare.data.clear();
                spare.durable.clear();
            }
            return Some(path.display().to_string());
        }
        let log = state.trees.get_mut("log")?;
        let rows = live_rows(log);
        let key = rows.get(dice.below(rows.len().max(1)))?;
        flip(log.get_mut(key)?, dice);
        state.durable.clone_from(&state.trees);
        state.before_damage = None;
        Some(format!("log row {}", key.escape_ascii()))
    }

    /// Returns whether the most recently corrupted file has its original contents again.
    pub fn is_repaired(&self) -> bool {
        let state = self.state();
        state.before_damage.as_ref().is_some_and(|(path, before)| {
            let inode = state.names.get(path).and_then(|inode| state.inodes.get(inode));
            inode.is_some_and(|inode| inode.data == *before)
        })
    }
}
