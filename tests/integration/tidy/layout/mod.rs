//! Compares every stored type with the layout that each version recorded in
//! `tests/upgrade/vN/layout.txt`. Bincode is positional, so an older binary misreads any change
//! that is not marked as newer. Unlike sample data, this covers every field and every tag. It also
//! covers the core's limits, because replicas with different limits decide differently.

mod scanner;
mod tests;
mod tokens;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use regex::Regex;
use similar::{ChangeTag, TextDiff};

use self::scanner::{Definition, Kind};
use super::sources::{Source, production_files};
use crate::testkit::fixtures;

const HEADER: &str = "# The layout of every stored type, from scripts/fixtures. After a release, edit it only for a rename.";

/// The crates in which every type that derives `Deserialize` is stored or sent to peers.
const STORAGE_CRATES: [&str; 2] = ["core", "cluster"];

/// A definition and its file.
struct Item<'a> {
    file: &'a Source,
    definition: Definition,
}

impl Item<'_> {
    /// Returns a name such as `core::Agent`. It omits the module, so it may not be unique.
    fn name(&self) -> String {
        format!("{}::{}", crate_of(self.file), self.definition.name)
    }

    /// Returns the item's paragraph in the lock.
    fn layout(&self) -> String {
        let members = self.definition.members.iter().map(|member| format!("    {member}\n"));
        format!("{}\n{}", self.name(), members.collect::<String>())
    }

    fn is_encoded_directly(&self) -> bool {
        let uses_codec =
            self.file.text.contains("codec::encode(") || self.file.text.contains("codec::decode(");
        match self.definition.kind {
            Kind::Tagged | Kind::Limit => true,
            Kind::Decodable => uses_codec || STORAGE_CRATES.contains(&crate_of(self.file)),
            Kind::EncodeOnly => uses_codec,
            Kind::Alias => false,
        }
    }
}

fn crate_of(file: &Source) -> &str {
    let folder = file.path.trim_start_matches("crates/").split('/').next().unwrap_or_default();
    if folder == "src" { "authrai" } else { folder }
}

fn scan<'a>(files: &[&'a Source], version: u32) -> Vec<Item<'a>> {
    // Tokenizing is slow in a debug build, and most files define nothing of interest.
    let markers =
        ["erialize", "stored_", "type ", "VARIABLES", "commands!", "contents!", "replies!"];

    let mut items = Vec::new();
    for file in files {
        let has_limits = file.path.starts_with("crates/core/src/limits/");
        if has_limits || markers.iter().any(|marker| file.text.contains(marker)) {
            let tokens = tokens::tokenize(&file.production_lines().join("\n"));
            let mut definitions = scanner::definitions(&tokens, version);
            if has_limits {
                definitions.extend(scanner::limits(&tokens));
            }
            items.extend(definitions.into_iter().map(|definition| Item { file, definition }));
        }
    }
    items
}

/// Returns the items that the names in `text` refer to. Each name is looked up in `file`, then in
/// its crate, and then in the crates that it imports.
fn resolve<'a>(items: &'a [Item<'a>], file: &Source, text: &str) -> Vec<&'a Item<'a>> {
    let distance = |item: &Item| {
        let scopes = [
            item.file.path == file.path,
            crate_of(item.file) == crate_of(file),
            file.text.contains(&format!("authrai_{}::", crate_of(item.file))),
        ];
        scopes.iter().position(|is_in_scope| *is_in_scope)
    };

    let std_imports =
        file.text.split("\nuse std::").skip(1).filter_map(|rest| rest.split(';').next());
    let std_names: BTreeSet<_> = std_imports.flat_map(words).collect();

    let mut found = Vec::new();
    for name in words(text).filter(|name| !std_names.contains(name)) {
        let named = items.iter().filter(|item| item.definition.name == name);
        if let Some(nearest) = named.clone().filter_map(distance).min() {
            found.extend(named.filter(|item| distance(item) == Some(nearest)));
        }
    }
    found
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric())
}

/// Returns the lock: the types that are encoded directly, and all that they contain.
fn lock(files: &[&Source], version: u32) -> String {
    let items = scan(files, version);
    let mut pending: Vec<_> = items.iter().filter(|item| item.is_encoded_directly()).collect();

    let decoded = Regex::new(r"let [^:=;]+: ([^=;]+) =[^;]*codec::decode").unwrap();
    for file in files.iter().filter(|file| file.text.contains("codec::decode")) {
        for binding in decoded.captures_iter(&file.code()) {
            pending.extend(resolve(&items, file, &binding[1]));
        }
    }

    // A variant's name may also be the name of an unrelated type.
    let variant_name = Regex::new(r"^\d+ (\(since \d+\) )?(=> )?\w+").unwrap();
    let mut layouts = BTreeSet::new();
    while let Some(item) = pending.pop() {
        if layouts.insert((item.layout(), &item.file.path)) {
            for member in &item.definition.members {
                pending.extend(resolve(&items, item.file, &variant_name.replace(member, "")));
            }
        }
    }

    let paragraphs: Vec<_> = layouts.into_iter().map(|(layout, _)| layout).collect();
    format!("{HEADER}\n\n{}", paragraphs.join("\n"))
}

