//! Streams events from a JSON array or from JSON Lines.

use std::{cell::Cell, fmt, io, rc::Rc};

use authrai_json::Strict;
use serde::{
    Deserializer as _,
    de::{Error as _, SeqAccess, Visitor},
};
use serde_json::{Value, error::Category};

use super::{
    ExportError, RowError,
    checker::{ChainChecker, Event},
};
use crate::limits::AUDIT_ROW_MAX_BYTES;

/// Checks every element of the array.
pub fn read_array(file: impl io::BufRead, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let left = Rc::new(Cell::new(AUDIT_ROW_MAX_BYTES));
    let mut file =
        serde_json::Deserializer::from_reader(LimitedReader { file, left: left.clone() });
    let mut failure = None;
    let rows = RowVisitor { checker, left: &left, failure: &mut failure };
    let result = file.deserialize_seq(rows).and_then(|()| file.end());

    if let Some(failure) = failure {
        return Err(failure);
    }
    result.map_err(|error| to_export_error(error, checker, left.get() == 0))
}

/// Checks every event in a JSON Lines file. Call it again to continue with another file.
pub fn read_lines(file: impl io::BufRead, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let left = Rc::new(Cell::new(AUDIT_ROW_MAX_BYTES));
    let file = serde_json::Deserializer::from_reader(LimitedReader { file, left: left.clone() });
    for row in file.into_iter() {
        let Strict(row) = row.map_err(|error| to_export_error(error, checker, left.get() == 0))?;
        read_row(row, checker)?;
        left.set(AUDIT_ROW_MAX_BYTES);
    }
    Ok(())
}

/// Converts a JSON parse error into a failure for the next row.
fn to_export_error(
    error: serde_json::Error,
    checker: &ChainChecker,
    too_long: bool,
) -> ExportError {
    match error.classify() {
        Category::Io if too_long => {
            let limit = format!("it is longer than {AUDIT_ROW_MAX_BYTES} bytes");
            checker.bad(None, RowError::Damaged(limit))
        }
        Category::Io => ExportError::Unreadable(error.into()),
        Category::Eof => checker.bad(None, RowError::Truncated),
        Category::Data if checker.next_row() == 1 && error.column() <= 1 => {
            checker.bad(None, RowError::NotAnExport("a JSON array was expected".into()))
        }
        Category::Syntax | Category::Data => {
            checker.bad(None, RowError::Damaged(error.to_string()))
        }
    }
}

/// A reader that fails when one row exceeds [`AUDIT_ROW_MAX_BYTES`].
struct LimitedReader<R> {
    file: R,
    left: Rc<Cell<usize>>,
}

impl<R: io::Read> io::Read for LimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.left.get();
        if left == 0 {
            return Err(io::Error::other("row too long"));
        }

        let limit = buffer.len().min(left);
        let read = self.file.read(&mut buffer[..limit])?;
        self.left.set(left - read);
        Ok(read)
    }
}

struct RowVisitor<'a> {
    checker: &'a mut ChainChecker,
    left: &'a Cell<usize>,
    failure: &'a mut Option<ExportError>,
}

impl<'de> Visitor<'de> for RowVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of audit events")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut rows: A) -> Result<(), A::Error> {
        while let Some(Strict(row)) = rows.next_element()? {
            if let Err(failure) = read_row(row, self.checker) {
                *self.failure = Some(failure);
                return Err(A::Error::custom("a row failed the check"));
            }
            self.left.set(AUDIT_ROW_MAX_BYTES);
        }
        Ok(())
    }
}

fn read_row(row: Value, checker: &mut ChainChecker) -> Result<(), ExportError> {
    let seq = row.get("seq").and_then(Value::as_u64);
    let has_hash = row.get("prev_hash").or(row.get("hash")).is_some();
    if checker.next_row() == 1 && row.is_object() && !has_hash {
        let reason = match row.get("class_uid") {
            Some(_) => "it is OCSF, where the hashes cover only the output of `jq -c .unmapped`",
            None => "its first entry has no hash",
        };
        return Err(checker.bad(seq, RowError::NotAnExport(reason.to_owned())));
    }

    let event = Event::parse(row).map_err(|what| checker.bad(seq, RowError::Damaged(what)))?;
    let hash = checker.check_row(&event).map_err(|defect| checker.bad(seq, defect))?;
    checker.append(hash);
    Ok(())
}
