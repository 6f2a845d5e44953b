//! The storage and wire encoding: a version byte followed by bincode.
//!
//! bincode is positional, so the version byte selects the layout. An item is always written in the
//! oldest [`Version`] that can represent it. Its bytes, length and hash thus depend on its value,
//! not on the release that encodes it. Later fields are wrapped in [`Since`], and later variants
//! are marked `(since N)`.
//!
//! A [`Codec`] has size limits. Decoding checks them and the version, and rejects trailing bytes.
//! Declare enums with [`stored_enum`], [`stored_tags`] or [`stored_record`], which give each
//! variant an explicit tag so that reordering variants does not change the encoding. Stored types
//! must be plain structs or such enums, because bincode cannot decode `flatten`, `untagged`,
//! `tag =`, `skip_serializing_if` or `serde_json::Value`.

mod enums;
mod sha256;
mod since;
mod version;

pub use sha256::Sha256;
pub use since::Since;
pub use version::Version;

use bincode::{enc::write::SizeWriter, error::EncodeError};
use serde::{Serialize, de::DeserializeOwned};

/// The encode buffer's initial capacity. Most values fit without reallocating.
const TYPICAL_BYTES: usize = 256;

/// An encoding or decoding error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The input is empty.
    #[error("it is empty")]
    Empty,
    /// The format version is unsupported.
    #[error("it has version {found}, but this binary reads version {supported}")]
    Version {
        /// The input's version.
        found: u8,
        /// The newest supported version.
        supported: u8,
    },
    /// The encoded value is longer than the limit.
    #[error("it is {bytes} bytes long, but the limit is {limit}")]
    TooLong {
        /// The length of the encoded value.
        bytes: usize,
        limit: usize,
    },
    /// Decoding could need more memory than the codec allows: see [`Codec`].
    #[error("decoding it could take more than {limit} bytes of memory")]
    DecodedTooLarge { limit: usize },
    /// The input has trailing bytes.
    #[error("it has {bytes} trailing bytes")]
    Leftover {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// The bytes are not a value of the requested type.
    #[error("{0}")]
    Malformed(String),
}

/// Encodes and decodes items within size limits.
///
/// While decoding, bincode keeps a count of the bytes it has decoded. Each length prefix counts as
/// 8 bytes and each number as the size of its type (up to 16 bytes), even if its encoding is
/// shorter. `COUNTED_MAX_BYTES` caps this count, so a forged length cannot cause a huge allocation.
/// Set the cap to 16 times the maximum encoded length to guarantee that every encodable value also
/// decodes.
#[derive(Debug, Clone, Copy)]
pub struct Codec<const COUNTED_MAX_BYTES: usize> {
    newest: Version,
    max_bytes: usize,
}

impl<const COUNTED_MAX_BYTES: usize> Codec<COUNTED_MAX_BYTES> {
    /// Creates a codec that limits encoded values to `max_bytes`, including the version byte.
    #[must_use]
    pub const fn new(max_bytes: usize) -> Self {
        Codec { newest: Version::NEWEST, max_bytes }
    }

    /// Encodes `value`.
    ///
    /// # Errors
    ///
    /// If the result is longer than the limit, or if `value` cannot be serialized.
    pub fn encode<T: Serialize>(&self, value: &T) -> Result<Vec<u8>, CodecError> {
        let bytes = serialize(value).map_err(|e| CodecError::Malformed(e.to_string()))?;
        if bytes.len() > self.max_bytes {
            return Err(CodecError::TooLong { bytes: bytes.len(), limit: self.max_bytes });
        }
        Ok(bytes)
    }

    /// Decodes a value that spans all of `bytes`.
    ///
    /// # Errors
    ///
    /// If `bytes` has an unknown version, exceeds a limit, or is not exactly one `T`.
    pub fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, CodecError> {
        if bytes.len() > self.max_bytes {
            return Err(CodecError::TooLong { bytes: bytes.len(), limit: self.max_bytes });
        }

        let (&found, body) = bytes.split_first().ok_or(CodecError::Empty)?;
        let layout = Version(found.into());
        if !(Version::FIRST..=self.newest).contains(&layout) {
            return Err(CodecError::Version { found, supported: self.newest.to_byte() });
        }

        let configuration = bincode::config::standard().with_limit::<COUNTED_MAX_BYTES>();
        let (decoded, required) =
            version::in_layout(layout, || bincode::serde::decode_from_slice(body, configuration));
        let (value, read) = decoded.map_err(|error| match error {
            bincode::error::DecodeError::LimitExceeded => {
                CodecError::DecodedTooLarge { limit: COUNTED_MAX_BYTES }
            }
            other => CodecError::Malformed(other.to_string()),
        })?;

        // Version gates look only at the first byte, so it must cover the contents.
        if required > layout {
            let message = format!("it has version {found}, but its contents need {}", required.0);
            return Err(CodecError::Malformed(message));
        }

        match body.len() - read {
            0 => Ok(value),
            bytes => Err(CodecError::Leftover { bytes }),
        }
    }
}

