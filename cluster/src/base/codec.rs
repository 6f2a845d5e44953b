//! The codec, configured with this crate's limits, and the encoding of peer messages.

use serde::{Serialize, de::DeserializeOwned};

use super::limits::{CODEC_COUNTED_MAX_BYTES, CODEC_MAX_BYTES};

pub(crate) use authrai_codec::{Codec, CodecError, bytes, stored_record, stored_tags, tag_or_zero};

/// The codec for files, rows and peer messages.
pub(crate) const CODEC: Codec<CODEC_COUNTED_MAX_BYTES> = Codec::new(CODEC_MAX_BYTES);

/// Encodes `value`, enforcing this crate's limits.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    CODEC.encode(value)
}

/// Decodes a value, enforcing this crate's limits.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    CODEC.decode(bytes)
}

/// A message between nodes.
pub(crate) trait Message: Sized {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError>;
    fn from_wire(bytes: &[u8]) -> Result<Self, CodecError>;
}

/// An empty response.
impl Message for () {
    fn to_wire(&self) -> Result<Vec<u8>, CodecError> {
        Ok(Vec::new())
    }

    fn from_wire(bytes: &[u8]) -> Result<(), CodecError> {
        if bytes.is_empty() { Ok(()) } else { Err(CodecError::Leftover { bytes: bytes.len() }) }
    }
}

/// Implements [`Message`] for serializable types, using [`CODEC`] or the codec given before the
/// colon.
macro_rules! messages {
    ($codec:path: $($message:ty),+ $(,)?) => { $(
        impl $crate::base::codec::Message for $message {
            fn to_wire(&self) -> Result<Vec<u8>, $crate::base::codec::CodecError> {
                $codec.encode(self)
            }

            fn from_wire(bytes: &[u8]) -> Result<Self, $crate::base::codec::CodecError> {
                $codec.decode(bytes)
            }
        }
    )+ };
    ($($message:ty),+ $(,)?) => {
        $crate::base::codec::messages!($crate::base::codec::CODEC: $($message),+);
    };
}
pub(crate) use messages;

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        n: u64,
        #[serde(with = "super::bytes")]
        b: Vec<u8>,
    }

    /// Values that count toward bincode's limit as far more bytes than their encoded size.
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Compact {
        texts: Vec<String>,
        numbers: Vec<u64>,
        wide: Vec<u128>,
    }

    #[test]
    fn every_value_that_encodes_also_decodes() {
        // bincode counts these values as 8 or 16 times their length, which is far above the limit.
        let count = CODEC_MAX_BYTES / 8 + 64;
        for value in [
            Compact { texts: vec![String::new(); count], numbers: vec![], wide: vec![] },
            Compact { texts: vec![], numbers: vec![1; count], wide: vec![] },
            Compact { texts: vec![], numbers: vec![], wide: vec![1; count] },
        ] {
            let bytes = encode(&value).expect("encodes");
            assert!(decode::<Compact>(&bytes).as_ref() == Ok(&value));
        }
        // Just below and just above the limit, encoding and decoding agree.
        for length in CODEC_MAX_BYTES - 9..CODEC_MAX_BYTES + 2 {
            let sample = Sample { n: 0, b: vec![0; length] };
            match encode(&sample) {
                Ok(bytes) => assert!(decode::<Sample>(&bytes).as_ref() == Ok(&sample)),
                Err(error) => assert!(matches!(error, CodecError::TooLong { .. }), "{error:?}"),
            }
        }
    }

    #[test]
    fn values_over_the_limit_neither_encode_nor_decode() {
        let big = Sample { n: 0, b: vec![0; CODEC_MAX_BYTES] };
        assert!(encode(&big).is_err());
        assert!(matches!(
            decode::<Sample>(&vec![7; CODEC_MAX_BYTES + 1]),
            Err(CodecError::TooLong { .. })
        ));
    }
}
