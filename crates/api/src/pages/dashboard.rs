//! Serves the dashboard's static files, which `scripts/dashboard` builds and the binary embeds.
//!
//! The dashboard uses only the public API. A strict Content Security Policy (CSP) allows only
//! same-origin scripts and styles. Components that inject styles at run time need the response's
//! nonce.

use std::borrow::Cow;

use authrai_api_base::{admission::budget::Shared, app::App, problem};
use axum::{
    Extension, Router,
    http::{HeaderMap, HeaderName, Uri, header},
    response::{AppendHeaders, Html, IntoResponse, Response},
    routing::get,
};
use rust_embed::Embed;

use super::compression;

/// The output of `scripts/dashboard`.
#[derive(Embed)]
#[folder = "../../dashboard/dist"]
#[allow_missing = true]
struct Files;

type Content = Cow<'static, [u8]>;

/// Placeholder for the per-response nonce.
const NONCE: &str = "__NONCE__";
/// The only asset without a content hash in its name, because server-rendered pages also load it.
const FONT: &str = "inter.woff2";

/// The page served if the binary was built without the dashboard.
const MISSING: &str = "<!doctype html><html lang=\"en\"><title>AuthRAI</title><h1>No \
                       dashboard</h1><p>This binary was built without the dashboard. Run \
                       <code>scripts/dashboard</code> and rebuild. The API and <a \
                       href=\"/docs\">its documentation</a> are still available.</html>";

pub fn router() -> Router<App> {
    Router::new()
        .route("/dashboard", get(serve))
        .route("/dashboard/", get(serve))
        .route("/dashboard/{*path}", get(serve))
}

/// Serves an asset, or the index page for any other path, since routing is client-side.
async fn serve(uri: Uri, request: HeaderMap) -> Response {
    let Some(name) = uri.path().strip_prefix("/dashboard/assets/") else {
        return index(embedded("index.html"));
    };

    let response = asset(name, &request, |name| embedded(&format!("assets/{name}")));
    compression::negotiate(request, response).await
}

fn embedded(path: &str) -> Option<Content> {
    Files::get(path).map(|file| file.data)
}

/// Returns an asset in Brotli if the client accepts it, and otherwise in gzip.
///
/// Fonts and images are stored and sent without a content coding.
fn asset(name: &str, request: &HeaderMap, find: impl Fn(&str) -> Option<Content>) -> Response {
    let (coding, content) = if compression::accepts(request, "br")
        && let Some(content) = find(&format!("{name}.br"))
    {
        (Some("br"), content)
    } else if let Some(content) = find(&format!("{name}.gz")) {
        (Some("gzip"), content)
    } else if let Some(content) = find(name) {
        (None, content)
    } else {
        return problem::no_such_route().into_response();
    };

    let kind = match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("woff2") => "font/woff2",
        _ => "application/octet-stream",
    };
    let caching =
        if name == FONT { "public, max-age=86400" } else { "public, max-age=31536000, immutable" };
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, caching),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    let coding = AppendHeaders(coding.map(|coding| (header::CONTENT_ENCODING, coding)));

    // These bytes are embedded in the binary and need no extra memory.
    (Extension(Shared), headers, coding, content).into_response()
}

/// Returns the index page, or build instructions if it is missing.
fn index(page: Option<Content>) -> Response {
    let Some(page) = page else {
        return Html(MISSING).into_response();
    };

    let nonce = hex::encode(*authrai_secrets::random::<16>());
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

    /// Requests a stub asset whose content is its name.
    fn ask(name: &str, accept_encoding: &str) -> Response {
        let request =
            HeaderMap::from_iter([(header::ACCEPT_ENCODING, accept_encoding.parse().unwrap())]);
        let names = ["a.js.br", "a.js.gz", FONT];
        asset(name, &request, |name| names.contains(&name).then(|| name.as_bytes().to_vec().into()))
    }

    #[tokio::test]
    async fn assets_use_the_smallest_accepted_encoding() {
        for (name, offers, file, coding) in [
            ("a.js", "gzip, deflate, br, zstd", "a.js.br", Some("br")),
            ("a.js", "GZIP;q=0.5", "a.js.gz", Some("gzip")),
            ("a.js", "br ; q=0.000, gzip", "a.js.gz", Some("gzip")),
            ("a.js", "gzip, brx", "a.js.gz", Some("gzip")),
            (FONT, "gzip, br", FONT, None),
        ] {
            let response = ask(name, offers);
            let value = |name| response.headers().get(name).map(|value| value.to_str().unwrap());
            assert_eq!(value(header::CONTENT_ENCODING), coding, "{offers}");
            assert_ne!(value(header::CONTENT_TYPE), Some("application/octet-stream"));
            assert_eq!(value(header::CACHE_CONTROL).unwrap().contains("immutable"), name != FONT);
            assert_eq!(text(response).await, file);
        }
        assert_eq!(ask("b.js", "br").status(), 404);
    }

    #[tokio::test]
    async fn missing_dashboard_shows_the_build_command() {
        assert!(text(index(None)).await.contains("scripts/dashboard"));
    }

    #[tokio::test]
    async fn csp_allows_only_own_scripts_and_styles_with_a_fresh_nonce() {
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