/// Describes each type in `lock` that no longer has its layout.
fn changes(lock: &str, files: &[&Source], version: u32) -> Vec<String> {
    let mut items = scan(files, version);
    unwrap_new_wrappers(&mut items, lock);
    let mut unmatched: Vec<_> =
        items.into_iter().map(|item| (as_encoded(&item.layout()), item)).collect();

    let mut changed = Vec::new();
    for paragraph in lock.split("\n\n").skip(1) {
        let locked = format!("{}\n", paragraph.trim_end());
        if let Some(index) = unmatched.iter().position(|(layout, _)| *layout == as_encoded(&locked))
        {
            unmatched.swap_remove(index);
        } else {
            changed.push(locked);
        }
    }

    let candidates: Vec<_> = unmatched.into_iter().map(|(_, item)| item).collect();
    changed.iter().map(|locked| describe_change(locked, &candidates)).collect()
}

/// Gives one name to the string types, which have the same encoding.
fn as_encoded(layout: &str) -> String {
    layout.replace("Arc<str>", "String")
}

/// Bincode encodes a struct of one field as that field. So wherever a field has such a struct that
/// `lock` does not know, this substitutes the inner type.
fn unwrap_new_wrappers(items: &mut [Item], lock: &str) {
    let mut wrappers = BTreeMap::new();
    for item in items.iter().filter(|item| item.definition.kind == Kind::Decodable) {
        if let [field] = item.definition.members.as_slice()
            && let Some((name, inner)) = field.split_once(": ")
            && name.chars().all(|character| character.is_ascii_lowercase() || character == '_')
            && !lock.contains(&format!("::{}\n", item.definition.name))
        {
            wrappers.insert(item.definition.name.clone(), inner.to_owned());
        }
    }

    for member in items.iter_mut().flat_map(|item| &mut item.definition.members) {
        if let Some((name, outer)) = member.split_once(": ")
            && let Some(inner) = wrappers.get(outer)
        {
            *member = format!("{name}: {inner}");
        }
    }
}

fn describe_change(locked: &str, candidates: &[Item]) -> String {
    let name = locked.lines().next().unwrap_or_default();
    let descriptions = candidates.iter().filter(|item| item.name() == name).map(|item| {
        let layout = item.layout();
        let lines: String = TextDiff::from_lines(locked, layout.as_str())
            .iter_all_changes()
            .filter(|line| line.tag() != ChangeTag::Equal)
            .map(|line| format!("{}{line}", line.tag()))
            .collect();
        format!("{name} in {}:\n{lines}", item.file.path)
    });
    descriptions.min_by_key(String::len).unwrap_or_else(|| format!("{name} no longer exists\n"))
}

#[test]
fn every_change_to_a_stored_type_has_a_version_gate() {
    let files: Vec<_> = production_files().collect();
    if let Some(version) = fixtures::version_to_write() {
        fs::write(fixtures::directory(version).join("layout.txt"), lock(&files, version)).unwrap();
    }

    for version in fixtures::versions() {
        let path = fixtures::directory(version).join("layout.txt");
        let lock = fs::read_to_string(path).expect("a layout; run scripts/fixtures");
        assert!(lock.contains("\n\ncore::Command\n"), "the layout of v{version} is incomplete");

        let changes = changes(&lock, &files, version).join("\n");
        let next = version + 1;
        assert!(
            changes.is_empty(),
            r#"A binary of version {version} would disagree about these:

{changes}
Keep the existing members and their order, and mark each new one (docs/adding-a-field.md):

    a field              team: Since<{next}, Option<String>>,
    a variant            27 (since {next}) => TeamsWrite = "teams:write",
    a command or record  25 (since {next}) ArchivePolicy: ...;
    a policy attribute   plain("agent.team", ...).since({next}),
    a limit              a second constant, chosen by a `Gate`

If you only renamed something, rename it in tests/upgrade/v{version}/layout.txt too.
If version {version} has not been released, you can run scripts/fixtures instead."#
        );
    }
}
