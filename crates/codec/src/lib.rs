//! The encoding of stored and sent values: a version byte, followed by bincode.
//!
//! A [`Codec`] has a version and limits. Decoding checks both, and rejects values with bytes left
//! over. Declare enums with [`stored_enum`], [`stored_tags`] or [`stored_record`]: each variant
//! then has an explicit tag, and the order of the variants does not affect stored bytes. A stored
//! type is a plain struct or one of these enums, because bincode cannot decode `flatten`,
//! `untagged`, `tag =`, `skip_serializing_if` or `serde_json::Value`.

mod enums;

use bincode::enc::write::SizeWriter;
use serde::{Serialize, de::DeserializeOwned};

/// Why a value cannot be decoded or encoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// There are no bytes, not even a version.
    #[error("it is empty")]
    Empty,
    /// The bytes have a version that this codec does not read.
    #[error("it has version {found}, but this program reads version {supported}")]
    Version {
        /// The version of the bytes.
        found: u8,
        /// The version of the codec.
        supported: u8,
    },
    /// The encoded value is longer than the limit.
    #[error("it has {bytes} bytes, but at most {limit} are allowed")]
    TooLong {
        /// The length of the encoded value.
        bytes: usize,
        limit: usize,
    },
    /// Decoding could need more memory than the codec allows: see [`Codec`].
    #[error("decoding it could take more than {limit} bytes of memory")]
    DecodedTooLarge { limit: usize },
    /// Bytes remained after the value.
    #[error("{bytes} bytes are left over after its end")]
    Leftover {
        /// The number of bytes left over.
        bytes: usize,
    },
    /// The bytes are not a value of the requested type.
    #[error("{0}")]
    Malformed(String),
}

/// The version and the limits of one kind of values.
///
/// While bincode decodes, it counts a length as 8 bytes and a number as the size of its type (at
/// most 16 bytes), however short the encoding is. `COUNTED_MAX_BYTES` limits this count, and so the
/// memory that a forged length can reserve. A value that can be encoded can also be decoded if the
/// limit is 16 times the limit on the encoded length.
#[derive(Debug, Clone, Copy)]
pub struct Codec<const COUNTED_MAX_BYTES: usize> {
    version: u8,
    max_bytes: usize,
}

impl<const COUNTED_MAX_BYTES: usize> Codec<COUNTED_MAX_BYTES> {
    /// Creates a codec for `version`. An encoded value has at most `max_bytes`, including the
    /// version byte.
    #[must_use]
    pub const fn new(version: u8, max_bytes: usize) -> Self {
        Codec { version, max_bytes }
    }

    /// Encodes `value`.
    ///
    /// # Errors
    ///
    /// If the result is longer than the limit, or if `value` cannot be serialized.
    pub fn encode<T: Serialize>(&self, value: &T) -> Result<Vec<u8>, CodecError> {
        let bytes = self.serialized(value).map_err(|e| CodecError::Malformed(e.to_string()))?;
        if bytes.len() > self.max_bytes {
            return Err(CodecError::TooLong { bytes: bytes.len(), limit: self.max_bytes });
        }
        Ok(bytes)
    }

    /// Encodes `value` without a limit on the length.
    ///
    /// # Panics
    ///
    /// If `value` cannot be serialized. Plain structs and the enums of this crate can.
    pub fn encode_unlimited<T: Serialize>(&self, value: &T) -> Vec<u8> {
        self.serialized(value).expect("plain values serialize into memory")
    }

    fn serialized<T: Serialize>(&self, value: &T) -> Result<Vec<u8>, bincode::error::EncodeError> {
        let mut bytes = vec![self.version];
        bincode::serde::encode_into_std_write(value, &mut bytes, bincode::config::standard())?;
        Ok(bytes)
    }

    /// Returns the length of the encoded `value` without allocating it.
    ///
    /// # Panics
    ///
    /// As [`Codec::encode_unlimited`].
    pub fn encoded_len<T: Serialize>(&self, value: &T) -> usize {
        let mut body = SizeWriter::default();
        bincode::serde::encode_into_writer(value, &mut body, bincode::config::standard())
            .expect("plain values serialize");
        1 + body.bytes_written
    }

    /// Decodes a value that takes up all of `bytes`.
    ///
    /// # Errors
    ///
    /// If `bytes` have another version, exceed a limit, or are not exactly one value of type `T`.
    pub fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, CodecError> {
        if bytes.len() > self.max_bytes {
            return Err(CodecError::TooLong { bytes: bytes.len(), limit: self.max_bytes });
        }
        let (&found, body) = bytes.split_first().ok_or(CodecError::Empty)?;
        if found != self.version {
            return Err(CodecError::Version { found, supported: self.version });
        }
        let configuration = bincode::config::standard().with_limit::<COUNTED_MAX_BYTES>();
        let decoded = bincode::serde::decode_from_slice(body, configuration);
        let (value, read) = decoded.map_err(|error| match error {
            bincode::error::DecodeError::LimitExceeded => {
                CodecError::DecodedTooLarge { limit: COUNTED_MAX_BYTES }
            }
            other => CodecError::Malformed(other.to_string()),
        })?;
        match body.len() - read {
            0 => Ok(value),
            bytes => Err(CodecError::Leftover { bytes }),
        }
    }
}

/// Converts a field of a [`stored_record`] to the type `T` that a variant declares for it.
#[doc(hidden)]
pub trait Field<T> {
    /// Returns `None` if the record lacks the value.
    fn take(self) -> Option<T>;
}

impl<T> Field<T> for T {
    fn take(self) -> Option<T> {
        Some(self)
    }
}

impl<T> Field<T> for Option<T> {
    fn take(self) -> Option<T> {
        self
    }
}

/// Serde functions for an optional tag of [`stored_tags`]. `None` is stored as 0.
pub mod tag_or_zero {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    /// Writes the tag, or 0.
    pub fn serialize<T: Copy + Into<u8>, S: Serializer>(
        tag: &Option<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        tag.map_or(0, Into::into).serialize(to)
    }

    /// Reads the tag. An unknown tag is an error.
    pub fn deserialize<'de, T: TryFrom<u8, Error = String>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<T>, D::Error> {
        match u8::deserialize(from)? {
            0 => Ok(None),
            tag => T::try_from(tag).map(Some).map_err(D::Error::custom),
        }
    }
}

/// Serde functions for byte strings. They copy the bytes at once instead of visiting each byte, and
/// allocate no memory before the bytes have arrived.
pub mod bytes {
    use serde::{Deserialize, Deserializer, Serializer};

    /// Writes the length, and then the bytes.
    pub fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    /// Returns the bytes as a `Vec<u8>` or an `Arc<[u8]>`.
    pub fn deserialize<'de, D: Deserializer<'de>, B: From<&'de [u8]>>(
        from: D,
    ) -> Result<B, D::Error> {
        <&[u8]>::deserialize(from).map(B::from)
    }
}

#[cfg(test)]
mod tests;
