//! Per-request data shared between extractors and the request layer.
//!
//! Notes are attached only to OAuth requests and requests with an `Authorization` header or cookie.
//! Other requests have no data to share.

use std::sync::{Arc, OnceLock};

use authrai_core::Hash;
use axum::http::Extensions;

use crate::{admission::rate::RateStatus, request::client::Client};

/// The notes of one request.
#[derive(Debug, Default)]
pub struct Notes {
    /// The authenticated caller's rate limit status.
    pub rate: OnceLock<RateStatus>,
    /// The client to charge for the response, if the key is valid.
    pub client: OnceLock<Client>,
    /// Set if an agent or identity provider failed to authenticate.
    pub failure: OnceLock<()>,
    /// The digest of the body.
    pub body: OnceLock<Hash>,
}

impl Notes {
    /// Returns the notes in `extensions`, or a new unshared set.
    pub fn of(extensions: &Extensions) -> Arc<Self> {
        extensions.get::<Arc<Self>>().cloned().unwrap_or_default()
    }
}
