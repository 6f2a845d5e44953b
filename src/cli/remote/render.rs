//! Answers of the API as tables, JSON or YAML.

use clap::ArgMatches;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::{
    cli::{Exit, Failure, print},
    untrusted,
};

/// Most characters of a value that a cell of a table shows.
const CELL_MAX_CHARS: usize = 80;

/// The format of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Table,
    Json,
    Yaml,
    /// Only ids and new secrets, for scripts.
    Quiet,
}

impl Format {
    /// Returns the format that the flags select.
    pub fn of(flags: &ArgMatches) -> Self {
        if flags.get_flag("quiet") {
            return Self::Quiet;
        }
        match flags.get_one::<String>("output").map(String::as_str) {
            Some("json") => Self::Json,
            Some("yaml") => Self::Yaml,
            _ => Self::Table,
        }
    }
}

/// The fields that identify a result, the most wanted first.
const KEYS: [&str; 9] =
    ["token", "secret_key", "key", "secret", "sign_in_url", "id", "token_id", "kid", "name"];

/// Prints an answer: a list with `columns`, anything else field by field.
///
/// # Errors
/// If standard output cannot be written.
pub fn print_answer(answer: &Value, columns: &[&str], format: Format) -> Result<(), Failure> {
    print(&match format {
        Format::Json => format!("{answer:#}\n"),
        Format::Yaml => yaml(answer)?,
        Format::Quiet => quiet(answer, !columns.is_empty()),
        Format::Table if columns.is_empty() => fields(answer),
        Format::Table => table(answer, columns),
    })
}

/// A value whose texts with hidden characters get double quotes, in which YAML has escapes.
struct Yaml<'a>(&'a Value);

impl Serialize for Yaml<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::String(text) if text.chars().any(untrusted::is_hidden) => {
                serde_saphyr::DoubleQuoted(text).serialize(serializer)
            }
            Value::Array(items) => serializer.collect_seq(items.iter().map(Yaml)),
            Value::Object(members) => {
                serializer.collect_map(members.iter().map(|(name, value)| (name, Yaml(value))))
            }
            other => other.serialize(serializer),
        }
    }
}

fn yaml(answer: &Value) -> Result<String, Failure> {
    let text = serde_saphyr::to_string(&Yaml(answer))
        .map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
    // Unlike JSON, YAML has no surrogate pairs.
    let escaped = |c: char| match c != '\n' && untrusted::is_hidden(c) {
        true => format!("\\U{:08x}", u32::from(c)),
        false => c.into(),
    };
    Ok(text.chars().map(escaped).collect())
}

fn quiet(answer: &Value, is_list: bool) -> String {
    let line = |item: &Value| {
        // A list shows no secrets, and its ids are wanted.
        let keys = if is_list { &KEYS[5..] } else { &KEYS[..] };
        let found = keys.iter().find_map(|key| item[key].as_str());
        found.map_or_else(String::new, |found| format!("{found}\n"))
    };
    match answer["data"].as_array() {
        Some(items) if is_list => items.iter().map(line).collect(),
        _ => line(answer),
    }
}

fn fields(answer: &Value) -> String {
    let Some(members) = answer.as_object() else { return text(answer) + "\n" };
    let width = members.keys().map(String::len).max().unwrap_or_default();
    let line = |(name, value): (&String, &Value)| format!("{name:<width$}  {}\n", text(value));
    members.iter().map(line).collect()
}

fn table(answer: &Value, columns: &[&str]) -> String {
    let items = answer["data"].as_array().map(Vec::as_slice).unwrap_or_default();
    if items.is_empty() {
        return format!("Nothing found.\n{}", more(answer, 0));
    }
    let heading = columns.iter().map(|column| column.replace('_', " ").to_uppercase()).collect();
    let row = |item: &Value| columns.iter().map(|column| cell(&item[column])).collect();
    let rows: Vec<Vec<String>> = std::iter::once(heading).chain(items.iter().map(row)).collect();
    let width = |at: usize| rows.iter().map(|row| row[at].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns.len()).map(width).collect();
    let mut out = String::new();
    for row in &rows {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        out += cells.collect::<Vec<_>>().join("  ").trim_end();
        out.push('\n');
    }
    out + &more(answer, items.len())
}

/// Returns the lines that say how to go on after a page with `shown` items.
fn more(page: &Value, shown: usize) -> String {
    if page["has_more"] != true {
        return String::new();
    }
    let of_total = page["total"].as_u64().map(|total| format!(" of {total}")).unwrap_or_default();
    let next = text(&page["next_starting_after"]);
    format!("\n{shown}{of_total}; more: --starting-after {next}, or --all\n")
}

/// Returns a value for a cell: the part of an object by which people recognise it.
fn cell(value: &Value) -> String {
    let known = ["name", "scope", "id"].into_iter().find(|key| !value[key].is_null());
    untrusted::shortened(&text(known.map_or(value, |key| &value[key])), CELL_MAX_CHARS)
}

/// Returns a value as one line of text without hidden characters. Null is a dash.
pub fn text(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => untrusted::word(text),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().map(text).collect::<Vec<_>>().join(",")
        }
        other => untrusted::line(&other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn yaml_has_no_hidden_character_and_keeps_its_meaning() {
        let answer =
            json!({"data": [{"a": "x\u{202e}y", "b": "x\n\ny\u{e0041}\u{9b}", "c": "plain"}]});
        let shown = yaml(&answer).unwrap();
        assert!(shown.is_ascii() && shown.lines().count() == 4, "{shown}");
        assert_eq!(serde_saphyr::from_str::<Value>(&shown).unwrap(), answer);
    }

    #[test]
    fn a_list_is_a_table_and_a_script_gets_ids() {
        let list = json!({
            "data": [{"id": "agent_1", "name": "a", "scope": ["x", "y"]}, {"id": "agent_22"}],
            "has_more": false,
        });
        let shown = "ID        NAME  SCOPE\nagent_1   a     x,y\nagent_22  -     -\n";
        assert_eq!(table(&list, &["id", "name", "scope"]), shown);
        assert_eq!(quiet(&list, true), "agent_1\nagent_22\n");
        assert_eq!(
            quiet(&json!({"id": "key_1", "key": "rai_pk_live_x"}), false),
            "rai_pk_live_x\n"
        );
    }
}
