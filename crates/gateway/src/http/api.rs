//! Serves an HTTP upstream: matches a request to an operation, has it decided, and forwards it.

use std::collections::BTreeMap;

use authrai_client::{Call, Decision};
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header},
    response::Response,
};
use futures_util::{StreamExt, stream};
use serde_json::{Map, Value};
use url::Url;

use super::{
    links::Links,
    operations::{Operation, Operations},
    target::Target,
};
use crate::{
    declared::{DeclaredTool, ToolsFileError},
    endpoint::Outgoing,
    exchange::Exchange,
    rejection::{Rejection, quote},
    reply::Reply,
};

/// The request headers that are forwarded. Rules cannot see headers, so these only select a
/// representation or add a precondition.
const FORWARDED: [HeaderName; 7] = [
    header::ACCEPT,
    header::IF_MATCH,
    header::IF_NONE_MATCH,
    header::IF_MODIFIED_SINCE,
    header::IF_UNMODIFIED_SINCE,
    header::IF_RANGE,
    header::RANGE,
];

/// The response headers that are relayed, besides those for rate limits.
const RELAYED: [&str; 7] = [
    "accept-ranges",
    "content-disposition",
    "content-language",
    "content-range",
    "etag",
    "last-modified",
    "x-request-id",
];

/// How many dots in a path's last segment are tried as the start of an extension.
const DOTS_MAX: usize = 8;

/// An HTTP upstream's operations, most specific first.
pub struct Api(Vec<Operation>);

impl Api {
    pub(crate) fn new(file: Operations) -> Result<Self, ToolsFileError> {
        file.compile().map(Self)
    }

    pub(crate) fn scopes(&self) -> BTreeMap<String, String> {
        let callable = self.0.iter().filter(|operation| !operation.settings.hidden);
        callable
            .map(|operation| (operation.name.clone(), operation.settings.scope.clone()))
            .collect()
    }

    /// Returns the tools of the upstream's resource, sorted by name.
    pub(crate) fn declared(&self) -> Vec<DeclaredTool> {
        let mut tools: Vec<_> = self.0.iter().map(Operation::declared).collect();
        tools.sort_by(|left, right| left.name.cmp(&right.name));
        tools
    }

    pub(crate) async fn serve(
        &self,
        mut exchange: Exchange,
        request: Request,
    ) -> Result<Response, Rejection> {
        let (parts, body) = request.into_parts();
        let path = parts.uri.path().strip_prefix(&exchange.upstream.path).unwrap_or_default();
        let target = Target::parse(path, parts.uri.query().unwrap_or_default());
        let target = target.map_err(Rejection::bad_request)?;
        let (operation, values) = self
            .find(&parts.method, &target)
            .ok_or_else(|| unlisted(&exchange.upstream.endpoint.name, &parts.method, path))?;
        exchange.require(&operation.settings.scope)?;
        let body = exchange.read_json(&parts.headers, body).await?;
        let arguments = exchange.validate(|| operation.arguments(&values, &target, body)).await?;
        let call = Call::new(&operation.name, &arguments);
        admit(exchange.decide(&operation.name, &operation.settings.scope, call).await?)?;

        let url =
            url_of(&exchange.upstream.endpoint.url, &operation.template.render(&values), &target);
        let json = arguments.get("body").map(Value::to_string);
        drop(arguments);
        let (method, headers) = (operation.method.clone(), forwarded(&parts.headers));
        let reply = exchange.forward(Outgoing { method, url: url.clone(), headers, json }).await?;
        self.relay(reply, &url).await
    }

    /// Returns the operation for a request, with the values of its path variables.
    ///
    /// An upstream may ignore case and file extensions. So if `/users/admin` is an operation,
    /// `/users/ADMIN` and `/users/admin.json` must not match `/users/{id}`. They match nothing.
    fn find(&self, method: &Method, target: &Target) -> Option<(&Operation, Map<String, Value>)> {
        let fold = |it: &String| it.to_uppercase().to_lowercase();
        let folded = Vec::from_iter(target.segments.iter().map(fold));
        let (last, parents) = folded.split_last()?;
        let dots = last.match_indices('.').map(|(at, _)| at).filter(|at| *at > 0).take(DOTS_MAX);
        let ends = dots.chain([last.len()]);
        let paths = Vec::from_iter(ends.map(|end| [parents, &[last[..end].to_owned()]].concat()));
        let matches = |it: &&Operation| {
            it.method == method && paths.iter().any(|path| it.lowercase.capture(path).is_some())
        };
        // A hidden operation keeps its route, so that its requests cannot reach a broader one.
        let operation = self.0.iter().find(matches).filter(|found| !found.settings.hidden)?;
        Some((operation, operation.template.capture(&target.segments)?))
    }