/// Encodes `value` without a length limit.
///
/// # Panics
///
/// If `value` cannot be serialized. Plain structs and this crate's enums always serialize.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    serialize(value).expect("plain values serialize into memory")
}

/// Like [`encode`], but without spare capacity, for bytes that stay in memory. Measuring first is
/// also faster if `value` needs a newer layout.
///
/// # Panics
///
/// See [`encode`].
pub fn encode_exact<T: Serialize>(value: &T) -> Vec<u8> {
    let (body_bytes, layout) = measure(value);
    let mut bytes = Vec::with_capacity(1 + body_bytes);
    let (written, _) = version::in_layout(layout, || write(value, layout, &mut bytes));
    written.expect("plain values serialize into memory");
    bytes
}

/// Returns the encoded length of `value` without allocating.
///
/// # Panics
///
/// See [`encode`].
pub fn encoded_len<T: Serialize>(value: &T) -> usize {
    let (body_bytes, _) = measure(value);
    1 + body_bytes
}

/// Returns the oldest version that can represent `value`, without allocating.
///
/// # Panics
///
/// See [`encode`].
pub fn version_of<T: Serialize>(value: &T) -> Version {
    let (_, version) = measure(value);
    version
}

fn serialize<T: Serialize>(value: &T) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::with_capacity(TYPICAL_BYTES);
    let (written, _) = version::in_oldest_layout(|layout| {
        bytes.clear();
        write(value, layout, &mut bytes)
    });
    written.map(|_| bytes)
}

fn write<T: Serialize>(
    value: &T,
    layout: Version,
    out: &mut Vec<u8>,
) -> Result<usize, EncodeError> {
    out.push(layout.to_byte());
    bincode::serde::encode_into_std_write(value, out, bincode::config::standard())
}

/// Returns the length of `value` without its version byte, and its version.
fn measure<T: Serialize>(value: &T) -> (usize, Version) {
    let (bytes, version) = version::in_oldest_layout(|_| {
        let mut body = SizeWriter::default();
        bincode::serde::encode_into_writer(value, &mut body, bincode::config::standard())
            .map(|()| body.bytes_written)
    });
    (bytes.expect("plain values serialize"), version)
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
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::IntoDeserializer};

    /// Writes the tag, or 0.
    pub fn serialize<T: Serialize + Into<u8>, S: Serializer>(
        tag: &Option<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        match tag {
            Some(tag) => tag.serialize(to),
            None => to.serialize_u8(0),
        }
    }

    /// Reads the tag. An unknown tag is an error.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<T>, D::Error> {
        match u8::deserialize(from)? {
            0 => Ok(None),
            tag => T::deserialize(tag.into_deserializer()).map(Some),
        }
    }
}

/// Serde functions for byte strings. They copy in bulk instead of visiting each byte, and never
/// allocate based on the length prefix alone.
pub mod bytes {
    use serde::{Deserialize, Deserializer, Serializer};

    /// Writes the length followed by the bytes.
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

/// Like [`bytes`], for a list of byte strings.
pub mod byte_strings {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    struct Bytes<'a>(&'a [u8]);

    impl Serialize for Bytes<'_> {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            to.serialize_bytes(self.0)
        }
    }

    /// Writes the number of strings, followed by each one.
    pub fn serialize<S: Serializer>(
        strings: &[impl AsRef<[u8]>],
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_seq(strings.iter().map(|string| Bytes(string.as_ref())))
    }

    /// Reads the strings.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Vec<u8>>, D::Error> {
        let strings = Vec::<&[u8]>::deserialize(from)?;
        Ok(strings.into_iter().map(Vec::from).collect())
    }
}

#[cfg(test)]
mod tests;
