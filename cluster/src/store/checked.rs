//! Values behind a checksum, for small files and rows.

use crc32fast::Hasher;
use serde::{Serialize, de::DeserializeOwned};

use crate::base::codec::{self, CodecError};

/// The version of a value that has none of its own.
const VERSION: u8 = 1;

/// Returns the CRC-32 of `parts`, joined.
pub(crate) fn checksum(parts: &[&[u8]]) -> u32 {
    let mut hasher = Hasher::new();
    parts.iter().for_each(|part| hasher.update(part));
    hasher.finalize()
}

/// Returns the bit of the last `bytes` bytes of a text whose flip changes the text's checksum by
/// `difference` (exclusive or), if there is one. Bits count from the lowest one of the first byte.
/// CRC-32 is linear, and each bit of a text of up to 512 MiB has a difference of its own.
pub(crate) fn flipped_bit(difference: u32, bytes: usize) -> Option<usize> {
    /// The polynomial of CRC-32, with the highest power in the lowest bit.
    const POLYNOMIAL: u32 = 0xedb8_8320;
    let mut of_bit = 1_u32;
    (0..bytes * 8).rev().find(|_| {
        of_bit = (of_bit >> 1) ^ ((of_bit & 1) * POLYNOMIAL);
        of_bit == difference
    })
}

/// Encodes `value` behind a checksum, which also covers `place`.
pub(crate) fn encode<T: Serialize>(place: &[u8], value: &T) -> Result<Vec<u8>, CodecError> {
    encode_in(VERSION, place, value)
}

/// Works like [`encode`], for a value with a version of its own.
pub(crate) fn encode_in<T: Serialize>(
    version: u8,
    place: &[u8],
    value: &T,
) -> Result<Vec<u8>, CodecError> {
    let body = codec::encode(version, value)?;
    Ok([checksum(&[place, &body]).to_le_bytes().as_slice(), &body].concat())
}

/// Checks and decodes the result of [`encode`].
pub(crate) fn decode<T: DeserializeOwned>(place: &[u8], bytes: &[u8]) -> Result<T, CodecError> {
    decode_in(VERSION, place, bytes)
}

/// Checks and decodes the result of [`encode_in`].
pub(crate) fn decode_in<T: DeserializeOwned>(
    version: u8,
    place: &[u8],
    bytes: &[u8],
) -> Result<T, CodecError> {
    let damaged = |detail: &str| CodecError::Malformed(detail.to_owned());
    let (found, body) = bytes.split_first_chunk::<4>().ok_or_else(|| damaged("too few bytes"))?;
    if checksum(&[place, body]) != u32::from_le_bytes(*found) {
        return Err(damaged("the checksum does not match"));
    }
    codec::decode(version, body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flipped_bits_cuts_and_wrong_places_are_detected() {
        let good = encode(b"x", &(9_u64, "a value")).expect("encodes");
        let read = |place: &[u8], bytes: &[u8]| decode::<(u64, String)>(place, bytes);
        assert_eq!(read(b"x", &good), Ok((9, "a value".into())));
        assert!(read(b"y", &good).is_err());
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(read(b"x", &bad).is_err(), "bit {bit}");
        }
        for cut in 0..good.len() {
            assert!(read(b"x", &good[..cut]).is_err(), "cut {cut}");
        }
    }
}