    async fn relay(&self, mut reply: Reply, requested: &Url) -> Result<Response, Rejection> {
        let length = reply.headers().get(header::CONTENT_LENGTH).map(HeaderValue::as_bytes);
        let has_length = length.is_some_and(|it| it.iter().all(u8::is_ascii_digit))
            && !reply.headers().contains_key(header::TRANSFER_ENCODING);
        let mut response = reply.head(|name| {
            RELAYED.contains(&name.as_str())
                || name.as_str().trim_start_matches("x-").starts_with("ratelimit")
                || (name == header::CONTENT_LENGTH && has_length)
        });
        response.headers_mut().extend(self.links(&reply, requested));
        // The start is masked as a whole, in case the secret spans two of its chunks.
        let start = match reply.is_short() || !reply.status().is_success() {
            true => Some(Ok(reply.start().await?)),
            false => None,
        };
        *response.body_mut() = Body::from_stream(stream::iter(start).chain(reply.into_chunks()));
        Ok(response)
    }

    /// Returns the rewritten `Location` and `Link` headers.
    fn links(&self, reply: &Reply, requested: &Url) -> Vec<(HeaderName, HeaderValue)> {
        let upstream = &reply.upstream;
        let links = Links { base: &upstream.endpoint.url, requested, public: &upstream.url };
        let is_listed = |path: &str| {
            Target::parse(path, "").is_ok_and(|it| self.find(&Method::GET, &it).is_some())
        };
        let rewrite = |(name, value): (&HeaderName, &HeaderValue)| {
            let rewritten = match name.as_str() {
                "location" => links.location(reply.masked(value).to_str().ok()?),
                "link" => links.link(reply.masked(value).to_str().ok()?, is_listed),
                _ => None,
            };
            Some((name.clone(), rewritten?.try_into().ok()?))
        };
        reply.headers().iter().filter_map(rewrite).collect()
    }
}

/// Builds the upstream URL. It keeps any query of the base URL.
fn url_of(base: &Url, path: &str, target: &Target) -> Url {
    let mut url = base.clone();
    url.set_path(&format!("{}{path}", base.path().trim_end_matches('/')));
    let query =
        Vec::from_iter(target.encoded_query().into_iter().chain(base.query().map(Into::into)));
    url.set_query((!query.is_empty()).then(|| query.join("&")).as_deref());
    url
}

fn forwarded(headers: &HeaderMap) -> HeaderMap {
    FORWARDED
        .into_iter()
        .filter_map(|name| Some((name.clone(), headers.get(name)?.clone())))
        .collect()
}

fn unlisted(upstream: &str, method: &Method, path: &str) -> Rejection {
    let hint = match path.rsplit('/').next().is_some_and(|last| last.contains(':')) {
        true => " In a route's last segment, {*name} matches a colon, but {name} does not.",
        false => "",
    };
    let detail = format!(
        "{} is not an operation of {upstream}. To allow it, add or unhide it in {upstream}.tools.yaml, run \
         `authrai apply` and reload the gateway.{hint}",
        quote(&format!("{method} {path}"))
    );
    Rejection::new(StatusCode::FORBIDDEN, "operation_not_listed", detail)
}

/// Turns any decision but `allowed` into an error status, since clients take a 2xx for success.
fn admit(decision: Decision) -> Result<(), Rejection> {
    Err(match decision {
        Decision::Allowed { .. } => return Ok(()),
        Decision::Pending { approval_id, approval_url, expires_at, .. } => {
            let detail = format!(
                "The request has not run, because a person must approve it at {approval_url}. \
                 Once it is approved, send exactly the same request again."
            );
            Rejection::new(StatusCode::FORBIDDEN, "approval_required", detail)
                .with("approval_id", approval_id)
                .with("approval_url", approval_url)
                .with("expires_at", expires_at)
        }
        Decision::Throttled { message, retry_after, remaining, .. } => {
            Rejection::new(StatusCode::TOO_MANY_REQUESTS, "call_throttled", message)
                .with("remaining", remaining)
                .with_header(header::RETRY_AFTER, retry_after)
        }
        Decision::Denied { message, .. } => {
            Rejection::new(StatusCode::FORBIDDEN, "call_denied", message)
        }
    })
}
