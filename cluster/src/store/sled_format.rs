//! Finds corruption in one segment of a sled 0.34 file, and computes the bytes that repair it.
//!
//! ```text
//! segment = checksum u32, position u64, u64, message*
//! message = checksum u32, kind u8, length, segment number, page, body
//! ```
//!
//! A message's three numbers are variable-length. A reused segment ends with stale messages, which
//! carry a different segment number.

use super::checked::{checksum, flipped_bit};
use crate::base::limits::STORE_SEGMENT_BYTES;

const SEGMENT_HEADER_BYTES: usize = 20;
/// The maximum message header length. No message starts closer than this to the end of its segment.
const HEADER_MAX_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 4;
/// The message kind that sled skips.
const CANCELED: u8 = 1;
/// The message kind that terminates a full segment.
const CAP: u8 = 2;
const LAST_KIND: u8 = 11;

/// A corrupt spot at which sled would stop reading the segment.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CorruptSpot {
    pub kind: CorruptionKind,
    /// The offset of `patch`.
    pub at: u64,
    /// The bytes to write at `at` so that sled keeps reading. Empty if no patch is possible.
    pub patch: Vec<u8>,
}

/// The severity of a [`CorruptSpot`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CorruptionKind {
    /// One bit is wrong, and intact messages follow. The patch restores the bit.
    Bit,
    /// One bit is wrong in the last message. A torn write can look like this.
    LastBit,
    /// More than one bit is wrong, but intact messages follow. A power loss can also cause this.
    /// The patch restores nothing; it makes sled accept or skip the corrupt bytes.
    Gap,
}

struct Message {
    kind: u8,
    /// The offset after the message.
    end: usize,
    /// The checksum that the message should have.
    checksum: u32,
    body_bytes: usize,
}

/// Returns the segment number of `bytes`, if its header is intact, and any corruption found.
/// Corrects flipped bits in place.
pub(crate) fn examine(bytes: &mut [u8]) -> (Option<u64>, Vec<CorruptSpot>) {
    let mut spots = Vec::new();
    if bytes.len() < SEGMENT_HEADER_BYTES || bytes[..SEGMENT_HEADER_BYTES] == [0; 20] {
        return (None, spots);
    }

    if segment_number(bytes).is_none() {
        let header_bits = 0..SEGMENT_HEADER_BYTES * 8;
        let corrected =
            find_and_flip_bit(bytes, header_bits, |bytes| segment_number(bytes).is_some());
        spots.push(match corrected {
            Some(at) => {
                CorruptSpot { kind: CorruptionKind::Bit, at: at as u64, patch: vec![bytes[at]] }
            }
            None => CorruptSpot { kind: CorruptionKind::Gap, at: 0, patch: Vec::new() },
        });
    }

    let number = segment_number(bytes);
    if let Some(number) = number {
        Segment { bytes, number }.find_corruption(&mut spots);
    }
    (number, spots)
}

fn segment_number(bytes: &[u8]) -> Option<u64> {
    let (stored, rest) = bytes.get(..SEGMENT_HEADER_BYTES)?.split_first_chunk()?;
    let expected = !checksum(&[rest]);
    if u32::from_le_bytes(*stored) != expected {
        return None;
    }

    let position = u64::from_le_bytes(*rest.first_chunk()?) ^ (u64::MAX >> 1);
    Some(position / STORE_SEGMENT_BYTES as u64)
}

/// Tries flipping each of `bits` until `is_intact` accepts the result. Keeps that flip, and returns
/// the offset of the corrected byte.
fn find_and_flip_bit(
    bytes: &mut [u8],
    bits: impl Iterator<Item = usize>,
    is_intact: impl Fn(&[u8]) -> bool,
) -> Option<usize> {
    for bit in bits {
        *bytes.get_mut(bit / 8)? ^= 1 << (bit % 8);
        if is_intact(bytes) {
            return Some(bit / 8);
        }
        bytes[bit / 8] ^= 1 << (bit % 8);
    }
    None
}

struct Segment<'a> {
    bytes: &'a mut [u8],
    number: u64,
}

