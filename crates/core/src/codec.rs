//! Encodes log and snapshot items using `authrai_codec` with the state's limits.
//!
//! Encoding has no size limit, but decoding does. To keep undecodable commands out of the log, each
//! command is test-decoded before it is proposed, under a far stricter limit than stored items get.

use authrai_codec::Codec;
use serde::de::DeserializeOwned;

use crate::limits::{PROPOSED_MAX_BYTES, STORED_ITEM_MAX_BYTES};

pub use authrai_codec::{
    CodecError, encode, encode_exact, encoded_len, stored_enum, stored_tags, version_of,
};

/// The codec for stored items. Anything that encodes to at most [`STORED_ITEM_MAX_BYTES`] can be
/// decoded.
const STORED: Codec<{ 16 * STORED_ITEM_MAX_BYTES }> = Codec::new(STORED_ITEM_MAX_BYTES);

/// The codec that checks new items before they are proposed.
const PROPOSED: Codec<PROPOSED_MAX_BYTES> = Codec::new(STORED_ITEM_MAX_BYTES);

/// Decodes a stored item, which must occupy all of `bytes`.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    STORED.decode(bytes)
}

/// Decodes an item before it is proposed. Fails if the decoder counts more than
/// [`PROPOSED_MAX_BYTES`].
pub fn decode_proposed<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    PROPOSED.decode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_that_can_be_proposed_can_be_decoded_and_each_part_counts() {
        // Test both sides of the limit, with one long string and with many empty ones.
        for (parts, each, limit) in
            [(1, 1, PROPOSED_MAX_BYTES - 16), (8, 0, PROPOSED_MAX_BYTES / 8 - 1)]
        {
            for count in limit - 2..limit + 3 {
                let texts = match each {
                    0 => vec![String::new(); count],
                    _ => vec!["x".repeat(count); parts],
                };
                let bytes = encode(&texts);
                assert_eq!(decode::<Vec<String>>(&bytes).as_ref(), Ok(&texts));
                let proposed = decode_proposed::<Vec<String>>(&bytes);
                let fits = count <= limit;
                assert_eq!(proposed.is_ok(), fits, "{parts} {count}: {limit}");
                let counted = CodecError::DecodedTooLarge { limit: PROPOSED_MAX_BYTES };
                assert!(fits || proposed == Err(counted));
            }
        }
    }
}
