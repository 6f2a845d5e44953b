//! Fields that were added after the first release.

use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::Error};

use crate::version::{Version, layout};

/// A field that was added in `VERSION`. It can appear anywhere in a stored struct or tuple.
///
/// While it holds `T::default()`, it is *unused*: the enclosing item has the same bytes, length and
/// hash as in releases without the field. Any other value raises the item to `VERSION`, which older
/// releases reject. The default must therefore never change.
///
/// In JSON, the field is a plain `T`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Since<const VERSION: u32, T>(T);

impl<const VERSION: u32, T: Default + PartialEq> Since<VERSION, T> {
    const ADDED_IN: Version = Version::since(VERSION);

    /// Wraps a value that a caller requested. Until `VERSION` is active, a command that uses the
    /// field is rejected.
    pub const fn new(value: T) -> Self {
        Self(value)
    }

    /// Wraps a value that the node supplies by itself, such as part of a peer message. The field
    /// stays unused until the cluster's `active` version reaches `VERSION`.
    pub fn if_active(active: Version, value: T) -> Self {
        if active >= Self::ADDED_IN { Self(value) } else { Self::default() }
    }

    /// Returns the value, so that a command's field can be copied into a record.
    pub const fn get_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<const VERSION: u32, T> Deref for Since<VERSION, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<const VERSION: u32, T: Serialize + Default + PartialEq> Serialize for Since<VERSION, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() || layout() >= Self::ADDED_IN {
            return self.0.serialize(serializer);
        }

        // This layout has no place for the field. If it is used, this pass ends, and the codec starts
        // over in a layout that does.
        if self.0 != T::default() {
            Self::ADDED_IN.require();
            return Err(S::Error::custom(""));
        }
        serializer.serialize_unit()
    }
}

impl<'de, const VERSION: u32, T> Deserialize<'de> for Since<VERSION, T>
where
    T: Deserialize<'de> + Default + PartialEq,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() || layout() >= Self::ADDED_IN {
            return T::deserialize(deserializer).map(Self);
        }
        Ok(Self::default())
    }
}

#[cfg(test)]
mod tests;
