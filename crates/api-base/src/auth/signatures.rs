//! Checks a JWT's signature against a set of keys.
//!
//! This can be expensive, since the tenant controls the number of keys and anyone can send a JWT.
//! Cheap checks are queued on the request threads, and the rest run on the CPU pool.

use authrai_protocol::oauth::Jws;
use authrai_token::{NamedKey, PublicKey};

use crate::{app::App, limits, problem::Problem, request::client::RateLimitKey};

/// Returns whether any of `keys` signed the JWT.
///
/// # Errors
///
/// If the client has too many requests in flight.
pub async fn is_signed_by_any(
    app: &App,
    limit_key: RateLimitKey,
    jws: &Jws<'_>,
    keys: Vec<PublicKey>,
) -> Result<bool, Problem> {
    let is_short =
        keys.is_empty() || keys.len() <= limits::SHORT_KEYS_MAX && jws.is_quick_to_check();
    if is_short {
        return app.signature_checks.run(limit_key, || check(jws, &keys)).await;
    }

    let text = jws.compact.to_owned();
    let job = app
        .input_queue
        .run(limit_key, move || Jws::read(&text, text.len()).iter().any(|jws| check(jws, &keys)));
    Box::pin(job).await
}

fn check(jws: &Jws<'_>, keys: &[PublicKey]) -> bool {
    keys.iter().any(|key| jws.is_signed_by(key))
}

/// Like [`is_signed_by_any`], but tries only the key matching `kid`, if the JWT has one.
///
/// # Errors
///
/// See [`is_signed_by_any`].
pub async fn is_signed_by_named(
    app: &App,
    limit_key: RateLimitKey,
    jws: &Jws<'_>,
    keys: &[NamedKey],
) -> Result<bool, Problem> {
    let named = keys.iter().filter(|key| jws.key_id.is_none() || key.id == jws.key_id);
    is_signed_by_any(app, limit_key, jws, named.map(|key| key.key.clone()).collect()).await
}
