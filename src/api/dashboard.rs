//! The dashboard: static files, which `scripts/dashboard` builds and this program contains.
//!
//! The files use nothing but the public API. A strict content security policy (CSP) permits only
//! scripts and styles of this node. Components that add a style at run time need the nonce of the
//! response. This module must not know the pages of the dashboard.

use std::borrow::Cow;

use axum::{
    Extension, Router,
    extract::Path,
    http::{HeaderName, header},
    response::{Html, IntoResponse, Redirect, Response},
    routing::get,
};
use rust_embed::{Embed, EmbeddedFile};

use super::{App, admission::budget::Shared, problem};
use crate::secrets;

/// The output of `scripts/dashboard`.
#[derive(Embed)]
#[folder = "dashboard/dist"]
#[allow_missing = true]
struct Files;

const INDEX: &str = "index.html";
/// Replaced by the nonce of each response.
const NONCE: &str = "__NONCE__";

/// The page of a program that was built without the dashboard.
const MISSING: &str = "<!doctype html><html lang=\"en\"><title>AuthRAI</title><h1>No dashboard</h1>\
    <p>This program was built without the dashboard. Run <code>scripts/dashboard</code>, and build \
    the program again. The API works, and <a href=\"/docs\">its documentation</a> too.</html>";

pub(super) fn router() -> Router<App> {
    Router::new()
        .route("/dashboard", get(|| async { index(Files::get(INDEX).map(|file| file.data)) }))
        .route("/dashboard/", get(|| async { Redirect::permanent("/dashboard") }))
        .route("/dashboard/{*path}", get(file))
}

async fn file(Path(path): Path<String>) -> Response {
    match Files::get(&path) {
        Some(file) if path != INDEX => asset(&path, file),
        // The pages of the dashboard have paths without a file.
        _ if !path.starts_with("assets/") => index(Files::get(INDEX).map(|file| file.data)),
        _ => problem::no_such_route().into_response(),
    }
}

/// Returns a file whose name contains a hash of its content.
fn asset(path: &str, file: EmbeddedFile) -> Response {
    let kind = match path.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("woff2") => "font/woff2",
        _ => "application/octet-stream",
    };
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    // These bytes are part of the program, and need no memory of their own.
    (Extension(Shared), headers, file.data).into_response()
}

/// Returns the start page, or one that names the command which builds it.
fn index(page: Option<Cow<'static, [u8]>>) -> Response {
    let Some(page) = page else {
        return Html(MISSING).into_response();
    };
    let nonce = hex::encode(*secrets::random::<16>());
    let page = String::from_utf8_lossy(&page).replace(NONCE, &nonce);
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; img-src 'self' \
         data:; font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'"
    );
    let headers: [(HeaderName, &str); 5] = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, &policy),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, page).into_response()
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    async fn text(response: Response) -> String {
        let body = response.into_body().collect().await.unwrap().to_bytes();
        String::from_utf8(body.to_vec()).unwrap()
    }

    #[tokio::test]
    async fn a_program_without_the_dashboard_names_the_command_that_builds_it() {
        assert!(text(index(None)).await.contains("scripts/dashboard"));
    }

    #[tokio::test]
    async fn each_page_permits_only_scripts_of_this_node_and_styles_with_its_own_nonce() {
        let page = || index(Some(Cow::Borrowed(b"<meta content=__NONCE__>")));
        let policy = |page: &Response| {
            page.headers()[header::CONTENT_SECURITY_POLICY].to_str().unwrap().to_owned()
        };
        let (first, second) = (page(), page());
        let first_policy = policy(&first);
        assert_ne!(first_policy, policy(&second));
        let (_, rest) = first_policy.split_once("'nonce-").unwrap();
        let (nonce, _) = rest.split_once('\'').unwrap();
        assert!(first_policy.starts_with("default-src 'none'; script-src 'self'; "));
        assert_eq!(text(first).await, format!("<meta content={nonce}>"));
    }
}
