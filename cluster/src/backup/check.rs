//! Backup verification. Data is checked as it is read, and the first corruption is reported.
//!
//! The backup's state is restored first, and its journal must then match that state: each chain
//! must start at the first unpruned record, link each record to its predecessor, and end at the
//! head recorded in the state. After a gap (a run of records lost to disk damage), only the links
//! and the head can be checked.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor, Read};
use std::ops::RangeInclusive;

use super::file::{Frame, Reader};
use super::{BackupError, BackupHeader, Contents};
use crate::base::machine::{Checker, Machine};
use crate::store::journal::record::{Slice, StoredRecord};

/// Verifies a whole backup, leaving its state in `machine`.
pub fn check<M: Machine>(from: impl Read, machine: &mut M) -> Result<Contents, BackupError> {
    read_checked::<M, BackupError>(from, machine, |_| Ok(()))
}

/// Verifies only a backup's framing, buffering one frame at a time. Success means that the file
/// arrived intact, not that the state and the journal match.
pub fn check_frames(from: impl Read) -> Result<Contents, BackupError> {
    let mut reader = Reader::new(from)?;
    let origin = read_header(&mut reader)?;

    let mut chains = BTreeSet::new();
    let mut records = 0;
    let mut gaps = Vec::new();

    loop {
        match reader.next()? {
            Frame::Records(slice) => {
                records += slice.records.len() as u64;
                slice.collect_gaps(&mut gaps);
                chains.insert(slice.chain);
            }
            Frame::End(sha256) => {
                let chains = chains.len() as u64;
                return Ok(Contents { origin, chains, records, gaps, sha256, size: reader.size() });
            }
            Frame::Header(_) | Frame::State(_) => {}
        }
    }
}

fn read_header<R: Read>(reader: &mut Reader<R>) -> Result<BackupHeader, BackupError> {
    match reader.next()? {
        Frame::Header(origin) => Ok(origin),
        _ => Err(reader.damaged("the header is missing")),
    }
}

/// Reads a backup and passes each verified slice of records to `take`.
pub(super) fn read_checked<M: Machine, E: From<BackupError>>(
    from: impl Read,
    machine: &mut M,
    mut take: impl FnMut(Slice) -> Result<(), E>,
) -> Result<Contents, E> {
    let mut reader = Reader::new(from)?;
    let origin = read_header(&mut reader)?;
    let newest = machine.newest_version();
    if origin.version > newest {
        let found = origin.version;
        let detail = format!("its cluster ran at version {found}, and the newest here is {newest}");
        return Err(reader.undecodable(detail).into());
    }

    machine.activate_version(origin.version);
    let state = StateFrames { reader: &mut reader, piece: Cursor::default(), after: None };
    let mut frame = state.restore(machine)?;

    let retained_ranges =
        machine.retained_ranges().into_iter().filter(|(_, seqs)| !seqs.is_empty()).collect();
    let mut journal = JournalCheck { machine, retained_ranges, current: None };
    let chains = journal.retained_ranges.len() as u64;
    let mut records = 0;
    let mut gaps = Vec::new();

    loop {
        match frame {
            Frame::Records(slice) => {
                records += slice.records.len() as u64;
                journal.check(&slice).map_err(|why| reader.damaged(why))?;
                slice.collect_gaps(&mut gaps);
                take(slice)?;
            }
            Frame::End(sha256) => {
                journal.finish().map_err(|why| reader.damaged(why))?;
                return Ok(Contents { origin, chains, records, gaps, sha256, size: reader.size() });
            }
            Frame::Header(_) | Frame::State(_) => {
                return Err(reader.damaged("this frame type is not expected here").into());
            }
        }
        frame = reader.next()?;
    }
}

/// Reads the state out of its frames.
struct StateFrames<'a, R: Read> {
    reader: &'a mut Reader<R>,
    piece: Cursor<Vec<u8>>,
    /// The first frame after the state, once read.
    after: Option<Result<Frame, BackupError>>,
}

impl<R: Read> StateFrames<'_, R> {
    /// Restores the state into `machine`, and returns the frame after it.
    fn restore(mut self, machine: &mut impl Machine) -> Result<Frame, BackupError> {
        let restored = machine.restore(&mut self);
        // Try to read one more byte. If the state has ended, this sets `after` to the next frame or
        // to the read error, so the result can be ignored.
        let _ = self.read(&mut [0]);

        // Damage takes precedence over any error from the state machine.
        let (detail, after) = match (restored, self.after.transpose()?) {
            (Ok(()), Some(frame)) => return Ok(frame),
            (Ok(()), None) => ("the state is followed by unknown data".to_owned(), None),
            (Err(error), after) => (format!("the state is invalid: {error}"), after),
        };
        Err(match after {
            Some(Frame::End(_)) => BackupError::Undecodable(detail),
            Some(_) | None => self.reader.undecodable(detail),
        })
    }
}

