//! The verification of a backup. Everything is checked as it is read, and the first damaged place
//! is reported.
//!
//! The state machine restores the state. The journal must then match it: each record must follow
//! the one before it, and each chain must end with the record that the state names. This module
//! must not know the meaning of the state or the records.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read};

use super::file::{Frame, Reader, Records};
use super::{BackupError, Contents, Origin};
use crate::base::machine::{Machine, Record};

/// Checks a whole backup. Afterwards, `machine` has the state from the backup.
pub fn check<M: Machine>(from: impl Read, machine: &mut M) -> Result<Contents, BackupError> {
    read_checked::<M, BackupError>(from, machine, |_| Ok(()))
}

/// Checks only the frames of a backup, which needs the memory of one frame. A valid result means
/// that the file arrived as a node sent it. It does not mean that the state and the journal match.
pub fn check_frames(from: impl Read) -> Result<(Origin, [u8; 32]), BackupError> {
    let mut reader = Reader::new(from)?;
    let origin = header(&mut reader)?;
    loop {
        if let Frame::End(sha256) = reader.next()? {
            return Ok((origin, sha256));
        }
    }
}

fn header<R: Read>(reader: &mut Reader<R>) -> Result<Origin, BackupError> {
    match reader.next()? {
        Frame::Header(origin) => Ok(origin),
        _ => Err(reader.damaged("the header is missing")),
    }
}

/// Reads a backup, and passes the records to `take` once they are checked.
pub(super) fn read_checked<M: Machine, E: From<BackupError>>(
    from: impl Read,
    machine: &mut M,
    mut take: impl FnMut(Vec<Record>) -> Result<(), E>,
) -> Result<Contents, E> {
    let mut reader = Reader::new(from)?;
    let origin = header(&mut reader)?;
    let (found, newest) = (origin.version, machine.newest_version());
    if found > newest {
        return Err(BackupError::MachineVersion { found, newest }.into());
    }
    let mut state = StateFrames { reader: &mut reader, piece: Cursor::default(), after: None };
    let restored = machine.restore(&mut state);
    // Report a damaged file as damaged, even if the state machine failed with another error.
    let mut frame = state.finish()?;
    restored.map_err(|e| reader.damaged(format!("the state before this frame is invalid: {e}")))?;
    let heads = machine.heads().into_iter().filter(|(_, head)| *head > 0).collect();
    let mut journal = JournalCheck { machine, heads, current: None };
    let (mut chains, mut records) = (0, 0);
    loop {
        match frame {
            Frame::Records(of_chain) => {
                chains += u64::from(of_chain.from == 1);
                records += of_chain.records.len() as u64;
                let checked = journal.check(of_chain).map_err(|why| reader.damaged(why))?;
                take(checked)?;
            }
            Frame::End(sha256) => {
                journal.finish().map_err(|why| reader.damaged(why))?;
                return Ok(Contents { origin, chains, records, sha256, bytes: reader.offset });
            }
            Frame::Header(_) | Frame::State(_) => {
                return Err(reader.damaged("this kind of frame is in the wrong place").into());
            }
        }
        frame = reader.next()?;
    }
}

/// A reader of the state from its frames.
struct StateFrames<'a, R: Read> {
    reader: &'a mut Reader<R>,
    piece: Cursor<Vec<u8>>,
    /// The frame after the state, once it has been read.
    after: Option<Result<Frame, BackupError>>,
}

impl<R: Read> StateFrames<'_, R> {
    /// Returns the frame after the state. The state machine must have read the whole state.
    fn finish(mut self) -> Result<Frame, BackupError> {
        // If this read finds no more state, it sets `after`, even after an error.
        let _ = self.read(&mut [0]);
        let continues = || Err(self.reader.damaged("the state continues after its end"));
        self.after.unwrap_or_else(continues)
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
    /// The chains that have not ended, with the position of their last record according to the
    /// state.
    heads: BTreeMap<Vec<u8>, u64>,
    /// The current chain, with the position and the content of its newest record.
    current: Option<(Vec<u8>, u64, Vec<u8>)>,
}

impl<M: Machine> JournalCheck<'_, M> {
    fn check(&mut self, Records { chain, from, records }: Records) -> Result<Vec<Record>, String> {
        let name = chain.escape_ascii().to_string();
        let (mut seq, mut previous) = match self.current.take() {
            Some((same, seq, last)) if same == chain => (seq, Some(last)),
            other => {
                self.current = other;
                self.end_chain()?;
                (0, None)
            }
        };
        if from != seq + 1 {
            return Err(format!("chain {name} continues at record {from} instead of {}", seq + 1));
        }
        let mut checked = Vec::with_capacity(records.len());
        for row in records {
            seq += 1;
            if !M::follows(previous.as_deref(), &row.bytes) {
                return Err(format!(
                    "record {seq} of chain {name} does not follow the one before it"
                ));
            }
            previous = Some(row.bytes.clone());
            checked.push(Record { chain: chain.clone(), seq, tags: row.tags, bytes: row.bytes });
        }
        match (self.heads.get(&chain), previous) {
            (None, _) => return Err(format!("chain {name} does not exist in the state")),
            (Some(head), _) if seq > *head => {
                return Err(format!("chain {name} continues after its last record {head}"));
            }
            (Some(_), Some(last)) => self.current = Some((chain, seq, last)),
            (Some(_), None) => return Err(format!("there are no records of chain {name}")),
        }
        Ok(checked)
    }

    /// Checks that the current chain is complete.
    fn end_chain(&mut self) -> Result<(), String> {
        let Some((chain, seq, last)) = self.current.take() else { return Ok(()) };
        let name = chain.escape_ascii();
        match self.heads.remove(&chain) {
            Some(head) if head == seq => {}
            _ => return Err(format!("chain {name} already ends at record {seq}")),
        }
        if !self.machine.ends_with(&chain, &last) {
            return Err(format!(
                "record {seq} of chain {name} is not the last one according to the state"
            ));
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), String> {
        self.end_chain()?;
        match self.heads.keys().next() {
            Some(chain) => Err(format!("chain {} is missing", chain.escape_ascii())),
            None => Ok(()),
        }
    }
}
