//! Maps a request to a session, and to the handshake for that session's process.
//!
//! A session's ID encodes its handshake parameters. A session therefore needs no memory while it
//! has no process, and survives any stop, crash or reload. Callers cannot forge an ID, because the
//! gateway seals it with an HMAC.

use authrai_sys::mint;
use axum::http::HeaderMap;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::{Value, json};

use crate::mcp_names::{
    HAS_FORMS, MODERN, SESSION, VERSION, capabilities, legacy_handshake, modern_handshake,
};

/// The session that a request belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Session {
    Id(String),
    /// A client that skipped `initialize`, as stateless HTTP servers allow.
    Implicit,
    /// A version without sessions. Hosts with different capabilities get different processes, since
    /// a server that remembers the wrong ones may stop asking for confirmation.
    Modern {
        has_forms: bool,
    },
}

impl Session {
    /// Returns the ID of a new session, given the parameters of its `initialize`.
    pub fn new_id(params: &str) -> String {
        format!("{}.{}", hex::encode(mint::salt()), URL_SAFE_NO_PAD.encode(params))
    }

    pub fn of(headers: &HeaderMap) -> Self {
        match headers.get(SESSION) {
            Some(id) => Self::Id(String::from_utf8_lossy(id.as_bytes()).into_owned()),
            None if headers.get(VERSION).is_some_and(|version| version == MODERN) => {
                Self::Modern { has_forms: headers.contains_key(HAS_FORMS) }
            }
            None => Self::Implicit,
        }
    }

    pub fn is_modern(&self) -> bool {
        matches!(self, Self::Modern { .. })
    }

    /// Returns the parameters of a process's first request, or `None` if the ID is from an HTTP
    /// server that this upstream has replaced.
    pub fn handshake(&self) -> Option<Value> {
        Some(match self {
            Self::Id(id) => {
                let (_, params) = id.split_once('.')?;
                serde_json::from_slice(&URL_SAFE_NO_PAD.decode(params).ok()?).ok()?
            }
            Self::Implicit => legacy_handshake(&json!({})),
            Self::Modern { has_forms } => modern_handshake(&capabilities(*has_forms)),
        })
    }
}
