//! Multi-record rows, with each record framed by its length and a checksum.
//!
//! ```text
//! row            = version u8 (1), count u32, frame*
//! compressed row = version u8 (2), count u32, length u32, frame* as an LZ4 block
//! frame          = length u32, checksum u32, payload
//! ```
//!
//! The checksum covers the payload, the record number and a per-chain prefix, so a misplaced record
//! is detected just like a flipped bit. Numbers are little-endian.

use std::borrow::Cow;

use super::checked::checksum;
use crate::base::codec::CodecError;
use crate::base::limits::CODEC_MAX_BYTES;

const VERSION: u8 = 1;
const COMPRESSED_VERSION: u8 = 2;
const ROW_HEADER_BYTES: usize = 5;
const FRAME_HEADER_BYTES: usize = 8;
/// The maximum row size: one maximum-size record and its frame.
const EXPANDED_MAX_BYTES: usize = CODEC_MAX_BYTES + FRAME_HEADER_BYTES;
/// LZ4's maximum compression ratio.
const COMPRESSION_MAX: usize = 255;

fn damaged(detail: &str) -> CodecError {
    CodecError::Malformed(detail.to_owned())
}

fn truncated() -> CodecError {
    damaged("the row is truncated")
}

pub(crate) struct RowBuilder {
    prefix: Vec<u8>,
    /// The number of the first record.
    pub first: u64,
    bytes: Vec<u8>,
    count: u32,
}

impl RowBuilder {
    pub(crate) fn new(prefix: &[u8], first: u64) -> RowBuilder {
        RowBuilder { prefix: prefix.to_vec(), first, bytes: vec![VERSION, 0, 0, 0, 0], count: 0 }
    }

    pub(crate) fn push(&mut self, payload: &[u8]) {
        let number = self.first + u64::from(self.count);
        let checksum = checksum(&[&self.prefix, &number.to_le_bytes(), payload]);
        // The codec limits payloads to far less than 4 GiB.
        self.bytes.extend_from_slice(&(payload.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(&checksum.to_le_bytes());
        self.bytes.extend_from_slice(payload);
        self.count += 1;
    }

    pub(crate) fn count(&self) -> usize {
        self.count as usize
    }

    /// Returns whether the row stays within `max_bytes` after adding `payload`.
    pub(crate) fn fits(&self, payload: &[u8], max_bytes: usize) -> bool {
        self.bytes.len() + FRAME_HEADER_BYTES + payload.len() <= max_bytes
    }

    pub(crate) fn finish(mut self) -> Vec<u8> {
        self.bytes[1..ROW_HEADER_BYTES].copy_from_slice(&self.count.to_le_bytes());
        self.bytes
    }
}

/// Returns the record count from the header of `row`.
pub(crate) fn count(row: &[u8]) -> Result<u64, CodecError> {
    let (&found, rest) = row.split_first().ok_or_else(|| damaged("the row is empty"))?;
    if found != VERSION && found != COMPRESSED_VERSION {
        return Err(CodecError::Version { found, supported: COMPRESSED_VERSION });
    }

    let count = rest.first_chunk::<4>().ok_or_else(truncated)?;
    match u32::from_le_bytes(*count) {
        0 => Err(damaged("the row has no records")),
        count => Ok(u64::from(count)),
    }
}

/// Compresses a row, if that makes it smaller.
pub(crate) fn compress(row: Vec<u8>) -> Vec<u8> {
    let (header, frames) = row.split_at(ROW_HEADER_BYTES);
    let block = lz4_flex::block::compress(frames);
    if header.len() + 4 + block.len() >= row.len() {
        return row;
    }

    // The codec limits payloads, and therefore rows, to far less than 4 GiB.
    let length = (frames.len() as u32).to_le_bytes();
    [&[COMPRESSED_VERSION], &header[1..], &length, &block].concat()
}

/// Decompresses `row` if it is compressed. The record checksums cover the result, so corruption in
/// the compressed bytes cannot go unnoticed.
pub(crate) fn expand(row: &[u8]) -> Result<Cow<'_, [u8]>, CodecError> {
    if row.first() != Some(&COMPRESSED_VERSION) {
        return Ok(Cow::Borrowed(row));
    }

    let (header, rest) = row.split_first_chunk::<ROW_HEADER_BYTES>().ok_or_else(truncated)?;
    let (length, block) = rest.split_first_chunk::<4>().ok_or_else(truncated)?;
    let length = u32::from_le_bytes(*length) as usize;
    // A forged length must not cause a large allocation.
    if length > EXPANDED_MAX_BYTES.min(block.len().saturating_mul(COMPRESSION_MAX)) {
        return Err(damaged("the length of the compressed records is wrong"));
    }

    let mut expanded = vec![0; ROW_HEADER_BYTES + length];
    let (start, frames) = expanded.split_at_mut(ROW_HEADER_BYTES);
    start.copy_from_slice(header);
    start[0] = VERSION;
    match lz4_flex::block::decompress_into(block, frames) {
        Ok(written) if written == length => Ok(Cow::Owned(expanded)),
        Ok(_) => Err(damaged("the compressed records are truncated")),
        Err(error) => {
            Err(CodecError::Malformed(format!("the records cannot be decompressed: {error}")))
        }
    }
}

/// Iterates over the verified, numbered records of a row that starts at record `first`. The row
/// must be [decompressed](expand). Errors carry the corrupt record's number, or `first` if the
/// whole row is affected. Iteration stops after the first error.
pub(crate) fn records<'a>(
    prefix: &'a [u8],
    first: u64,
    row: &'a [u8],
) -> impl Iterator<Item = Result<(u64, &'a [u8]), (u64, CodecError)>> {
    let mut nth = 0;
    let mut rest = row.get(ROW_HEADER_BYTES..).unwrap_or_default();
    let mut count = match row.first() {
        Some(&COMPRESSED_VERSION) => {
            Err(CodecError::Version { found: COMPRESSED_VERSION, supported: VERSION })
        }
        _ => count(row),
    };

    std::iter::from_fn(move || {
        // Wrap instead of overflowing, because `first` comes from a key that may be corrupt.
        let number = first.wrapping_add(nth);
        let result = match &count {
            Err(error) => Err((first, error.clone())),
            Ok(count) if nth == *count && rest.is_empty() => return None,
            Ok(count) if nth >= *count => Err((first, damaged("the row has trailing bytes"))),
            Ok(_) => take(prefix, number, &mut rest)
                .map(|payload| (number, payload))
                .map_err(|detail| (number, damaged(detail))),
        };

        nth += 1;
        if result.is_err() {
            // End the iteration, because the start of the next record is unknown after an error.
            count = Ok(nth);
            rest = &[];
        }
        Some(result)
    })
}

