//! Compresses a forwarded response that would not fit in a message between nodes. A plan lists every
//! change and every tool's rules, so it can be several times as large as its request.

use std::io::{self, Read};

use authrai_node::limits::{FORWARDED_RESPONSE_MAX_BYTES, FORWARDED_UNCOMPRESSED_MAX_BYTES};
use axum::{
    body::{Body, Bytes, to_bytes},
    http::{HeaderValue, header::CONTENT_ENCODING},
    response::Response,
};
use flate2::{
    Compression,
    bufread::{GzDecoder, GzEncoder},
};

const GZIP: HeaderValue = HeaderValue::from_static("gzip");

/// Reads a voter's response, and compresses it if necessary. Fails if it still does not fit.
pub async fn pack(response: Response) -> io::Result<Response<Bytes>> {
    let (mut parts, body) = response.into_parts();
    let mut body =
        to_bytes(body, FORWARDED_UNCOMPRESSED_MAX_BYTES).await.map_err(io::Error::other)?;

    if body.len() > FORWARDED_RESPONSE_MAX_BYTES {
        let encoder = GzEncoder::new(io::Cursor::new(body), Compression::fast());
        body = read(encoder, FORWARDED_RESPONSE_MAX_BYTES).await?;
        parts.headers.insert(CONTENT_ENCODING, GZIP);
    }
    Ok(Response::from_parts(parts, body))
}

/// Reverses [`pack`].
pub async fn unpack(response: Response<Bytes>) -> io::Result<Response> {
    let (mut parts, mut body) = response.into_parts();

    if parts.headers.get(CONTENT_ENCODING) == Some(&GZIP) {
        let decoder = GzDecoder::new(io::Cursor::new(body));
        body = read(decoder, FORWARDED_UNCOMPRESSED_MAX_BYTES).await?;
        parts.headers.remove(CONTENT_ENCODING);
    }
    Ok(Response::from_parts(parts, Body::from(body)))
}

/// Reads at most `max` bytes, on a thread that serves no requests.
async fn read(reader: impl Read + Send + 'static, max: usize) -> io::Result<Bytes> {
    let reading = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        if reader.take(max as u64 + 1).read_to_end(&mut bytes)? > max {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        Ok(bytes.into())
    });
    reading.await?
}
