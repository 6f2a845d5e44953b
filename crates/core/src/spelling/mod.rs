//! Targets and names, and the keys by which decisions match their spellings.
//!
//! A URL's normal form and a name's lowercase come from tables that change with the libraries and
//! the compiler. So the node that receives a request computes the key ([`current`]), the command
//! carries it, the record keeps it, and decisions compare bytes. Entries and records from before
//! [`crate::Gate::CarriedKeys`] hold only the text, and get their key from [`legacy`].
//!
//! `clippy.toml` keeps those tables out of the rest of the core.

pub mod current;
mod legacy;
#[cfg(test)]
mod tests;

use std::{borrow::Cow, fmt, ops::Deref, sync::Arc};

use authrai_token::target::Parts;
use serde::{Deserialize, Serialize};

pub(crate) use self::legacy::Raw;
use crate::{Since, audited::without_secrets, codec::stored_enum, limits};

stored_enum! {
    /// The key of the text that it is stored with.
    #[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum MatchKey {
        /// The text was written before commands carried keys.
        #[default]
        1 => Legacy,
        /// The text is its own key.
        2 => Same,
        3 => Other(Arc<str>),
    }
}

impl MatchKey {
    fn new(text: &str, key: &str) -> Self {
        if key == text { Self::Same } else { Self::Other(key.into()) }
    }

    /// Returns the key of `raw`, which must be the text that this is stored with.
    pub(crate) fn of<'a>(&'a self, raw: Raw<'a>) -> Cow<'a, str> {
        match self {
            Self::Legacy => legacy::key(raw),
            Self::Same => raw.text().into(),
            Self::Other(key) => Cow::Borrowed(key),
        }
    }
}

/// Where a token is valid or a call runs: a URL or a name, as the request spelled it.
///
/// It gets its normal form when the request [enters the log](crate::token::RequestRef::for_log).
/// Equality covers that form, so compare spellings with [`Target::as_str`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    text: Arc<str>,
    normal: Since<3, MatchKey>,
}

impl Target {
    /// The longest normal form that a request can have.
    pub const NORMAL_MAX_BYTES: usize = size_of::<char>() * limits::TARGET_SERVICE_MAX_CHARS;

    /// Returns the target as it was spelled.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the form in which all spellings of a URL are equal.
    pub fn normal(&self) -> Cow<'_, str> {
        self.normal.of(Raw::Target(&self.text))
    }

    pub(crate) fn has_bounded_key(&self) -> bool {
        !matches!(&*self.normal, MatchKey::Other(key) if key.len() > Self::NORMAL_MAX_BYTES)
    }

    /// Returns the target as events record it. See [`without_secrets`].
    pub(crate) fn recorded(&self) -> Self {
        if !self.contains(['@', '?', '#']) {
            return self.clone();
        }

        let text = without_secrets(&self.text);
        if *self.normal == MatchKey::Legacy {
            return text.into();
        }

        // A normal form has a lone `/` as its path only before a query or a fragment.
        let mut normal = without_secrets(&self.normal());
        if Parts::of(&normal).is_some_and(|url| url.path == "/" && !url.host.is_empty()) {
            normal.pop();
        }
        Self { normal: Since::new(MatchKey::new(&text, &normal)), text: text.into() }
    }

    /// Returns the key, for a record that stores the text elsewhere.
    pub(crate) fn into_key(self) -> Since<3, MatchKey> {
        self.normal
    }

    /// Reverses [`Self::into_key`].
    pub(crate) fn with_key(text: &str, normal: Since<3, MatchKey>) -> Self {
        Self { text: text.into(), normal }
    }
}

impl From<&str> for Target {
    fn from(text: &str) -> Self {
        Self::with_key(text, Since::default())
    }
}

impl From<String> for Target {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl Deref for Target {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(formatter)
    }
}
