//! Escapes names and values so that distinct ones never look alike, and whitespace cannot push
//! content off the screen.

use std::fmt::Write;

use authrai_json::verbatim::Verbatim;
use authrai_text::untrusted::is_hidden;

use crate::{call_details::string_argument, limits::ARGUMENT_LINE_MAX_CHARS};

/// In a long run of spaces, one space is escaped at this interval so that the run stays visible.
const SPACE_RUN_MAX: usize = 32;
/// Consecutive line breaks beyond this many are escaped.
const LINE_BREAK_RUN_MAX: usize = 2;

/// The context that a string is escaped for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Notation {
    /// Quotes and backslashes stay as they are.
    Raw,
    /// The inside of a JSON string.
    Quoted,
    /// Unquoted, and with line breaks.
    Block,
}

/// Returns the path to member `name` of the object at `parent`. Names with special characters are
/// quoted, so `a.b` differs from `["a.b"]`.
pub fn member_path(parent: &str, name: &str) -> String {
    if !is_plain_name(name) {
        format!("{parent}[{}]", quote(name))
    } else if parent.is_empty() {
        name.to_owned()
    } else {
        format!("{parent}.{name}")
    }
}

/// Formats a member name, quoting it if necessary.
pub fn name(name: &str) -> String {
    if is_plain_name(name) { name.to_owned() } else { quote(name) }
}

fn is_plain_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-$@".contains(c))
}

/// Formats a value. Only long strings may span several lines. Other types are compact JSON.
pub fn value(value: &Verbatim<'_>) -> String {
    let Verbatim::String(text) = value else { return escape(&value.to_string(), Notation::Raw) };

    if text.contains('\n') {
        let one_line = quote(text);
        if one_line.chars().count() <= ARGUMENT_LINE_MAX_CHARS {
            return one_line;
        }

        // A block without a line break could be mistaken for an unquoted string with backslashes.
        let block = escape(text, Notation::Block);
        return if block.contains('\n') { block } else { one_line };
    }

    let is_plain = escape(text, Notation::Raw) == **text && string_argument(text) == **text;
    if is_plain { text.to_string() } else { quote(text) }
}

fn quote(text: &str) -> String {
    format!("\"{}\"", escape(text, Notation::Quoted))
}

fn escape(text: &str, notation: Notation) -> String {
    let chars: Vec<char> = text.chars().collect();
    let is_disguised = flag_homoglyphs(&chars);
    let content_start = chars.iter().position(|c| *c != '\n').unwrap_or(chars.len());
    let content_end = chars.iter().rposition(|c| *c != '\n').unwrap_or(0);

    let mut out = String::with_capacity(text.len());
    let mut run = 0_usize;
    for (index, &c) in chars.iter().enumerate() {
        run = if index > 0 && chars[index - 1] == c { run + 1 } else { 1 };
        let is_block = notation == Notation::Block;
        let is_inside = (content_start..content_end).contains(&index);
        let ends_line = is_block && chars.get(index + 1).is_none_or(|next| *next == '\n');

        match c {
            '\n' if is_block && is_inside && run <= LINE_BREAK_RUN_MAX => out.push(c),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\\' if notation != Notation::Raw => out.push_str("\\\\"),
            '"' if notation == Notation::Quoted => out.push_str("\\\""),
            ' ' if ends_line || run.is_multiple_of(SPACE_RUN_MAX) => push_escape(&mut out, c),
            _ if is_disguised[index] || is_hidden(c) => push_escape(&mut out, c),
            _ => out.push(c),
        }
    }
    out
}

fn push_escape(out: &mut String, c: char) {
    for unit in c.encode_utf16(&mut [0; 2]) {
        // Writing to a string cannot fail.
        let _ = write!(out, "\\u{unit:04x}");
    }
}

/// Flags homoglyphs: characters that resemble Latin letters, in words that also have ASCII letters.
fn flag_homoglyphs(chars: &[char]) -> Vec<bool> {
    let mut marks = Vec::with_capacity(chars.len());
    for word in chars.chunk_by(|&left, &right| is_word_char(left) && is_word_char(right)) {
        let has_latin = word.iter().any(char::is_ascii_alphabetic);
        marks.extend(word.iter().map(|c| has_latin && resembles_latin(*c)));
    }
    marks
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || resembles_latin(c)
}

/// Returns whether `c` could be mistaken for a Latin letter or part of one. Covers combining
/// accents, Greek, Cyrillic, Armenian, Cherokee, letterlike symbols, Roman numerals and
/// mathematical letters.
const fn resembles_latin(c: char) -> bool {
    matches!(
        c,
        '\u{300}'..='\u{58f}'
            | '\u{13a0}'..='\u{13ff}'
            | '\u{2100}'..='\u{2121}'
            | '\u{2123}'..='\u{218f}'
            | '\u{1d400}'..='\u{1d7ff}'
    )
}
