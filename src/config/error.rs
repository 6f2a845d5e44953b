//! Errors in a configuration: all at once, each with its position, and never with the value of a
//! secret.

use std::path::PathBuf;

use super::key::{Key, Origin};

/// All errors in a configuration, one in each line.
#[derive(Debug, thiserror::Error)]
#[error("{}", .problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct ConfigError {
    /// At least one error.
    pub problems: Vec<Problem>,
}

/// One error in a configuration.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The file could not be read.
    #[error(
        "cannot read the configuration file {}: {why}. Check the path, or leave out --config to \
         run on defaults and environment variables",
        .path.display()
    )]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the system.
        why: String,
    },
    /// The file is not TOML.
    #[error("{}:{line}: this is not valid TOML: {why}", .path.display())]
    NotToml {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The error of the parser.
        why: String,
    },
    /// A key that does not exist.
    #[error("{origin}: there is no configuration key `{name}`{}", suggestion(.nearest.as_deref()))]
    UnknownKey {
        /// The key or the environment variable.
        name: String,
        /// The position.
        origin: Origin,
        /// The most similar key.
        nearest: Option<String>,
    },
    /// An invalid value.
    #[error("{origin}: `{key}` is {found}, but it must be {expected}")]
    BadValue {
        key: &'static str,
        /// The position of the value.
        origin: Origin,
        /// The value, or a text without it for a secret.
        found: String,
        /// A description of valid values.
        expected: String,
    },
    /// A key that only `authrai dev` accepts.
    #[error("{origin}: `{key}` is for `authrai dev` only; remove it")]
    DevOnly {
        key: &'static str,
        /// The position.
        origin: Origin,
    },
}

impl Problem {
    /// Returns the error for the invalid value `found`, without that value if the key is secret.
    pub(super) fn bad_value(key: &Key, origin: Origin, found: String) -> Self {
        let found = if key.secret { "set to something else".to_owned() } else { found };
        Self::BadValue { key: key.name, origin, found, expected: key.expectation() }
    }
}

fn suggestion(nearest: Option<&str>) -> String {
    match nearest {
        Some(name) => format!("; did you mean `{name}`?"),
        None => "; `authrai config reference` lists them all".to_owned(),
    }
}
