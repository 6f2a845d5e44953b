//! HTTP/2 frames (RFC 9113) for requests that no client library would send.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// The type of a DATA frame.
pub const DATA: u8 = 0;
/// The type of an RST_STREAM frame.
pub const RESET: u8 = 3;

/// A received frame.
#[derive(Debug)]
pub struct Frame {
    pub kind: u8,
    pub payload: Vec<u8>,
}

impl Frame {
    /// Decodes the response status from the HPACK static table (RFC 7541, appendix A).
    pub fn status(&self) -> Option<u16> {
        match self.payload.first()? {
            0x88 => Some(200),
            0x8c => Some(400),
            0x8d => Some(404),
            0x8e => Some(500),
            // A literal status, which may be Huffman-coded.
            _ => None,
        }
    }
}

pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("short").to_be_bytes();
    let mut bytes = length[1..].to_vec();
    bytes.extend([kind, flags]);
    bytes.extend(stream.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// Returns the connection preface, and settings with an initial window of `window` bytes.
pub fn preface(window: u8) -> Vec<u8> {
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend(frame(4, 0, 0, &[0, 4, 0, 0, 0, window]));
    bytes
}

/// Returns a GET of `path` on `stream`.
pub fn get(stream: u32, path: &str) -> Vec<u8> {
    frame(1, 0x05, stream, &headers(&head("GET", path)))
}

/// Returns a GET of `path` on stream 1 with an API key.
pub fn get_with_key(path: &str, key: &str) -> Vec<u8> {
    let key = format!("Bearer {key}");
    let fields = [&head("GET", path)[..], &[("authorization", key.as_str())]].concat();
    frame(1, 0x05, 1, &headers(&fields))
}

/// Returns the headers of a POST to `path` on `stream`, leaving the stream open for the body.
pub fn post(stream: u32, path: &str) -> Vec<u8> {
    let json = [("content-type", "application/json"), ("content-length", "9")];
    frame(1, 0x04, stream, &headers(&[&head("POST", path)[..], &json].concat()))
}

fn head<'a>(method: &'a str, path: &'a str) -> [(&'a str, &'a str); 4] {
    [(":method", method), (":scheme", "http"), (":authority", "a"), (":path", path)]
}

/// Returns a header block in which each field is a literal without indexing.
pub fn headers(fields: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in fields {
        block.push(0);
        for text in [name, value] {
            let length = u8::try_from(text.len()).ok().filter(|length| *length < 127);
            block.push(length.expect("short"));
            block.extend(text.as_bytes());
        }
    }
    block
}

/// Returns the next frame, or `None` at EOF.
pub async fn read(stream: &mut TcpStream) -> Option<Frame> {
    let mut head = [0; 9];
    stream.read_exact(&mut head).await.ok()?;
    let length = usize::from(head[0]) << 16 | usize::from(head[1]) << 8 | usize::from(head[2]);
    let mut payload = vec![0; length];
    stream.read_exact(&mut payload).await.ok()?;
    Some(Frame { kind: head[3], payload })
}

/// Returns all frames until EOF, acknowledging settings and pings.
pub async fn read_until_closed(stream: &mut TcpStream) -> Vec<Frame> {
    let mut frames = Vec::new();
    while let Some(read) = read(stream).await {
        let response = match read.kind {
            4 if !read.payload.is_empty() => Some(frame(4, 1, 0, &[])),
            6 => Some(frame(6, 1, 0, &read.payload)),
            _ => None,
        };
        if let Some(response) = response {
            let _ = stream.write_all(&response).await;
        }
        frames.push(read);
    }
    frames
}
