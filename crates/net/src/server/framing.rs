//! Tracks HTTP/1.1 request boundaries on a connection, to detect request smuggling.
//!
//! A request with both `Content-Length` and `Transfer-Encoding` can smuggle a second request if the
//! proxy honors one header and the server the other. The HTTP library honors `Transfer-Encoding`,
//! drops the other header and closes the connection, so only the raw bytes reveal the conflict.
//! This module parses just enough of the stream to find the next header section. A malformed chunk
//! or trailer, such as one with a bare LF, also makes the request ambiguous, because it could hide
//! the next request.

use memchr::memchr;

/// How much of each line is kept. Valid framing headers are never longer.
const LINE_KEPT_BYTES: usize = 256;

/// Parses the bytes that a client sends.
#[derive(Debug, Default)]
pub struct Framing {
    state: State,
    /// The current line, up to [`LINE_KEPT_BYTES`], and whether it was truncated.
    line: Vec<u8>,
    line_is_cut: bool,
    /// The last two bytes of the current line.
    line_end: [u8; 2],
    head: Head,
    /// The number of completed header sections.
    heads: u64,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Before the first line of a request.
    #[default]
    Between,
    Headers,
    /// In a body or chunk with this many bytes left. `After` gives the next state.
    Skipping(u64, After),
    /// In a chunk-size line.
    ChunkLength,
    /// In the line break after a chunk.
    ChunkEnd,
    Trailers,
    /// No longer parsing, because of a protocol switch or an ambiguous request.
    Ignored,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum After {
    Body,
    Chunk,
}

/// The body's framing, according to the headers.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Head {
    length: Option<u64>,
    is_chunked: bool,
    has_length: bool,
    has_coding: bool,
}

impl Framing {
    /// Parses more bytes. Returns the number (starting at 1) of the first request with ambiguous
    /// framing. Later bytes are ignored.
    pub fn read(&mut self, mut bytes: &[u8]) -> Option<u64> {
        while !bytes.is_empty() {
            match self.state {
                State::Ignored => return None,
                State::Skipping(left, after) => {
                    let skipped = bytes.len().min(usize::try_from(left).unwrap_or(usize::MAX));
                    bytes = &bytes[skipped..];
                    self.state = match (left - skipped as u64, after) {
                        (0, After::Body) => State::Between,
                        (0, After::Chunk) => State::ChunkEnd,
                        (left, after) => State::Skipping(left, after),
                    };
                }
                _ => {
                    let length = memchr(b'\n', bytes).map_or(bytes.len(), |end| end + 1);
                    let (line, rest) = bytes.split_at(length);
                    bytes = rest;

                    self.keep(line);
                    if line.ends_with(b"\n") && self.finish_line() {
                        return Some(self.heads);
                    }
                }
            }
        }
        None
    }

    /// Returns whether a request's header section is partially received.
    pub fn is_in_head(&self) -> bool {
        self.state == State::Headers || (self.state == State::Between && !self.line.is_empty())
    }

    fn keep(&mut self, bytes: &[u8]) {
        let room = LINE_KEPT_BYTES - self.line.len();
        self.line_is_cut |= bytes.len() > room;
        for byte in &bytes[bytes.len().saturating_sub(2)..] {
            self.line_end = [self.line_end[1], *byte];
        }
        self.line.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    /// Processes a complete line. Returns whether it makes its request ambiguous.
    fn finish_line(&mut self) -> bool {
        let kept = self.line.as_slice();
        let is_cut = std::mem::take(&mut self.line_is_cut);
        let line = kept.trim_ascii();
        let is_empty = line.is_empty() && !is_cut;
        let is_strict = std::mem::take(&mut self.line_end) == *b"\r\n";

        self.state = match self.state {
            State::ChunkLength | State::Trailers if !is_strict => return self.stop(),
            State::Between if is_empty => State::Between,
            State::Trailers if kept == b"\r\n" => State::Between,
            State::Between if line.starts_with(b"PRI * HTTP/2") => State::Ignored,
            State::Between => State::Headers,
            State::Headers if is_empty => {
                self.heads += 1;
                match std::mem::take(&mut self.head) {
                    Head { has_length: true, has_coding: true, .. } => return self.stop(),
                    Head { is_chunked: true, .. } => State::ChunkLength,
                    Head { length: Some(length @ 1..), .. } => State::Skipping(length, After::Body),
                    Head { .. } => State::Between,
                }
            }
            State::Headers => {
                self.head.read(line, is_cut);
                State::Headers
            }
            State::ChunkLength => match chunk_length(kept) {
                Some(0) => State::Trailers,
                Some(length) => State::Skipping(length, After::Chunk),
                None => return self.stop(),
            },
            State::ChunkEnd if kept == b"\r\n" => State::ChunkLength,
            State::ChunkEnd => return self.stop(),
            State::Trailers => State::Trailers,
            state @ (State::Skipping(..) | State::Ignored) => state,
        };

        self.line.clear();
        false
    }

    fn stop(&mut self) -> bool {
        self.state = State::Ignored;
        true
    }
}

impl Head {
    fn read(&mut self, line: &[u8], is_cut: bool) {
        if let Some(value) = value_after(b"content-length:", line) {
            self.has_length = true;
            self.length = value.parse().ok();
            // A truncated line hides the real length, so treat the request as ambiguous.
            self.has_coding |= is_cut;
        } else if let Some(codings) = value_after(b"transfer-encoding:", line) {
            self.has_coding = true;
            let last = codings.rsplit(',').next().unwrap_or_default();
            self.is_chunked = last.trim().eq_ignore_ascii_case("chunked");
            // A truncated line hides the final coding, so treat this request as ambiguous too.
            self.has_length |= is_cut;
        }
    }
}

/// Returns a header's value if its line starts with `name` in any case. Invalid UTF-8 reads as empty.
fn value_after<'a>(name: &[u8], line: &'a [u8]) -> Option<&'a str> {
    let (start, value) = line.split_at_checked(name.len())?;
    start.eq_ignore_ascii_case(name).then(|| str::from_utf8(value.trim_ascii()).unwrap_or_default())
}

