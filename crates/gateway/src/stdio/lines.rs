//! The framing of the stdio transport: one message per line.

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

use crate::line_breaks::move_escaped;

/// Frames JSON as a single line. An embedded line break could smuggle in a second message.
pub fn frame(json: &str) -> Vec<u8> {
    // JSON allows these only between tokens.
    let mut json = json.replace(['\r', '\n'], " ").into_bytes();
    let mut line = Vec::with_capacity(json.len() + 1);
    move_escaped(&mut json, &mut line);
    line.push(b'\n');
    line
}

#[derive(Debug, PartialEq, Eq)]
pub enum Line {
    /// A whole line, without the trailing line feed.
    Complete(Vec<u8>),
    TooLong,
}

/// Reads lines of bounded length.
pub struct Lines<R> {
    reader: BufReader<R>,
    max_bytes: usize,
    is_skipping: bool,
}

impl<R: AsyncRead + Unpin> Lines<R> {
    pub fn new(reader: R, max_bytes: usize) -> Self {
        Self { reader: BufReader::new(reader), max_bytes, is_skipping: false }
    }

    /// Returns `None` once the pipe is closed.
    pub async fn next(&mut self) -> Option<Line> {
        loop {
            // Let other tasks run, because a single read can produce thousands of lines.
            tokio::task::coop::consume_budget().await;

            let mut line = Vec::new();
            let mut bounded = (&mut self.reader).take(self.max_bytes as u64 + 1);
            if bounded.read_until(b'\n', &mut line).await.ok()? == 0 {
                return None;
            }
            line.pop_if(|last| *last == b'\n');

            let is_too_long = line.len() > self.max_bytes;
            let was_skipping = std::mem::replace(&mut self.is_skipping, is_too_long);
            if !was_skipping {
                return Some(if is_too_long { Line::TooLong } else { Line::Complete(line) });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_no_line_break_but_its_last() {
        let line = frame("[\r\n\"\u{85}\u{2028}\u{2029}\\n\"]");
        assert_eq!(line, b"[  \"\\u0085\\u2028\\u2029\\n\"]\n");
    }

    #[tokio::test]
    async fn no_part_of_a_long_line_is_read_as_a_message() {
        let mut lines = Lines::new(&b"ab\ncdefghi\nj"[..], 2);

        assert_eq!(lines.next().await, Some(Line::Complete(b"ab".into())));
        assert_eq!(lines.next().await, Some(Line::TooLong));
        assert_eq!(lines.next().await, Some(Line::Complete(b"j".into())));
        assert_eq!(lines.next().await, None);
    }
}
