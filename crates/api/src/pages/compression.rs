//! Content negotiation for static files, which the binary embeds only in compressed form.

use std::collections::BTreeMap;
use std::io::{self, Read};

use authrai_api_base::problem;
use axum::{
    body::{self, Bytes},
    http::{HeaderMap, HeaderValue, header},
    response::{IntoResponse, Response},
};
use flate2::bufread::GzDecoder;
use parking_lot::Mutex;

/// The files decompressed so far, keyed by their compressed content.
///
/// Responses share these buffers, so clients cannot make a node repeat the work or hold copies.
static DECOMPRESSED: Mutex<BTreeMap<Bytes, Bytes>> = Mutex::new(BTreeMap::new());

/// Whether `Accept-Encoding` lists `coding` with a nonzero weight (RFC 9110, section 12.5.3).
pub(super) fn accepts(request: &HeaderMap, coding: &str) -> bool {
    request
        .get_all(header::ACCEPT_ENCODING)
        .into_iter()
        .filter_map(|line| line.to_str().ok())
        .flat_map(|line| line.split(','))
        .any(|offer| {
            let (name, weight) = offer.split_once(';').unwrap_or((offer, "q=1"));
            name.trim().eq_ignore_ascii_case(coding) && weight.contains(|c| matches!(c, '1'..='9'))
        })
}

/// Decompresses a gzipped response unless the client accepts gzip, as every browser does.
///
/// The result is cached forever, so the body must be an embedded file.
pub async fn negotiate(request: HeaderMap, mut response: Response) -> Response {
    let Some(coding) = response.headers().get(header::CONTENT_ENCODING) else {
        return response;
    };
    let is_acceptable = coding != "gzip" || accepts(&request, "gzip");

    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if is_acceptable {
        return response;
    }

    decompress(response).await.unwrap_or_else(|error| {
        tracing::error!(%error, "cannot decompress an embedded file");
        problem::internal_error().into_response()
    })
}

async fn decompress(response: Response) -> io::Result<Response> {
    let (mut head, body) = response.into_parts();
    head.headers.remove(header::CONTENT_ENCODING);
    head.headers.remove(header::CONTENT_LENGTH);

    let compressed = body::to_bytes(body, usize::MAX).await.map_err(io::Error::other)?;
    Ok(Response::from_parts(head, gunzip_cached(compressed)?.into()))
}

fn gunzip_cached(compressed: Bytes) -> io::Result<Bytes> {
    let mut cache = DECOMPRESSED.lock();
    if let Some(content) = cache.get(&compressed) {
        return Ok(content.clone());
    }

    let mut content = Vec::new();
    GzDecoder::new(compressed.as_ref()).read_to_end(&mut content)?;

    let content = Bytes::from(content);
    cache.insert(compressed, content.clone());
    Ok(content)
}

#[cfg(test)]
mod tests {
    use flate2::{Compression, bufread::GzEncoder};

    use super::*;

    const CONTENT: &[u8] = b"export default 1";

    async fn fetch(accept_encoding: &'static str) -> (HeaderMap, Bytes) {
        let mut file = Vec::new();
        GzEncoder::new(CONTENT, Compression::fast()).read_to_end(&mut file).unwrap();
        let response = ([(header::CONTENT_ENCODING, "gzip")], file).into_response();

        let mut request = HeaderMap::new();
        request.insert(header::ACCEPT_ENCODING, HeaderValue::from_static(accept_encoding));

        let (head, body) = negotiate(request, response).await.into_parts();
        (head.headers, body::to_bytes(body, usize::MAX).await.unwrap())
    }

    #[tokio::test]
    async fn only_clients_that_accept_gzip_receive_it() {
        for (offers, is_compressed) in
            [("br, GZIP;q=0.5", true), ("gzip;q=0", false), ("identity", false), ("", false)]
        {
            let (headers, body) = fetch(offers).await;
            assert_eq!(headers.contains_key(header::CONTENT_ENCODING), is_compressed, "{offers}");
            assert_eq!(headers[header::VARY], "Accept-Encoding");
            assert_eq!(body != CONTENT, is_compressed, "{offers}");
        }
    }

    #[tokio::test]
    async fn responses_share_one_decompressed_copy() {
        let (_, first) = fetch("identity").await;
        let (_, second) = fetch("identity").await;
        assert_eq!(first.as_ptr(), second.as_ptr());
    }
}