/// Parses a chunk size. Returns `None` if it is invalid or longer than the kept part of the line.
fn chunk_length(line: &[u8]) -> Option<u64> {
    let digits = line.split(|byte| matches!(byte, b';' | b' ' | b'\t' | b'\r')).next()?;
    if digits.len() == line.len() || !digits.iter().all(u8::is_ascii_hexdigit) {
        return None;
    }
    u64::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PLAIN: &str = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    const SIZED: &str =
        "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 18\r\n\r\nX: 1\r\n\r\nGET / H\n\r\n\n";
    const CHUNKED: &str = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n\
        5;x=y\r\n\r\n0\r\n\r\nA\r\n0123456789\r\n0\r\nContent-Length: 3\r\n\r\n";
    const BOTH: &str = "POST / HTTP/1.1\r\ntransfer-encoding: chunked\r\nCONTENT-LENGTH: 3\r\n\r\n";
    const BOTH_TURNED: &str =
        "\r\nPOST / HTTP/1.1\nContent-Length: 3\nTransfer-Encoding: gzip, chunked\n\n";

    const CHUNKED_HEAD: &str = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

    fn found(text: &str, steps: &[usize]) -> Option<u64> {
        let mut framing = Framing::default();
        let (mut rest, mut steps) = (text.as_bytes(), steps.iter().cycle());
        while !rest.is_empty() {
            let step = steps.next().map_or(1, |step| (*step).clamp(1, rest.len()));
            if let Some(number) = framing.read(&rest[..step]) {
                return Some(number);
            }
            rest = &rest[step..];
        }
        None
    }

    proptest! {
        #[test]
        fn an_ambiguous_request_is_found_behind_others_at_any_segmentation(
            before in
                prop::collection::vec(prop::sample::select(vec![PLAIN, SIZED, CHUNKED]), 0..5),
            bad in prop::sample::select(vec![BOTH, BOTH_TURNED]),
            steps in prop::collection::vec(1_usize..40, 1..8),
        ) {
            let fine = before.concat();
            prop_assert_eq!(found(&fine, &steps), None);
            let number = before.len() as u64 + 1;
            prop_assert_eq!(found(&format!("{fine}{bad}abc"), &steps), Some(number));
        }

        #[test]
        fn no_bytes_cause_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..600)) {
            Framing::default().read(&bytes);
        }
    }

    /// Each of these hides the next request from the more lenient of two parsers.
    #[test]
    fn a_chunk_or_trailer_with_two_interpretations_is_ambiguous() {
        let zeros = "0".repeat(LINE_KEPT_BYTES);
        for (rest, ambiguous) in [
            ("0\r\nA: b\r\n\r\n".to_owned(), false),
            (format!("0\r\nA: {}\r\n\r\n", "b".repeat(2 * LINE_KEPT_BYTES)), false),
            ("0\r\nA: b\n\r\nX: y\r\n\r\n".to_owned(), true),
            ("0\r\nA: b\r\n\n".to_owned(), true),
            ("0\n\r\n".to_owned(), true),
            ("1\r\na\n0\r\n\r\n".to_owned(), true),
            (format!("{zeros}1\r\na\r\n0\r\n\r\n"), true),
            ("+1\r\na\r\n0\r\n\r\n".to_owned(), true),
        ] {
            for step in [1, 7, 5_000] {
                let number = found(&format!("{PLAIN}{CHUNKED_HEAD}{rest}{PLAIN}"), &[step]);
                assert_eq!(number, ambiguous.then_some(2), "{rest:?} {step}");
            }
        }
        // A whitespace-only line does not end the trailer.
        let spaces = format!("{CHUNKED_HEAD}0\r\n \r\n{BOTH}");
        assert_eq!(found(&spaces, &[9]), None);
    }

    #[test]
    fn requests_inside_a_body_and_http_2_are_ignored() {
        assert_eq!(
            found(
                &format!(
                    "{PLAIN}{}",
                    SIZED.replace("18\r\n\r\n", &format!("{}\r\n\r\n{BOTH}", 18 + BOTH.len()))
                ),
                &[7]
            ),
            None
        );
        assert_eq!(found(&format!("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n{BOTH}"), &[7]), None);
    }
}
