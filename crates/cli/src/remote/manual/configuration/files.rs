//! Merges files into one configuration, and remembers where each part came from.

use std::{
    cell::OnceCell,
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use authrai_protocol::webhook::format_of;
use authrai_sys::untrusted;
use clap::ArgMatches;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::outline::Outline;
use crate::{Exit, Failure, output::unreadable};

/// Maximum YAML nodes in a file. The parser's default is too low for 20,000 agents.
const NODES_MAX: usize = 1_000_000;

/// A configuration and its sources.
pub struct Files {
    pub configuration: Value,
    files: Vec<File>,
    /// For each section, the documents that add to it, in order.
    parts: BTreeMap<String, Vec<Part>>,
}

struct File {
    name: String,
    text: String,
    /// One per YAML document. Parsed only when a line number is needed.
    outlines: OnceCell<Vec<Outline>>,
}

/// One document's share of a section.
struct Part {
    file: usize,
    document: usize,
    /// The index of its first entry in the merged section.
    start: usize,
}

impl Files {
    /// Reads the files and folders in `--file`.
    ///
    /// # Errors
    /// If one cannot be read or parsed, or holds a secret, or if there is nothing to apply.
    pub fn read(flags: &ArgMatches) -> Result<Self, Failure> {
        let mut paths = Vec::new();
        for given in flags.get_many::<String>("file").into_iter().flatten() {
            collect(Path::new(given), &mut paths)?;
        }
        let mut all = Self { configuration: json!({}), files: Vec::new(), parts: BTreeMap::new() };
        for path in paths {
            let (name, text) = match path.to_str() {
                Some("-") => ("(standard input)".into(), std::io::read_to_string(std::io::stdin())),
                _ => (path.display().to_string(), std::fs::read_to_string(&path)),
            };
            let text = text.map_err(|error| unreadable(&name, &error))?;
            all.add(name, text)?;
        }
        if all.parts.is_empty() {
            let message = "found no configuration. Pass YAML or JSON files with sections such as `agents`; `authrai export` shows the format";
            return Err(Failure::new(Exit::Data, message));
        }
        all.resolve_urls(|name| std::env::var(name).ok())?;
        Ok(all)
    }

    fn add(&mut self, name: String, text: String) -> Result<(), Failure> {
        let documents: Vec<Value> = parse(&text).map_err(|error| {
            let line = error.location().map_or(1, |it| it.line());
            invalid(&format!("{name}:{line}: {}", error.without_snippet()))
        })?;
        self.files.push(File { name, text, outlines: OnceCell::new() });
        let file = self.files.len() - 1;
        for (document, value) in documents.into_iter().enumerate() {
            let Value::Object(sections) = value else {
                return Err(invalid(&format!(
                    "{}: must be a map of sections, such as `agents`",
                    self.place(file, document, "")
                )));
            };
            // A null section is not managed, so a file that was cut short prunes nothing.
            for (section, value) in
                sections.into_iter().filter(|(name, it)| name != "$schema" && !it.is_null())
            {
                self.merge(Part { file, document, start: 0 }, section, value)?;
            }
        }
        Ok(())
    }

    fn merge(&mut self, mut part: Part, section: String, value: Value) -> Result<(), Failure> {
        match (&mut self.configuration[&section], value) {
            (Value::Array(all), Value::Array(more)) => {
                part.start = all.len();
                all.extend(more);
            }
            (unset @ Value::Null, value) => *unset = value,
            _ => {
                let (here, (first, _)) =
                    (self.place(part.file, part.document, &section), self.locate(&section));
                let first = first.trim_end_matches([':', ' ']);
                return Err(invalid(&format!(
                    "{here}: {section} is also set at {first}, and only lists can be combined"
                )));
            }
        }
        self.parts.entry(section).or_default().push(part);
        Ok(())
    }

    /// Sets each webhook's `url` from the variable in its `url_env`, and rejects a chat's URL in a file.
    fn resolve_urls(&mut self, variable: impl Fn(&str) -> Option<String>) -> Result<(), Failure> {
        let mut fault = None;
        let webhooks = self.configuration.get_mut("webhooks").and_then(Value::as_array_mut);
        for (index, webhook) in webhooks.into_iter().flatten().enumerate() {
            let is_chat = |url| match webhook["format"].as_str() {
                Some(format) => format != "standard",
                None => format_of(url).is_chat(),
            };
            match (webhook["url"].as_str(), webhook["url_env"].as_str()) {
                (Some(_), Some(_)) => fault = Some((index, "and url_env are mutually exclusive")),
                (Some(url), None) if is_chat(url) => {
                    fault = Some((
                        index,
                        "is a secret; put it in an environment variable, and name that in url_env",
                    ));
                }
                (None, Some(name)) => {
                    webhook["url"] = variable(name).filter(|it| !it.is_empty()).into();
                }
                _ => {}
            }
        }
        fault.map_or(Ok(()), |(index, message)| {
            let (place, _) = self.locate(&format!("webhooks[{index}].url"));
            Err(invalid(&format!("{place}url {message}")))
        })
    }

    /// Maps a path in the configuration, such as `agents[3].owner`, to a prefix like `a.yaml:12: ` and
    /// the field within its entry. The prefix is empty if no file has the path.
    pub fn locate<'a>(&self, path: &'a str) -> (String, &'a str) {
        let section = path.split(['[', '.']).next().unwrap_or_default();
        let indexed = path[section.len()..].strip_prefix('[').and_then(|it| it.split_once(']'));
        let indexed = indexed.and_then(|(index, rest)| Some((index.parse::<usize>().ok()?, rest)));
        let mut parts = self.parts.get(section).into_iter().flatten();
        let found = match indexed {
            Some((index, rest)) => parts.rfind(|it| it.start <= index).map(|part| {
                (
                    part,
                    format!("{section}[{}]{rest}", index - part.start),
                    rest.strip_prefix('.').unwrap_or("this entry"),
                )
            }),
            None => parts.next().map(|part| (part, path.to_owned(), path)),
        };
        found.map_or((String::new(), path), |(part, local, field)| {
            (self.place(part.file, part.document, &local) + ": ", field)
        })
    }

    /// Returns `file:line` for a path within one document.
    fn place(&self, file: usize, document: usize, path: &str) -> String {
        let File { name, text, outlines } = &self.files[file];
        let outline = outlines.get_or_init(|| parse(text).unwrap_or_default()).get(document);
        format!("{name}:{}", outline.and_then(|it| it.line_of(path)).unwrap_or(1))
    }
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<Vec<T>, serde_saphyr::Error> {
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_nodes: NODES_MAX, max_events: 2 * NODES_MAX },
        // As in YAML 1.2, `no` and `on` are strings.
        strict_booleans: true,
    };
    serde_saphyr::from_multiple_with_options(text, options)
}

