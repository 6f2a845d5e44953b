//! The CSV columns for an event.
//!
//! The last column is the event as JSON, so its hash can be recomputed from the row alone.
//!
//! Rows are safe from spreadsheet formula injection (OWASP, "CSV Injection"), whichever common
//! separator the spreadsheet splits on. In the last column, a character that would start a formula
//! is written as a JSON escape, which leaves the event and its canonical form unchanged. In other
//! columns, it is prefixed with an apostrophe.

use super::record::EventFields;

/// Number of columns.
const COLUMNS: usize = 13;

/// The column names.
pub const HEADER: [&str; COLUMNS] = [
    "seq",
    "id",
    "event",
    "at",
    "actor_type",
    "actor_id",
    "agent_id",
    "token_id",
    "policy_id",
    "request_id",
    "prev_hash",
    "hash",
    "event_json",
];

/// Returns one event's cells. Both hashes are in hex, and `text` is the canonical JSON (JCS).
pub fn cells(fields: &EventFields, prev_hash: &str, hash: &str, text: &str) -> [String; COLUMNS] {
    [
        fields.seq.to_string(),
        escape_formula(&fields.id),
        escape_formula(&fields.event),
        escape_formula(&fields.at),
        escape_formula(&fields.actor.kind),
        escape_formula(&fields.actor.id),
        escape_formula(fields.agent_id.as_deref().unwrap_or_default()),
        escape_formula(fields.token_id.as_deref().unwrap_or_default()),
        escape_formula(fields.policy_id.as_deref().unwrap_or_default()),
        escape_formula(&fields.request_id),
        prev_hash.to_owned(),
        hash.to_owned(),
        escape_formulas_in_json(text),
    ]
}

/// Creates an in-memory CSV writer (RFC 4180). Cells never contain line breaks, so each row is one
/// line.
pub fn writer() -> csv::Writer<Vec<u8>> {
    csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(Vec::new())
}

/// Scans a string for characters that would start a formula.
struct FormulaScanner {
    /// Whether a spreadsheet could treat the next character as the start of a cell.
    at_cell_start: bool,
}

impl FormulaScanner {
    /// Characters that start a formula, including their full-width forms.
    const STARTS: [char; 8] = ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];

    /// Returns whether `next` would start a formula. Spreadsheets may ignore leading quotes and
    /// spaces.
    fn starts_formula(&mut self, next: char) -> bool {
        let starts_formula = self.at_cell_start && Self::STARTS.contains(&next);
        self.at_cell_start = match next {
            // Cell separators, and the line breaks that JSON does not escape.
            ',' | ';' | '|' | '\u{85}' | '\u{2028}' | '\u{2029}' => true,
            _ => self.at_cell_start && (next == '"' || next.is_whitespace()),
        };
        starts_formula
    }
}

/// Adds an apostrophe before each formula, and replaces tabs, line breaks and other control
/// characters.
fn escape_formula(cell: &str) -> String {
    let mut scanner = FormulaScanner { at_cell_start: true };
    let mut escaped = String::with_capacity(cell.len());
    for next in cell.chars() {
        let next = if next.is_control() { char::REPLACEMENT_CHARACTER } else { next };
        if scanner.starts_formula(next) {
            escaped.push('\'');
        }
        escaped.push(next);
    }
    escaped
}

/// Escapes the first character of each formula inside JSON strings as `\uXXXX`. Nothing outside a
/// string needs escaping, because the only formula character there is a number's minus sign.
fn escape_formulas_in_json(text: &str) -> String {
    let mut scanner = FormulaScanner { at_cell_start: true };
    let mut escaped = String::with_capacity(text.len());
    let mut in_string = false;
    let mut after_backslash = false;

    for next in text.chars() {
        if scanner.starts_formula(next) && in_string {
            escaped += &format!("\\u{:04x}", u32::from(next));
        } else {
            escaped.push(next);
        }
        in_string ^= next == '"' && !after_backslash;
        after_backslash = next == '\\' && !after_backslash;
    }

    escaped
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_the_start_of_a_formula_is_escaped() {
        for (cell, shown) in [
            ("=1+1", "'=1+1"),
            (" @SUM(A1)", " '@SUM(A1)"),
            ("a;-1|+1", "a;'-1|'+1"),
            ("\t=1", "\u{fffd}=1"),
            ("req_1-a=1", "req_1-a=1"),
            ("", ""),
        ] {
            assert_eq!(escape_formula(cell), shown);
        }
        for (text, shown) in [
            (r#"{"a":"a;=1+2;b"}"#, r#"{"a":"a;\u003d1+2;b"}"#),
            (r#"{"a":["\\","@x"]}"#, r#"{"a":["\\","\u0040x"]}"#),
            (r#"{"a":"=1 - 2","b":[1,-2]}"#, r#"{"a":"=1 - 2","b":[1,-2]}"#),
        ] {
            assert_eq!(escape_formulas_in_json(text), shown);
        }
    }

    proptest! {
        #[test]
        fn no_separator_leaves_a_formula_and_the_event_stays_the_same(
            text in "[a=+@,;|\t\r\n\u{85}\u{2028}\u{ff1d} \"\\\\-]{0,12}",
        ) {
            let event = json!({ "a": [text, text], text.clone(): null });
            let escaped = escape_formulas_in_json(&event.to_string());
            prop_assert_eq!(serde_json::from_str::<Value>(&escaped).unwrap(), event);
            let mut row = writer();
            row.write_record([escape_formula(&text), escaped]).unwrap();
            let row = String::from_utf8(row.into_inner().unwrap()).unwrap();
            for cell in row.split([',', ';', '|', '\t', '\r', '\n', '\u{85}', '\u{2028}']) {
                let start = cell.trim_start_matches([' ', '"']);
                prop_assert!(!start.starts_with(['=', '+', '-', '@', '\u{ff1d}']), "{}", row);
            }
        }
    }
}
