//! Finds the JSON-RPC messages in an upstream's body, which is JSON or server-sent events (HTML
//! standard, section 9.2).
//!
//! Clients match a response to a request by its ID alone, on any stream, so an upstream could
//! forge the response to `tools/list`. The gateway therefore writes every envelope itself,
//! around a result that this scanner extracts as it streams through.

use axum::http::HeaderMap;
use serde_json::{Value, json};

use super::inspector::{INPUT_REQUESTED, Inspector};
use crate::{limits, line_breaks::move_escaped, media_type::has_type};

const DATA: &[u8] = b"data:";
/// The members that make a message a response.
const OUTCOMES: [&str; 2] = [r#""result""#, r#""error""#];

/// How much of the response has been found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Progress {
    #[default]
    Waiting,
    Reading,
    Complete,
    /// The event ended in the middle of the response.
    Truncated,
    /// The response must not be relayed. Holds the reason.
    Rejected(&'static str),
}

/// What happens to a result that asks for input.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Input {
    #[default]
    Rejected,
    /// The result is held back while it is short, in case it turns out to ask for input.
    Possible,
    /// The result asks for input, so it is read to its end and never passed on.
    Requested,
}

/// An incremental parser that tracks only lines, strings and nesting.
#[derive(Default)]
pub struct Scanner {
    is_stream: bool,
    progress: Progress,
    /// The server's requests and notifications so far, as JSON. Oversized ones are dropped.
    messages: Vec<Vec<u8>>,
    /// The response's `result` or `error` member so far, with its name.
    member: Vec<u8>,
    /// The start of the current line, up to the length of [`DATA`].
    field: Vec<u8>,
    is_after_cr: bool,
    message: Partial,
    inspector: Inspector,
    input: Input,
    /// A sentence to append to the result's `content`, or to the error's `message`.
    pub note: Option<String>,
}

/// The current message.
#[derive(Default)]
struct Partial {
    text: Vec<u8>,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// Where the last string starts in `text`.
    string_start: usize,
    /// The last byte other than whitespace.
    last: u8,
}

impl Scanner {
    pub fn new(headers: &HeaderMap) -> Self {
        Self { is_stream: has_type(headers, "text/event-stream"), ..Self::default() }
    }

    /// Reads a short result that asks for input, instead of rejecting it.
    pub fn accept_input_request(&mut self) {
        self.input = Input::Possible;
    }

    /// Returns whether the response is a complete result that asks for input.
    pub fn is_input_request(&self) -> bool {
        self.is_complete() && self.input == Input::Requested
    }

    /// Returns whether the member so far can be passed on.
    pub fn has_output(&self) -> bool {
        match self.input {
            Input::Rejected => !self.is_waiting(),
            Input::Possible => self.is_complete(),
            Input::Requested => false,
        }
    }

    /// Returns whether the body consists of server-sent events.
    pub fn is_stream(&self) -> bool {
        self.is_stream
    }

    /// Returns whether the response has yet to start.
    pub fn is_waiting(&self) -> bool {
        self.progress == Progress::Waiting
    }

    /// Returns whether the whole response has been scanned.
    pub fn is_complete(&self) -> bool {
        self.progress == Progress::Complete
    }

