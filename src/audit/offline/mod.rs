//! Checks an export without a server: is the file the whole chain, unchanged?
//!
//! [`check`] reads a CSV or JSON export of any size row by row, recomputes every hash and reports
//! the first bad row. A JSON file can be reformatted, since the hash covers the canonical form; a
//! CSV file must have the exported lines. Only an export without filters passes: a filtered one
//! lacks rows. A file that was cut off between two rows is a valid chain, so only the expected head
//! can reveal the cut. This module does not know the journal, the state or HTTP.

mod checker;
mod csv;
mod json;
mod result;

#[cfg(test)]
mod tests;

use std::io;

use authrai_core::Hash;

use checker::ChainChecker;

pub use checker::hash_from_hex;
pub use result::{BadRow, Defect, Failure, Intact};

/// The format of an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// A header, then one event per line.
    Csv,
    /// One array of events.
    Json,
}

impl Format {
    /// Every format.
    pub const ALL: [Self; 2] = [Self::Json, Self::Csv];

    /// Returns the name in the API, which is also the extension of a file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Json => "json",
        }
    }
}

/// Checks a whole export.
///
/// If `format` is `None`, a file that begins like a JSON object or an array of objects is read as
/// JSON. `head` is a hash that the chain must contain, from `/v1/audit/verify` or from an earlier
/// check.
pub fn check(
    mut file: impl io::BufRead,
    format: Option<Format>,
    head: Option<Hash>,
) -> Result<Intact, Failure> {
    let format = match format {
        Some(format) => format,
        None => detect_format(&mut file)?,
    };
    let mut checker = ChainChecker::new(head);
    match format {
        Format::Csv => csv::read(file, &mut checker),
        Format::Json => json::read(file, &mut checker),
    }?;
    checker.finish()
}

fn detect_format(file: &mut impl io::BufRead) -> io::Result<Format> {
    let start = file.fill_buf()?;
    let mut bytes = start.iter().filter(|byte| !byte.is_ascii_whitespace());
    // A TOML file can begin with `[` too.
    Ok(match (bytes.next(), bytes.next()) {
        (Some(b'{'), _) | (Some(b'['), None | Some(b'{' | b']')) => Format::Json,
        _ => Format::Csv,
    })
}
