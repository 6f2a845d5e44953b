//! Flag value types, and how they are parsed into JSON.

use authrai_sys::clock;
use authrai_text::{spelling::nearest, untrusted::word};
use clap::ArgMatches;
use serde_json::{Map, Value, json};

use crate::{
    Exit, Failure, pasted,
    remote::api::{
        document::resolved,
        flags::read_document,
        nouns::{self, Noun},
    },
    times::{self, Purpose},
};

/// Suffixes of field names whose values are in seconds.
const SECONDS: [&str; 4] = ["ttl", "_seconds", "staleness", "interval"];

/// A value's type, which determines its flag syntax.
pub enum Kind {
    Text,
    /// A pasted token, or `-` for standard input.
    Token,
    /// The ID or name of an object of one of these nouns.
    Id(Vec<&'static Noun>),
    /// A resource's name, ID or identifier.
    Resource,
    /// One of these words.
    Word(Vec<String>),
    Number,
    Seconds,
    Time(Purpose),
    Flag,
    /// Comma-separated strings, restricted to these values if any are given.
    List(Vec<String>),
    /// Comma- or space-separated scopes.
    Scopes,
    /// Event names, which the API takes as one comma-separated string.
    Patterns,
    /// A map: `KEY=VALUE` for strings, and `KEY:=VALUE` for numbers and booleans.
    Pairs,
    /// JSON objects, or just their names if no other field is required.
    Objects {
        by_name: bool,
    },
    /// A keyword such as `everyone`, or JSON.
    WordOrJson,
    /// Any other value, as JSON.
    Json,
}

impl Kind {
    /// Returns the kind of the parameter or field `name`.
    pub fn of(name: &str, schema: &Value) -> Self {
        let schema = resolved(schema);
        let kinds = schema["type"].as_array();
        let kind = kinds.and_then(|kinds| kinds.iter().find(|kind| **kind != "null"));

        match kind.unwrap_or(&schema["type"]).as_str() {
            Some("string") => Self::of_text(name, schema),
            Some("integer") if SECONDS.iter().any(|end| name.ends_with(end)) => Self::Seconds,
            Some("integer") => Self::Number,
            Some("boolean") => Self::Flag,
            Some("object") if schema["properties"].is_null() => Self::Pairs,
            Some("array") => match Self::of(name, &schema["items"]) {
                Self::Word(words) => Self::List(words),
                Self::Text if name.contains("scope") => Self::Scopes,
                Self::Text | Self::Id(_) => Self::List(Vec::new()),
                _ => Self::Objects {
                    by_name: resolved(&schema["items"])["required"] == json!(["name"]),
                },
            },
            _ if name == "allowed_people" => Self::WordOrJson,
            _ => Self::Json,
        }
    }

