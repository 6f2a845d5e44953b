//! Fetches client ID metadata documents through the SSRF guard and this node's cache.

use std::sync::Arc;

use authrai_api_base::{app::App, caller_rate::count_write, problem::Problem};
use authrai_core::{
    grant::ClientProof,
    id::{OrgId, PersonId},
    limits::ISSUER_MAX_CHARS,
};
use authrai_net::outbound::{Fetcher, check_url};
use authrai_node::actors::{CacheError, FetchFailure, FetchResult};
use authrai_protocol::oauth::clients::ClientDocument;
use maud::html;

use crate::{
    limits::CLIENT_DOCUMENT_MAX_BYTES, oauth::consent::error::ConsentError,
    pages::layout::untrusted,
};

/// Returns the document at `url`. The caller must have checked that `org` allows the URL. A fetch
/// counts toward the rate limit of `person`.
///
/// # Errors
///
/// If there is no usable cached copy and the fetch fails.
pub async fn get(
    app: &App,
    org: OrgId,
    person: PersonId,
    url: &str,
) -> Result<Arc<ClientDocument>, ConsentError> {
    if let Some(document) = app.client_documents.fresh(url) {
        return Ok(document);
    }

    count_write(app, person.0, "attempts by one person to connect applications")?;
    let result = app
        .client_documents
        .get(org, url, |_| true, || fetch(app.trusted_keys.fetcher().clone(), url.to_owned()))
        .await;

    result.map_err(|error| match error {
        CacheError::Full(full) => ConsentError::Problem(Problem::limit_reached(
            full,
            "Too many requests are waiting for application metadata. Reload this page shortly.",
            "Too many of your organization's requests are waiting for application metadata. \
             Reload this page shortly.",
        )),
        CacheError::Fetch(failure) => unreadable(url, &failure),
    })
}

async fn fetch(fetcher: Fetcher, url: String) -> FetchResult<ClientDocument> {
    let fetched = fetcher
        .get_at_most(&url, CLIENT_DOCUMENT_MAX_BYTES)
        .await
        .map_err(|error| FetchFailure::of("the document of a client", &error))?;

    let document = ClientDocument::read(&url, &fetched.document).map_err(invalid)?;
    if let ClientProof::KeysAt(url) = &document.proof
        && (url.len() > ISSUER_MAX_CHARS || check_url(url, fetcher.private_hosts()).is_err())
    {
        return Err(invalid("its jwks_uri is too long, is not https, or has a private address"));
    }

    Ok((document, fetched.max_age_s))
}

fn invalid(cause: &'static str) -> FetchFailure {
    FetchFailure { cause, detail: cause.into(), is_permanent: true }
}

/// Builds the error for a failed fetch. It omits the response content, because any member can
/// choose the URL.
fn unreadable(url: &str, failure: &FetchFailure) -> ConsentError {
    let cause = html! {
        "The application's metadata document " code { (untrusted(url)) } " cannot be used: "
        (failure.cause) "."
        @if !failure.is_permanent { " This may be temporary, so reload this page in a minute." }
    };
    ConsentError::invalid("invalid_client", cause)
}