impl Segment<'_> {
    fn find_corruption(&mut self, spots: &mut Vec<CorruptSpot>) {
        let mut at = SEGMENT_HEADER_BYTES;
        while at + HEADER_MAX_BYTES <= STORE_SEGMENT_BYTES {
            if let Some(message) = parse_intact(self.bytes, self.number, at) {
                if message.kind == CAP {
                    return;
                }
                at = message.end;
            } else if let Some(spot) = self.correct_bit(at) {
                spots.push(spot);
            } else if let Some(next) = self.next_intact(at) {
                spots.push(CorruptSpot {
                    kind: CorruptionKind::Gap,
                    at: at as u64,
                    patch: self.bridge_gap(at, next),
                });
                at = next;
            } else {
                return;
            }
        }
    }

    /// Corrects a single flipped bit in the message at `at`. Tries the bit that the checksum
    /// mismatch points to, and then every bit in the header.
    fn correct_bit(&mut self, at: usize) -> Option<CorruptSpot> {
        let number = self.number;
        let in_body = parse(self.bytes, number, at).and_then(|message| {
            let difference = message.checksum ^ stored_checksum(self.bytes, at)?;
            let bit = flipped_bit(difference, message.end - at - CHECKSUM_BYTES)?;
            Some((message.end - message.body_bytes) * 8 + bit)
        });
        let in_header = at * 8..(at + HEADER_MAX_BYTES) * 8;

        let length = self.bytes.len();
        let candidates = in_body.into_iter().chain(in_header).filter(|bit| bit / 8 < length);
        let byte = find_and_flip_bit(self.bytes, candidates, |bytes| {
            parse_intact(bytes, number, at).is_some()
        })?;

        let corrected = parse_intact(self.bytes, number, at)?;
        let is_last = parse_intact(self.bytes, number, corrected.end).is_none();
        let kind = if is_last { CorruptionKind::LastBit } else { CorruptionKind::Bit };
        Some(CorruptSpot { kind, at: byte as u64, patch: vec![self.bytes[byte]] })
    }

    fn next_intact(&self, after: usize) -> Option<usize> {
        /// The newest segment is mostly zeros, which are skipped in blocks.
        const ZEROS: [u8; 4096] = [0; 4096];

        let last_used_block =
            self.bytes.chunks(ZEROS.len()).rposition(|block| !ZEROS.starts_with(block))?;
        let end = (last_used_block + 1) * ZEROS.len();
        (after + 1..end).find(|at| parse_intact(self.bytes, self.number, *at).is_some())
    }

    /// Returns the bytes to write at `at` so that sled reaches the message at `next`.
    fn bridge_gap(&self, at: usize, next: usize) -> Vec<u8> {
        /// The first byte of a number whose value is in the next four bytes.
        const FOUR_BYTES: [u8; 1] = [251];
        /// The header of the canceled message: checksum, kind, two such numbers, and page 0.
        const HEADER_BYTES: usize = CHECKSUM_BYTES + 1 + 5 + 5 + 1;

        if let Some(message) = parse(self.bytes, self.number, at)
            && message.end == next
        {
            // Keep the message, since it may contain many rows. Their own checksums show which are
            // corrupt.
            return message.checksum.to_le_bytes().to_vec();
        }

        let Some(body) = self.bytes.get(at + HEADER_BYTES..next) else { return Vec::new() };
        let length = (body.len() as u32).to_le_bytes();
        let number = (self.number as u32).to_le_bytes();
        let header = [&[CANCELED][..], &FOUR_BYTES, &length, &FOUR_BYTES, &number, &[0]].concat();
        [(!checksum(&[body, &header])).to_le_bytes().as_slice(), &header].concat()
    }
}

fn parse_intact(bytes: &[u8], segment: u64, at: usize) -> Option<Message> {
    parse(bytes, segment, at).filter(|message| Some(message.checksum) == stored_checksum(bytes, at))
}

fn stored_checksum(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Returns the message at `at`, if its header is plausible for the segment with this number.
fn parse(bytes: &[u8], segment: u64, at: usize) -> Option<Message> {
    let start = bytes.get(at + CHECKSUM_BYTES..)?;
    let (&kind, mut rest) = start.split_first()?;
    if kind == 0 || kind > LAST_KIND {
        return None;
    }

    let body_bytes = usize::try_from(take_number(&mut rest)?).ok()?;
    if take_number(&mut rest)? != segment {
        return None;
    }
    let _page = take_number(&mut rest)?;

    let header = &start[..start.len() - rest.len()];
    let body = rest.get(..body_bytes)?;
    let end = bytes.len() - rest.len() + body_bytes;
    Some(Message { kind, end, checksum: !checksum(&[body, header]), body_bytes })
}

/// Splits one of sled's variable-length numbers off the front of `bytes`.
fn take_number(bytes: &mut &[u8]) -> Option<u64> {
    let (&first, rest) = bytes.split_first()?;
    let length = match first {
        0..=240 => 0,
        241..=248 => 1,
        _ => usize::from(first) - 247,
    };
    let (digits, rest) = rest.split_at_checked(length)?;
    *bytes = rest;

    Some(match first {
        0..=240 => u64::from(first),
        241..=248 => 240 + digits.iter().fold(u64::from(first - 241), push_digit),
        249 => 2288 + digits.iter().fold(0, push_digit),
        _ => digits.iter().rev().fold(0, push_digit),
    })
}

fn push_digit(number: u64, digit: &u8) -> u64 {
    number << 8 | u64::from(*digit)
}