    /// Returns the reason if the response must not be relayed.
    pub fn rejection_cause(&self) -> Option<&'static str> {
        match self.progress {
            Progress::Rejected(cause) => Some(cause),
            _ => None,
        }
    }

    /// Returns whether the rest of the body is irrelevant.
    pub fn is_done(&self) -> bool {
        matches!(self.progress, Progress::Complete | Progress::Truncated | Progress::Rejected(_))
    }

    /// Returns whether the response reports a failure.
    pub fn is_error(&self) -> bool {
        self.inspector.is_error || self.inspector.is_tool_error
    }

    /// Parses the complete response. Must not be used after [`Self::move_member`].
    pub fn response(&self) -> Option<Value> {
        if !self.is_complete() {
            return None;
        }
        serde_json::from_slice(&[b"{", &*self.member, b"}"].concat()).ok()
    }

    /// Returns the buffered part of the response's `result` or `error` member, including its name.
    pub fn member(&self) -> &[u8] {
        &self.member
    }

    /// Moves the buffered part of the member to `output`, without line breaks if that is a stream.
    pub fn move_member(&mut self, output: &mut Vec<u8>, is_stream: bool) {
        if is_stream {
            self.member.retain(|byte| !matches!(byte, b'\n' | b'\r'));
            move_escaped(&mut self.member, output);
        } else {
            output.append(&mut std::mem::take(&mut self.member));
        }
    }

    /// Takes the server's requests and notifications so far, as JSON.
    pub fn take_messages(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.messages)
    }

    /// Scans the next chunk of the body.
    pub fn push(&mut self, mut chunk: &[u8]) {
        while !self.is_done()
            && let Some((&byte, rest)) = chunk.split_first()
        {
            if self.is_stream {
                self.push_event(byte);
            } else {
                self.push_json(byte);
            }

            let (text, rest) = rest.split_at(self.plain_len(rest));
            if !text.is_empty() {
                self.inspector.extend_token(text);
                self.member.extend_from_slice(text);
            }
            chunk = rest;
        }
    }

    /// Returns how many of the next `bytes` merely continue a string in the response. Most of a
    /// large result is such text.
    fn plain_len(&self, bytes: &[u8]) -> usize {
        let is_in_text = self.progress == Progress::Reading
            && self.message.is_in_string
            && !self.message.is_escaped
            && (!self.is_stream || self.field == DATA);
        if !is_in_text {
            return 0;
        }
        bytes.iter().take_while(|byte| !matches!(byte, b'"' | b'\\' | b'\n' | b'\r')).count()
    }

    fn push_event(&mut self, byte: u8) {
        let is_after_cr = std::mem::replace(&mut self.is_after_cr, byte == b'\r');
        match byte {
            b'\n' if is_after_cr => {}
            b'\n' | b'\r' if self.field.is_empty() => self.end_event(),
            b'\n' | b'\r' => self.field.clear(),
            // The byte order mark that may start a stream.
            0xef | 0xbb | 0xbf if self.field.is_empty() => {}
            _ if self.field.len() < DATA.len() => self.field.push(byte),
            _ if self.field == DATA => self.push_json(byte),
            _ => {}
        }
    }

    fn end_event(&mut self) {
        let text = std::mem::take(&mut self.message).text;
        if self.progress == Progress::Reading {
            self.progress = Progress::Truncated;
        } else if (1..limits::MESSAGE_MAX_BYTES).contains(&text.len()) {
            self.messages.push(text);
        }
    }

    fn push_json(&mut self, byte: u8) {
        let is_member = byte == b'{' && self.message.depth == 1 && !self.message.is_in_string;
        if is_member && let Some(name) = self.message.outcome() {
            self.member.reserve(512);
            self.member.extend(name.bytes().chain(*b":"));
            self.progress = Progress::Reading;
            self.inspector.is_error = name.contains("error");
        }
        if self.progress == Progress::Reading {
            if let Err(why) = self.inspect(byte) {
                self.progress = Progress::Rejected(why);
                return;
            }
            self.insert_note(byte);
        }

        self.message.track(byte);
        if self.progress == Progress::Reading {
            self.member.push(byte);
            if self.message.depth == 1 {
                self.progress = Progress::Complete;
            }
        } else if self.message.text.len() < limits::MESSAGE_MAX_BYTES {
            self.message.text.push(byte);
        }
    }

    fn inspect(&mut self, byte: u8) -> Result<(), &'static str> {
        let is_long = self.member.len() >= limits::MESSAGE_MAX_BYTES;
        match self.input {
            Input::Requested if is_long => return Err(INPUT_REQUESTED),
            Input::Requested => return Ok(()),
            Input::Possible if is_long => self.input = Input::Rejected,
            Input::Possible | Input::Rejected => {}
        }

        match self.inspector.push(byte, self.message.depth - 1, self.message.is_in_string) {
            Err(INPUT_REQUESTED) if self.input == Input::Possible => {
                self.input = Input::Requested;
                Ok(())
            }
            inspected => inspected,
        }
    }

    /// Inserts the note if `byte` ends the result's `content` or the error's `message`.
    fn insert_note(&mut self, byte: u8) {
        let Some(note) = &self.note else { return };
        let Partial { depth, is_in_string, is_escaped, last, .. } = self.message;

        let text = match (self.inspector.name.as_str(), depth, byte) {
            ("content", 3, b']') if !is_in_string => {
                let comma = if last == b'[' { "" } else { "," };
                format!("{comma}{}", json!({"type": "text", "text": note}))
            }
            ("message", 2, b'"') if is_in_string && !is_escaped && self.inspector.is_error => {
                json!(format!(" {note}")).to_string().trim_matches('"').to_owned()
            }
            _ => return,
        };
        self.member.extend(text.bytes());
        self.note = None;
    }
}