fn invalid(message: &str) -> Failure {
    Failure::new(Exit::Data, untrusted::line(message))
}

/// Adds `path` or, if it is a folder, the YAML and JSON files below it, in order of their names.
fn collect(path: &Path, all: &mut Vec<PathBuf>) -> Result<(), Failure> {
    if !path.is_dir() {
        all.extend((!all.iter().any(|it| it == path)).then(|| path.to_owned()));
        return Ok(());
    }
    let entries = path.read_dir().and_then(|it| it.map(|entry| Ok(entry?.path())).collect());
    let mut entries: Vec<PathBuf> = entries.map_err(|error| unreadable(&path.display(), &error))?;
    entries.sort();
    for entry in entries {
        let name = entry.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        let is_document = [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end));
        if !name.starts_with('.')
            && !name.ends_with(".schema.json")
            && (is_document || entry.is_dir())
        {
            collect(&entry, all)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(texts: &[&str]) -> Result<Files, String> {
        let mut all = Files { configuration: json!({}), files: Vec::new(), parts: BTreeMap::new() };
        for (name, text) in ('a'..).zip(texts) {
            all.add(name.to_string(), (*text).to_owned()).map_err(|it| it.message)?;
        }
        all.resolve_urls(|name| (name == "SET").then(|| "https://a".into()))
            .map_err(|it| it.message)?;
        Ok(all)
    }

    #[test]
    fn a_path_in_the_merged_configuration_leads_to_its_file_and_line() {
        let second =
            "agents: []\n---\nagents:\n  - name: c\n    metadata:\n      k: v\n  - name: d\n";
        let all = files(&["settings: {}\nagents: [{name: a}, {name: b}]", second]).unwrap();
        for (path, located) in [
            ("agents[1].name", "a:2: name"),
            ("agents[2].metadata.k", "b:6: metadata.k"),
            ("agents[3].owner", "b:7: owner"),
            ("agents[3]", "b:7: this entry"),
            ("settings.default_effect", "a:1: settings.default_effect"),
            ("prune", "prune"),
        ] {
            let (place, field) = all.locate(path);
            assert_eq!(place + field, located);
        }
    }

    #[test]
    fn files_that_conflict_or_hold_a_secret_are_rejected_with_their_line() {
        for (texts, start) in [
            (&["settings: {}", "\nsettings: {}"][..], "b:2: settings is also set at a:1"),
            (&["agents: []\nagents: []"], "a:2: "),
            (&["- a"], "a:1: must be a map"),
            (&["webhooks:\n- url: https://hooks.slack.com/a"], "a:2: url is a secret"),
        ] {
            let message = files(texts).err().unwrap();
            assert!(message.starts_with(start), "{message}");
        }
        let all = files(&["webhooks: [{url_env: SET}, {url_env: UNSET}]"]).unwrap();
        assert_eq!(
            [0, 1].map(|it| &all.configuration["webhooks"][it]["url"]),
            [&json!("https://a"), &Value::Null]
        );
    }
}