    fn of_text(name: &str, schema: &Value) -> Self {
        let words: Vec<String> = schema["enum"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect();
        let nouns = nouns::of_pattern(schema["pattern"].as_str().unwrap_or_default());

        match (name, schema["format"].as_str()) {
            _ if !words.is_empty() => Self::Word(words),
            _ if !nouns.is_empty() => Self::Id(nouns),
            ("about", _) => Self::Id(nouns::ALL.iter().collect()),
            ("event", _) => Self::Patterns,
            ("token", _) => Self::Token,
            ("target_service" | "resource", _) => Self::Resource,
            ("from" | "since", Some("date-time")) => Self::Time(Purpose::From),
            ("to", Some("date-time")) => Self::Time(Purpose::To),
            (_, Some("date-time")) => Self::Time(Purpose::Expiry),
            _ => Self::Text,
        }
    }

    /// Returns the value placeholder shown in help.
    pub fn value_name(&self) -> String {
        let name = match self {
            Self::Id(nouns) if nouns.len() == 1 => &nouns[0].word.replace(' ', "_").to_uppercase(),
            Self::Id(_) => "NAME|ID",
            Self::Text | Self::Word(_) => "TEXT",
            Self::Token => "TOKEN",
            Self::Resource => "NAME|URL",
            Self::Number => "NUMBER",
            Self::Seconds => "DURATION",
            Self::Time(_) => "TIME",
            Self::Flag => "true|false",
            Self::List(_) | Self::Scopes | Self::Patterns | Self::Objects { by_name: true } => {
                "LIST"
            }
            Self::Pairs => "KEY=VALUE",
            Self::WordOrJson => "WORD|JSON",
            Self::Objects { by_name: false } | Self::Json => "JSON",
        };
        name.to_owned()
    }

    /// Returns the hint appended to the API's description in help.
    pub fn help(&self) -> Option<String> {
        Some(match self {
            Self::Id(nouns) => match nouns[..] {
                [noun] if noun.names.is_empty() => format!("see `authrai {}`", noun.command),
                [noun] => format!("or a name from `authrai {}`", noun.command),
                _ => "or a name".into(),
            },
            Self::Resource => "or a name from `authrai resource list`".into(),
            Self::Token => "- reads standard input".into(),
            Self::Seconds => "such as 90s, 15m, 1h or 7d".into(),
            Self::Time(_) => "also a date, or a duration such as 2h or 30d".into(),
            Self::List(words) if !words.is_empty() => {
                format!("possible values: {}; '*' means all", words.join(", "))
            }
            _ => return None,
        })
    }

    /// Parses the values given for the flag `label` into JSON.
    ///
    /// # Errors
    /// If a value is malformed or names an unreadable file.
    pub fn read(&self, label: &str, texts: &[&String]) -> Result<Value, Failure> {
        let invalid = |why: &str| Failure::new(Exit::Usage, format!("{label} {why}"));
        let first = texts.first().map_or("", |text| text.as_str());

        Ok(match self {
            Self::Token | Self::Id(_) if first.trim().is_empty() => {
                return Err(invalid(
                    "is empty. If it comes from a variable, check that the variable is set",
                ));
            }
            Self::Id(_) if first == "-" => {
                return Err(invalid(
                    "cannot be read from standard input. Pipe a list with -q into xargs -n 1",
                ));
            }
            Self::Token => json!(pasted::secret_or_input(first)?),
            Self::Text | Self::Resource | Self::Id(_) => json!(first),
            Self::Word(words) => json!(matching_word(first, words).map_err(|why| invalid(&why))?),
            Self::Number => {
                let number: u64 =
                    first.parse().map_err(|_| invalid("must be a non-negative whole number"))?;
                json!(number)
            }
            Self::Seconds => json!(times::seconds(first).map_err(invalid)?),
            Self::Time(purpose) => {
                json!(times::moment(first, *purpose, clock::now_ms() / 1_000).map_err(invalid)?)
            }
            Self::Flag => json!(first == "true"),
            Self::List(_) | Self::Scopes | Self::Pairs | Self::Objects { by_name: false }
                if first == "null" =>
            {
                Value::Null
            }
            Self::List(words) if first == "*" && !words.is_empty() && !words.contains(texts[0]) => {
                json!(words)
            }
            Self::List(words) => texts
                .iter()
                .flat_map(|text| items(text))
                .map(|item| matching_word(&item, words))
                .collect::<Result<Value, _>>()
                .map_err(|why| invalid(&why))?,
            Self::Scopes => json!(texts.iter().flat_map(|text| scopes(text)).collect::<Vec<_>>()),
            Self::Patterns => {
                json!(texts.iter().flat_map(|text| items(text)).collect::<Vec<_>>().join(","))
            }
            Self::Pairs if is_document(first) => document(label, first)?,
            Self::Pairs => texts
                .iter()
                .flat_map(|text| text.split(','))
                .map(|pair| pair.split_once('=').map(entry))
                .collect::<Option<Map<_, _>>>()
                .ok_or_else(|| invalid("must be KEY=VALUE, such as team=search"))?
                .into(),
            Self::Objects { by_name } => objects(label, texts, *by_name)?,
            Self::WordOrJson if !is_document(first) && first.parse::<Value>().is_err() => {
                json!(first)
            }
            Self::WordOrJson | Self::Json => document(label, first)?,
        })
    }
}

/// Splits a comma-separated list or a JSON array of strings.
fn items(text: &str) -> Vec<String> {
    if let Ok(items) = serde_json::from_str(text) {
        return items;
    }

    let text = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// Splits a list of scopes at commas and also at spaces, which OAuth uses as the separator.
fn scopes(text: &str) -> Vec<String> {
    items(text).iter().flat_map(|item| item.split_whitespace()).map(str::to_owned).collect()
}

/// Returns the scopes given for `flag`, or an empty list if the command has no such flag.
pub fn scopes_of(flags: &ArgMatches, flag: &str) -> Vec<String> {
    let Ok(Some(texts)) = flags.try_get_many::<String>(flag) else { return Vec::new() };
    texts.flat_map(|text| scopes(text)).collect()
}

/// Matches `text` against `words` case-insensitively. If `words` is empty, accepts any `text`.
fn matching_word(text: &str, words: &[String]) -> Result<String, String> {
    if words.is_empty() {
        return Ok(text.to_owned());
    }
    if let Some(word) = words.iter().find(|word| word.eq_ignore_ascii_case(text)) {
        return Ok(word.clone());
    }

    let remedy = match nearest(text, words.iter().map(String::as_str)) {
        Some(similar) => format!(" Did you mean {similar}?"),
        None => format!("\n\nPossible values: {}", words.join(", ")),
    };
    Err(format!("cannot be {}.{remedy}", word(text)))
}

/// Parses `KEY=TEXT`, or `KEY:=VALUE` with a number, a boolean or null.
fn entry((key, value): (&str, &str)) -> (String, Value) {
    match (key.strip_suffix(':'), value.parse()) {
        (Some(key), Ok(typed @ (Value::Number(_) | Value::Bool(_) | Value::Null))) => {
            (key.into(), typed)
        }
        _ => (key.into(), value.into()),
    }
}

fn is_document(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[', '@'])
}

/// Parses all values and merges their objects into one list.
fn objects(label: &str, texts: &[&String], by_name: bool) -> Result<Value, Failure> {
    let mut objects = Vec::new();
    for text in texts {
        let value = if by_name && !is_document(text) {
            json!(scopes(text))
        } else {
            document(label, text)?
        };
        let Value::Array(items) = value else {
            objects.push(value);
            continue;
        };

        for item in items {
            objects.push(if by_name && item.is_string() { json!({"name": item}) } else { item });
        }
    }
    Ok(objects.into())
}

/// Parses inline JSON, or the JSON or YAML file named by `@FILE`.
fn document(label: &str, text: &str) -> Result<Value, Failure> {
    if let Some(path) = text.strip_prefix('@') {
        return read_document(path);
    }

    serde_json::from_str(text).map_err(|error| {
        let message = if std::path::Path::new(text).is_file() {
            format!("{label} takes JSON. To read it from the file, use {label} @{text}")
        } else {
            format!(
                "{label} is not JSON: {error}. Double-quote keys and strings, and single-quote \
                 the whole value, as in '{{\"name\": \"text\"}}'. Use {label} @FILE to read a \
                 JSON or YAML file"
            )
        };
        Failure::new(Exit::Usage, message)
    })
}