impl Partial {
    fn track(&mut self, byte: u8) {
        if !byte.is_ascii_whitespace() {
            self.last = byte;
        }

        let is_escaped = std::mem::take(&mut self.is_escaped);
        match (self.is_in_string, byte) {
            (true, b'\\') => self.is_escaped = !is_escaped,
            (true, b'"') => self.is_in_string = is_escaped,
            (false, b'"') => {
                self.is_in_string = true;
                self.string_start = self.text.len();
            }
            (false, b'{' | b'[') => self.depth += 1,
            (false, b'}' | b']') => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }

    /// Returns the quoted name of the member whose value starts now, if it is `result` or `error`.
    fn outcome(&self) -> Option<&'static str> {
        OUTCOMES
            .into_iter()
            .find(|name| self.text[self.string_start..].starts_with(name.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(is_stream: bool, text: &str, size: usize) -> Scanner {
        let mut scanner = Scanner { is_stream, ..Scanner::default() };
        text.as_bytes().chunks(size).for_each(|chunk| scanner.push(chunk));
        scanner
    }

    #[test]
    fn a_response_is_found_however_the_stream_is_split() {
        let events =
            r#"id: 1|data:||: hi||data:{"method":"x"}||data:{"result":|data: {"a":"}\"\\"}}||"#;
        for (newline, size) in ["\n", "\r\n", "\r"].into_iter().flat_map(|it| [(it, 1), (it, 99)]) {
            let scanner = scan(true, &events.replace('|', newline), size);
            assert_eq!(
                scanner.response().unwrap(),
                json!({"result": {"a": "}\"\\"}}),
                "{newline:?} {size}"
            );
            assert_eq!(scanner.messages, [br#"{"method":"x"}"#]);
        }
    }

    #[test]
    fn a_response_that_asks_for_input_is_never_completed() {
        for (json, is_rejected) in [
            (r#"{"result":{"content":[{"a":"}"}], "resultType" : "input_required"}}"#, true),
            (r#"{"result":{"resultType":"complete","\u0072esultType":"task"}}"#, true),
            (r#"{"result":{"result_type":["complete"]}}"#, true),
            (r#"{"result":{"InputRequests":{}}}"#, true),
            (r#"{"result":{"requestState":"x"}}"#, true),
            (r#"{"error":{"message":"x","code":-32042}}"#, true),
            (r#"{"error":{"code":-3.2042e4}}"#, true),
            (r#"{"error":{"code":1,"data":{"elicitations":[]}}}"#, true),
            (r#"{"result":{"resultType":"complete","requestState":null,"code":"x"}}"#, false),
            (r#"{"result":{"structuredContent":{"resultType":"vector","elicitations":1}}}"#, false),
            (r#"{"error":{"code":-32602,"data":{"code":"x"}}}"#, false),
        ] {
            for size in 1..=json.len() {
                let progress = scan(false, json, size).progress;
                assert_eq!(matches!(progress, Progress::Rejected(_)), is_rejected, "{json} {size}");
            }
        }
    }

    #[test]
    fn a_byte_order_mark_does_not_hide_the_first_event() {
        assert_eq!(scan(true, "\u{feff}data: {\"result\":{}}", 1).progress, Progress::Complete);
    }

    #[test]
    fn only_a_top_level_result_or_error_is_a_response() {
        for (json, progress) in [
            (r#"{"method":"m","params":{"level":"error","result":{}}}"#, Progress::Waiting),
            (r#"{"id":"result","params":{}}"#, Progress::Waiting),
            (r#"{"id":"\"result\":{"}"#, Progress::Waiting),
            (r#"[{"result":{}}]"#, Progress::Waiting),
            (r#"{"result":{"content":["#, Progress::Reading),
            (r#"{"result":null, "error" : {"code":1},"id":9}"#, Progress::Complete),
        ] {
            assert_eq!(scan(false, json, 1).progress, progress, "{json}");
        }
        assert_eq!(
            scan(true, "data: {\"result\":{\n\ndata: }}\n\n", 1).progress,
            Progress::Truncated
        );
    }
}