impl<R: Read> Read for StateFrames<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let taken = self.piece.read(into)?;
        if taken > 0 || into.is_empty() {
            return Ok(taken);
        }

        if self.after.is_none() {
            match self.reader.next() {
                Ok(Frame::State(piece)) => self.piece = Cursor::new(piece),
                other => self.after = Some(other),
            }
        }

        match &self.after {
            None => self.piece.read(into),
            Some(Ok(_)) => Ok(0),
            Some(Err(error)) => Err(io::Error::other(error.clone())),
        }
    }
}

struct JournalCheck<'a, M: Machine> {
    machine: &'a M,
    /// The chains not yet seen, with their retained ranges according to the state.
    retained_ranges: BTreeMap<Vec<u8>, RangeInclusive<u64>>,
    current: Option<ChainCheck>,
}

/// The chain whose records are being read.
struct ChainCheck {
    chain: Vec<u8>,
    /// The position of the next record.
    next: u64,
    /// The position of the last record according to the state.
    head: u64,
    /// The last record of the previous slice, or `None` at the start of the retained range.
    previous: Option<StoredRecord>,
    /// Checks invariants that span many records. It needs to see every record, so it is dropped at
    /// the first lost one.
    checker: Option<Checker>,
}

impl<M: Machine> JournalCheck<'_, M> {
    fn check(&mut self, Slice { chain, from, records }: &Slice) -> Result<(), String> {
        let name = chain.escape_ascii();
        let current = match self.current.take_if(|current| current.chain == *chain) {
            Some(current) => current,
            None => self.begin_chain(chain)?,
        };
        if *from != current.next {
            let next = current.next;
            return Err(format!("chain {name} continues at record {from} instead of {next}"));
        }
        if records.is_empty() {
            return Err(format!("chain {name} has no records"));
        }

        let current = self.current.insert(current);
        let before = current.previous.take();
        let mut previous = before.as_ref();
        for record in records {
            current.push(self.machine, previous, record)?;
            previous = Some(record);
        }
        current.previous = records.last().cloned();
        Ok(())
    }

    fn begin_chain(&mut self, chain: &[u8]) -> Result<ChainCheck, String> {
        self.end_chain()?;
        let Some(seqs) = self.retained_ranges.remove(chain) else {
            return Err(format!("chain {} does not exist in the state", chain.escape_ascii()));
        };

        Ok(ChainCheck {
            chain: chain.to_vec(),
            next: *seqs.start(),
            head: *seqs.end(),
            previous: None,
            checker: self.machine.checker(chain),
        })
    }

    /// Checks that the current chain is complete.
    fn end_chain(&mut self) -> Result<(), String> {
        let Some(ChainCheck { chain, next, head, previous, .. }) = self.current.take() else {
            return Ok(());
        };

        let name = chain.escape_ascii();
        if next <= head {
            return Err(format!("chain {name} already ends at record {}", next - 1));
        }

        let ends_at_head = previous
            .is_some_and(|last| last.is_lost() || self.machine.ends_with(&chain, &last.bytes));
        if !ends_at_head {
            return Err(format!(
                "record {head} of chain {name} is not the last one according to the state"
            ));
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), String> {
        self.end_chain()?;
        match self.retained_ranges.keys().next() {
            Some(chain) => Err(format!("chain {} is missing", chain.escape_ascii())),
            None => Ok(()),
        }
    }
}

impl ChainCheck {
    /// Checks the next record.
    fn push<M: Machine>(
        &mut self,
        machine: &M,
        previous: Option<&StoredRecord>,
        record: &StoredRecord,
    ) -> Result<(), String> {
        let seq = self.next;
        let name = self.chain.escape_ascii();
        if seq > self.head {
            return Err(format!("chain {name} continues after its last record {}", self.head));
        }

        if record.is_lost() {
            self.checker = None;
        }
        let matches_state = self.checker.as_mut().map(|checker| checker(&record.bytes));

        // The checker covers the link too. A link cannot be checked if the record on either side of
        // it is lost.
        let follows = match previous {
            _ if matches_state == Some(true) || record.is_lost() => true,
            Some(previous) => {
                previous.is_lost() || M::follows(Some(&previous.bytes), &record.bytes)
            }
            None if seq > 1 => machine.begins_with(&self.chain, &record.bytes),
            None => M::follows(None, &record.bytes),
        };
        if !follows {
            return Err(format!("record {seq} of chain {name} does not follow the one before it"));
        }

        if matches_state == Some(false) {
            return Err(format!("the records of chain {name} up to {seq} do not match the state"));
        }

        self.next = seq.saturating_add(1);
        Ok(())
    }
}
