//! Rejects requests that a proxy and this node could parse differently (request smuggling).

use authrai_net::server::AmbiguousLength;
use axum::{
    body::HttpBody,
    http::{HeaderMap, Request, Version, header},
};

use crate::problem::{Code, Problem};

/// Checks a request's framing, host and encoding.
///
/// # Errors
///
/// A problem describing the first failed check.
pub fn check<B: HttpBody>(request: &Request<B>) -> Result<(), Problem> {
    if request.extensions().get::<AmbiguousLength>().is_some() {
        return Err(Code::BAD_REQUEST.problem(
            "The request's length is ambiguous: it has both Content-Length and Transfer-Encoding, \
             or a chunk or trailer line does not end in CRLF. No changes were made.",
        ));
    }

    if has_several_hosts(request) {
        return Err(Code::BAD_REQUEST.problem(
            "The request specifies more than one host. No changes were made. Send one Host \
             header, or one :authority in HTTP/2.",
        ));
    }

    // Ignore the encoding if there is no body: a forward-auth proxy copies the original request's
    // headers but not its body.
    if !request.body().is_end_stream() && !is_identity(request.headers()) {
        return Err(Code::UNSUPPORTED_ENCODING.problem(
            "This API does not support Content-Encoding in requests. No changes were made. Send \
             the body unencoded.",
        ));
    }
    Ok(())
}

/// Whether `Host` is repeated, or differs from HTTP/2's `:authority`.
fn has_several_hosts<B>(request: &Request<B>) -> bool {
    let mut hosts = request.headers().get_all(header::HOST).iter();
    let Some(host) = hosts.next() else { return false };
    if hosts.next().is_some() {
        return true;
    }

    request.version() == Version::HTTP_2
        && request.uri().authority().is_some_and(|authority| {
            !host.as_bytes().eq_ignore_ascii_case(authority.as_str().as_bytes())
        })
}

/// Whether the body is unencoded (RFC 9110, section 8.4).
fn is_identity(headers: &HeaderMap) -> bool {
    headers
        .get_all(header::CONTENT_ENCODING)
        .iter()
        .flat_map(|value| value.as_bytes().split(|byte| *byte == b','))
        .map(<[u8]>::trim_ascii)
        .all(|coding| coding.is_empty() || coding.eq_ignore_ascii_case(b"identity"))
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    fn code(version: Version, uri: &str, headers: &[(&str, &str)]) -> Option<&'static str> {
        let mut request = Request::new(Body::from("x"));
        *request.version_mut() = version;
        *request.uri_mut() = uri.parse().expect("a URI");
        for (name, value) in headers {
            let name: axum::http::HeaderName = name.parse().expect("a name");
            request.headers_mut().append(name, value.parse().expect("a value"));
        }
        check(&request).err().map(|problem| problem.code.name)
    }

    #[test]
    fn a_request_has_one_host_and_no_coding() {
        let (one, two) = (Version::HTTP_11, Version::HTTP_2);
        let bad = Some("bad_request");
        for (version, uri, headers, expected) in [
            (one, "/", &[("host", "a")][..], None),
            (one, "/", &[("host", "a"), ("host", "a")], bad),
            (one, "http://b/", &[("host", "a")], None),
            (two, "http://a/", &[], None),
            (two, "http://a/", &[("host", "A")], None),
            (two, "http://a/", &[("host", "b")], bad),
            (one, "/", &[("content-encoding", "identity")], None),
            (one, "/", &[("content-encoding", "gzip")], Some("unsupported_encoding")),
            (one, "/", &[("content-encoding", "identity, br")], Some("unsupported_encoding")),
            (two, "/", &[("content-encoding", "x")], Some("unsupported_encoding")),
        ] {
            assert_eq!(code(version, uri, headers), expected, "{version:?} {uri} {headers:?}");
        }
    }

    #[test]
    fn a_request_without_a_body_can_have_any_coding() {
        let request = Request::builder().header("content-encoding", "gzip");
        assert!(check(&request.body(Body::empty()).expect("a request")).is_ok());
    }
}
