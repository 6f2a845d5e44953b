//! Streams events from a JSON array or from JSON Lines.

use std::io::Read;

use serde::{Deserialize, de::IgnoredAny};
use serde_json::Deserializer;

use super::{
    ExportError, RowError,
    canonical::Canonical,
    checker::{ChainChecker, Event},
};
use crate::limits::{AUDIT_READ_BYTES, AUDIT_ROW_MAX_BYTES};

/// Checks every element of the array.
pub fn read_array(file: impl Read, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let mut rows = Rows { file, buffer: Vec::new(), start: 0, checker };
    if !rows.skip(b'[')? {
        let defect = RowError::NotAnExport("a JSON array was expected".into());
        return Err(rows.checker.bad(None, defect));
    }

    let mut is_first = true;
    while !rows.skip(b']')? {
        if !is_first && !rows.skip(b',')? {
            return Err(rows.damaged("expected `,` or `]` before it"));
        }
        rows.check_next()?;
        is_first = false;
    }

    if rows.peek()?.is_some() {
        return Err(rows.damaged("there is text after the end of the array"));
    }
    Ok(())
}

/// Checks every event in a JSON Lines file. Call it again to continue with another file.
pub fn read_lines(file: impl Read, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let mut rows = Rows { file, buffer: Vec::new(), start: 0, checker };
    while rows.peek()?.is_some() {
        rows.check_next()?;
    }
    Ok(())
}

/// Buffers whole rows, because serde_json parses a slice many times faster than a reader.
struct Rows<'a, R> {
    file: R,
    /// Never longer than [`AUDIT_ROW_MAX_BYTES`].
    buffer: Vec<u8>,
    /// Where the unconsumed part of `buffer` begins.
    start: usize,
    checker: &'a mut ChainChecker,
}

impl<R: Read> Rows<'_, R> {
    /// Returns the position of the next byte that is not whitespace, unless the file ends first.
    fn peek(&mut self) -> Result<Option<usize>, ExportError> {
        loop {
            let rest = &self.buffer[self.start..];
            if let Some(offset) = rest.iter().position(|byte| !b" \t\r\n".contains(byte)) {
                return Ok(Some(self.start + offset));
            }
            if !self.read_more()? {
                return Ok(None);
            }
        }
    }

    /// Consumes `punctuation` if it is next. Fails at the end of the file.
    fn skip(&mut self, punctuation: u8) -> Result<bool, ExportError> {
        let next = self.peek()?.ok_or_else(|| self.checker.bad(None, RowError::Truncated))?;
        let is_next = self.buffer[next] == punctuation;
        self.start = next + usize::from(is_next);
        Ok(is_next)
    }

    fn check_next(&mut self) -> Result<(), ExportError> {
        let row = self.next_row()?;
        check_row(&row, self.checker)
    }

    /// Consumes the next JSON value.
    fn next_row(&mut self) -> Result<Canonical, ExportError> {
        loop {
            let rest = &self.buffer[self.start..];
            let mut rows = Deserializer::from_slice(rest).into_iter();
            match rows.next() {
                Some(Ok(row)) => {
                    self.start += rows.byte_offset();
                    return Ok(row);
                }
                // serde_json reports a number that is cut off after `-`, `.` or `e` as invalid.
                Some(Err(error))
                    if !error.is_eof()
                        && !rest.last().is_some_and(|last| b"-+.eE".contains(last)) =>
                {
                    return Err(self.damaged(error));
                }
                Some(Err(_)) | None => {}
            }

            if !self.read_more()? {
                return Err(self.checker.bad(None, RowError::Truncated));
            }
        }
    }

    /// Returns `false` at the end of the file. The buffer doubles, so that rescanning a long row
    /// takes linear time.
    fn read_more(&mut self) -> Result<bool, ExportError> {
        self.buffer.drain(..self.start);
        self.start = 0;

        let room = AUDIT_ROW_MAX_BYTES - self.buffer.len();
        if room == 0 {
            return Err(
                self.damaged(format!("it is longer than {} MiB", AUDIT_ROW_MAX_BYTES >> 20))
            );
        }
        let wanted = self.buffer.len().max(AUDIT_READ_BYTES).min(room);
        Ok(self.file.by_ref().take(wanted as u64).read_to_end(&mut self.buffer)? > 0)
    }

    fn damaged(&self, why: impl std::fmt::Display) -> ExportError {
        self.checker.bad(None, RowError::Damaged(why.to_string()))
    }
}

fn check_row(row: &Canonical, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let has_hash = row.prev_hash.is_some() || row.hash.is_some();
    if checker.next_row() == 1 && row.text.starts_with(b"{") && !has_hash {
        let Clues { seq, class_uid } = Clues::of(row);
        let reason = match class_uid {
            Some(_) => "it is OCSF, where the hashes cover only the output of `jq -c .unmapped`",
            None => "its first entry has no hash",
        };
        return Err(checker.bad(seq, RowError::NotAnExport(reason.to_owned())));
    }

    let event = Event::parse(row)
        .map_err(|what| checker.bad(Clues::of(row).seq, RowError::Damaged(what)))?;
    let hash = checker.check_row(&event).map_err(|defect| checker.bad(Some(event.seq), defect))?;
    checker.append(hash);
    Ok(())
}

/// The members that help to describe a row that is not an event.
#[derive(Default, Deserialize)]
struct Clues {
    seq: Option<u64>,
    class_uid: Option<IgnoredAny>,
}

impl Clues {
    fn of(row: &Canonical) -> Self {
        serde_json::from_slice(&row.text).unwrap_or_default()
    }
}
