//! A segment's table of contents: a small sidecar file that limits data loss to the damaged blocks.
//!
//! ```text
//! toc = directory chunk*, remnant chunk*, trailer, trailer length u32 little-endian
//! ```
//!
//! It repeats the segment's directory and footer, so a truncated or missing segment still has known
//! contents. It also holds the records' [remnants](crate::Machine::remnant).

use std::io::Write;

use serde::{Deserialize, Serialize};

use super::chunk::{SegmentFile, Span};
use super::layout::{Entry, Footer};
use crate::base::error::Fatal;
use crate::base::limits::JOURNAL_DIRECTORY_CHUNK_ENTRIES;

pub(super) struct Toc {
    pub footer: Footer,
    pub entries: Vec<Entry>,
    /// Each remnant with its record's ordinal.
    pub remnants: Vec<(u32, Vec<u8>)>,
}

#[derive(Serialize, Deserialize)]
struct Trailer {
    footer: Footer,
    directory: Vec<Span>,
    remnants: Vec<Span>,
}

impl Toc {
    pub(super) fn read(segment: &SegmentFile) -> Result<Toc, Fatal> {
        let file = segment.toc();
        let open = file.open()?;
        let (trailer, _) = file.decode_last::<Trailer>(&open)?;

        Ok(Toc {
            footer: trailer.footer,
            entries: file.decode_list(&open, &trailer.directory)?,
            remnants: file.decode_list(&open, &trailer.remnants)?,
        })
    }

    /// Writes and syncs the file, and returns its size.
    pub(super) fn write(&self, segment: &SegmentFile) -> Result<u64, Fatal> {
        let file = segment.toc();
        let mut bytes = Vec::new();
        let trailer = Trailer {
            footer: self.footer.clone(),
            directory: encode_list(&file, &self.entries, &mut bytes)?,
            remnants: encode_list(&file, &self.remnants, &mut bytes)?,
        };
        let trailer = file.encode(bytes.len() as u64, &trailer)?;
        bytes.extend(&trailer);
        bytes.extend((trailer.len() as u32).to_le_bytes());

        let mut out = file.create()?;
        out.write_all(&bytes).and_then(|()| out.sync_all()).map_err(|e| file.write_error(&e))?;
        Ok(bytes.len() as u64)
    }
}

fn encode_list(
    file: &SegmentFile,
    items: &[impl Serialize],
    out: &mut Vec<u8>,
) -> Result<Vec<Span>, Fatal> {
    let mut spans = Vec::new();
    for items in items.chunks(JOURNAL_DIRECTORY_CHUNK_ENTRIES) {
        let offset = out.len() as u64;
        let chunk = file.encode(offset, &items)?;
        spans.push(Span { offset, len: chunk.len() as u32 });
        out.extend(chunk);
    }
    Ok(spans)
}
