//! Reads a JSON export: one array, element by element.

use std::{cell::Cell, fmt, io, rc::Rc};

use authrai_token::json::Strict;
use serde::{
    Deserializer as _,
    de::{Error as _, SeqAccess, Visitor},
};
use serde_json::{Value, error::Category};

use super::{
    Defect, Failure,
    checker::{ChainChecker, Row},
};
use crate::{audit::record::EventFields, limits::audit::AUDIT_ROW_MAX_BYTES};

/// Checks every element of the array.
pub fn read(file: impl io::BufRead, checker: &mut ChainChecker) -> Result<(), Failure> {
    let left = Rc::new(Cell::new(AUDIT_ROW_MAX_BYTES));
    let mut file =
        serde_json::Deserializer::from_reader(LimitedReader { file, left: left.clone() });
    let mut failure = None;
    let rows = RowVisitor { checker, left: &left, failure: &mut failure };
    let read = file.deserialize_seq(rows).and_then(|()| file.end());
    match (failure, read) {
        (Some(failure), _) => Err(failure),
        (None, Ok(())) => Ok(()),
        (None, Err(error)) => Err(unreadable(error, checker, left.get() == 0)),
    }
}

/// Converts an error of the JSON reader into the failure of the next row.
fn unreadable(error: serde_json::Error, checker: &ChainChecker, too_long: bool) -> Failure {
    match error.classify() {
        Category::Io if too_long => {
            let limit = format!("it is longer than {AUDIT_ROW_MAX_BYTES} bytes");
            checker.bad(None, Defect::Damaged(limit))
        }
        Category::Io => Failure::Unreadable(error.into()),
        Category::Eof => checker.bad(None, Defect::Truncated),
        Category::Data if checker.next_row() == 1 && error.column() <= 1 => {
            checker.bad(None, Defect::NotAnExport("a JSON array was expected".into()))
        }
        Category::Syntax | Category::Data => checker.bad(None, Defect::Damaged(error.to_string())),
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
        let most = buffer.len().min(left);
        let read = self.file.read(&mut buffer[..most])?;
        self.left.set(left - read);
        Ok(read)
    }
}

struct RowVisitor<'a> {
    checker: &'a mut ChainChecker,
    left: &'a Cell<usize>,
    failure: &'a mut Option<Failure>,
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

fn read_row(row: Value, checker: &mut ChainChecker) -> Result<(), Failure> {
    let seq = row.get("seq").and_then(Value::as_u64);
    let damaged = |what: String| checker.bad(seq, Defect::Damaged(what));
    let Value::Object(mut event) = row else {
        return Err(damaged("it is not a JSON object".into()));
    };
    if checker.next_row() == 1 && !event.contains_key("prev_hash") && !event.contains_key("hash") {
        let why = "its first entry has no hash".to_owned();
        return Err(checker.bad(seq, Defect::NotAnExport(why)));
    }
    let mut take = |field: &str| match event.remove(field) {
        Some(Value::String(text)) => Ok(text),
        _ => Err(damaged(format!("it has no {field}"))),
    };
    let (prev_hash, hash) = (take("prev_hash")?, take("hash")?);
    let text = serde_json_canonicalizer::to_vec(&event);
    let text = text.map_err(|error| damaged(error.to_string()))?;
    let fields = EventFields::parse(&text).map_err(damaged)?;
    let row = Row { seq: fields.seq, text: &text, prev_hash: &prev_hash, hash: &hash };
    let hash = checker.check_row(&row).map_err(|defect| checker.bad(seq, defect))?;
    checker.append(hash);
    Ok(())
}