/// Splits the first frame off `bytes`, returning its checksum, its payload and the remainder.
fn split(bytes: &[u8]) -> Option<(u32, &[u8], &[u8])> {
    let (length, after) = bytes.split_first_chunk::<4>()?;
    let (stored_checksum, after) = after.split_first_chunk::<4>()?;
    let (payload, after) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    Some((u32::from_le_bytes(*stored_checksum), payload, after))
}

fn take<'a>(prefix: &[u8], number: u64, rest: &mut &'a [u8]) -> Result<&'a [u8], &'static str> {
    let (stored_checksum, payload, after) = split(rest).ok_or("the record is truncated")?;
    if checksum(&[prefix, &number.to_le_bytes(), payload]) != stored_checksum {
        return Err("the checksum does not match");
    }
    *rest = after;
    Ok(payload)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row() -> Vec<u8> {
        let mut row = RowBuilder::new(b"x", 5);
        for payload in [b"one".as_slice(), b"", b"three"] {
            row.push(payload);
        }
        row.finish()
    }

    #[test]
    fn row_format_is_stable() {
        assert_eq!(
            row(),
            [
                1, 3, 0, 0, 0, 3, 0, 0, 0, 196, 194, 233, 173, b'o', b'n', b'e', 0, 0, 0, 0, 228,
                124, 29, 107, 5, 0, 0, 0, 4, 253, 25, 245, b't', b'h', b'r', b'e', b'e'
            ]
        );
    }

    #[test]
    fn bit_flips_truncation_and_misplacement_are_detected() {
        let good = row();
        let ok = |row: &[u8]| records(b"x", 5, row).all(|r| r.is_ok());
        assert_eq!(records(b"x", 5, &good).filter(Result::is_ok).count(), 3);
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(!ok(&bad), "bit {bit}");
        }
        for cut in 0..good.len() {
            assert!(!ok(&good[..cut]), "cut {cut}");
        }
        assert!(records(b"y", 5, &good).any(|r| r.is_err()));
        assert!(records(b"x", 6, &good).any(|r| r.is_err()));
    }

    #[test]
    fn compressed_row_format_is_stable() {
        let mut row = RowBuilder::new(b"x", 5);
        row.push(&[7; 40]);
        let row = row.finish();
        let mut stored = vec![2, 1, 0, 0, 0, 48, 0, 0, 0];
        // Nine literals, a match of 34 bytes at distance 1, and five literals.
        stored.extend([0x9f]);
        stored.extend(&row[5..14]);
        stored.extend([1, 0, 34 - 4 - 15, 0x50, 7, 7, 7, 7, 7]);
        assert_eq!(expand(&stored).as_deref(), Ok(row.as_slice()));
        assert_eq!(count(&stored), Ok(1));
        assert!(records(b"x", 5, &stored).any(|r| r.is_err()), "the row must be expanded");
    }

    #[test]
    fn damage_in_a_compressed_row_never_changes_a_record() {
        let mut row = RowBuilder::new(b"x", 5);
        for nth in 0..20_u8 {
            row.push(&[b"a text that occurs in each record ".as_slice(), &[nth]].concat());
        }
        let row = row.finish();
        let good = compress(row.clone());
        assert!(good.len() < row.len() / 2 && expand(&good).as_deref() == Ok(&row));
        let is_unchanged = |stored: &[u8]| {
            let Ok(row) = expand(stored) else { return true };
            let intact = records(b"x", 5, &row).map_while(Result::ok);
            intact
                .zip(records(b"x", 5, &self::expand(&good).expect("expands")))
                .all(|(a, b)| Ok(a) == b)
        };
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(is_unchanged(&bad), "bit {bit}");
        }
        for cut in 0..good.len() {
            let cut = &good[..cut];
            assert!(expand(cut).map_or(true, |row| records(b"x", 5, &row).any(|r| r.is_err())));
        }
    }

    #[test]
    fn incompressible_row_is_stored_as_is() {
        assert_eq!(compress(row()), row());
    }

    #[test]
    fn a_forged_length_is_rejected() {
        for length in [u32::MAX, CODEC_MAX_BYTES as u32, 256] {
            let row = [&[2, 1, 0, 0, 0], length.to_le_bytes().as_slice(), &[0x10]].concat();
            assert!(expand(&row).is_err_and(|e| e.to_string().contains("length")), "{length}");
        }
    }
}
