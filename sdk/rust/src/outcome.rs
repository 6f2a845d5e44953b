//! A node's result for one verification or call.

use serde::{Deserialize, Deserializer, de::Error};
use serde_json::{Value, value::RawValue};

use crate::caller::Caller;

/// Nearly every result names a caller, and is read without building a [`Value`].
pub(crate) enum Outcome {
    WithCaller(Box<Caller>),
    /// An invalid token, a call that may not run, or an error.
    Other(Value),
}

impl<'de> Deserialize<'de> for Outcome {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(deserializer)?;
        serde_json::from_str(json.get())
            .map(Self::WithCaller)
            .or_else(|_| serde_json::from_str(json.get()).map(Self::Other))
            .map_err(D::Error::custom)
    }
}
