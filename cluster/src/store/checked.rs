//! Checksummed values, for small files and rows.

use crc32fast::Hasher;
use serde::{Serialize, de::DeserializeOwned};

use crate::base::codec::{self, CodecError};

/// Returns the CRC-32 of the concatenated `parts`.
pub(crate) fn checksum(parts: &[&[u8]]) -> u32 {
    let mut hasher = Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    hasher.finalize()
}

/// Locates a single flipped bit within the last `bytes` bytes of a message, given `difference`, the
/// XOR of its expected and actual checksums. Bits are numbered from the least significant bit of
/// the first byte. This works because CRC-32 is linear, and in messages of up to 512 MiB each bit
/// produces a unique difference.
pub(crate) fn flipped_bit(difference: u32, bytes: usize) -> Option<usize> {
    /// The CRC-32 polynomial, in reflected form.
    const POLYNOMIAL: u32 = 0xedb8_8320;

    let mut bit_difference = 1_u32;
    for bit in (0..bytes * 8).rev() {
        bit_difference = (bit_difference >> 1) ^ ((bit_difference & 1) * POLYNOMIAL);
        if bit_difference == difference {
            return Some(bit);
        }
    }
    None
}

/// Encodes `value` with a checksum. The checksum also covers `place`, which identifies where the
/// value is stored, so that a misplaced value fails to decode.
pub(crate) fn encode<T: Serialize>(place: &[u8], value: &T) -> Result<Vec<u8>, CodecError> {
    Ok(with_checksum(place, &codec::encode(value)?))
}

/// Checks and decodes the result of [`encode`].
pub(crate) fn decode<T: DeserializeOwned>(place: &[u8], bytes: &[u8]) -> Result<T, CodecError> {
    codec::decode(verified_body(place, bytes)?)
}

/// Prefixes `body` with a checksum that also covers `place`.
pub(crate) fn with_checksum(place: &[u8], body: &[u8]) -> Vec<u8> {
    [checksum(&[place, body]).to_le_bytes().as_slice(), body].concat()
}

/// Checks the result of [`with_checksum`], and returns its body.
pub(crate) fn verified_body<'a>(place: &[u8], bytes: &'a [u8]) -> Result<&'a [u8], CodecError> {
    let Some((stored_checksum, body)) = bytes.split_first_chunk::<4>() else {
        return Err(CodecError::Malformed("too few bytes".to_owned()));
    };
    if checksum(&[place, body]) != u32::from_le_bytes(*stored_checksum) {
        return Err(CodecError::Malformed("the checksum does not match".to_owned()));
    }

    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bit_flips_truncation_and_misplacement_are_detected() {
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
