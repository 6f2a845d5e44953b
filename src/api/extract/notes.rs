//! Data about one request that its extractors leave for each other and for the request layer.
//!
//! Only a request with an `Authorization` header or a cookie, or to an OAuth endpoint, has notes; the others have no data
//! to share.

use std::sync::{Arc, OnceLock};

use authrai_core::Hash;
use axum::http::Extensions;

use super::client::Client;
use crate::api::admission::rate::RateStatus;

/// The notes of one request.
#[derive(Debug, Default)]
pub struct Notes {
    /// The status of the caller's rate limit, if the caller has proved its identity.
    pub rate: OnceLock<RateStatus>,
    /// The client whose budget holds the answer, if the key is valid.
    pub client: OnceLock<Client>,
    /// Set if an agent or an identity provider has failed to authenticate itself.
    pub failure: OnceLock<()>,
    /// The digest of the body.
    pub body: OnceLock<Hash>,
}

impl Notes {
    /// Returns the notes in these extensions, or new ones that no other code sees.
    pub fn of(extensions: &Extensions) -> Arc<Self> {
        extensions.get::<Arc<Self>>().cloned().unwrap_or_default()
    }
}
