//! Rules for imports within a crate. Cargo enforces the direction between crates, and test code is
//! exempt.

use std::collections::BTreeSet;

use super::imports::{Imports, cycles};
use super::sources::{assert_none, module, production_files};

/// The layers of a folder, lowest first. Each lists its modules, and `*` stands for all others. A
/// module may import only from its own layer and lower ones.
const LAYERS: &[(&str, &[&str])] = &[
    ("src", &["limits", "server", "commands"]),
    (
        "crates/api/src",
        &[
            "limits",
            "endpoint footprint providers review search",
            "upstreams",
            "pages",
            "document oauth scim routes",
            "check openapi layers",
            "router",
        ],
    ),
    ("cluster/src", &["base", "lease", "store", "peer", "node", "*"]),
    (CORE, &["codec limits rfc3339 short_text", "*", "snapshot verify"]),
    ("crates/node/src", &["limits", "config machine", "*", "actors", "requests"]),
    ("crates/token/src", &["signature", "*"]),
];

/// The core has a folder per noun. `State` holds every noun's records, and every noun's commands
/// read `State`, so these folders necessarily import each other. They are layered by
/// [`CORE_FILES`] instead.
const CORE: &str = "crates/core/src";

/// The core's layers by file name, lowest first. Its other files are not layered.
const CORE_FILES: &[&str] = &["records.rs", "state.rs", "events.rs", "commands.rs"];

/// Returns every pair of a file and a file that it imports.
fn edges(imports: &Imports) -> impl Iterator<Item = (&str, &str)> {
    imports.iter().flat_map(|(from, all)| all.iter().map(move |to| (from.as_str(), to.as_str())))
}

/// Returns the imports between sibling modules at every level. A module includes its folder.
fn between_siblings(imports: &Imports) -> Imports {
    let mut siblings = Imports::new();
    for (from, to) in edges(imports).map(|(from, to)| (module(from), module(to))) {
        if let Some(fork) = from.iter().zip(&to).position(|(a, b)| a != b) {
            let [from, to] = [from, to].map(|module| module[..=fork].join("/"));
            siblings.entry(from).or_default().insert(to);
        }
    }
    siblings
}

/// Describes each cycle between files or sibling folders, and each import from a higher layer.
pub fn violations(imports: &Imports) -> Vec<String> {
    let is_noun = |module: &str| module.rsplit_once('/').is_some_and(|(dir, _)| dir == CORE);
    let mut found = cycles(&between_siblings(imports));
    found.retain(|modules| !is_noun(&modules[0]));
    found.extend(cycles(imports));
    let mut violations: Vec<_> =
        found.iter().map(|cycle| format!("cycle: {}", cycle.join(", "))).collect();

    for (dir, layers) in LAYERS {
        violations.extend(upward_imports(imports, |file| layer(layers, child_of(dir, file)?)));
    }
    violations.extend(upward_imports(imports, |file| {
        layer(CORE_FILES, file.strip_prefix(CORE)?.rsplit('/').next()?)
    }));
    violations
}

/// Returns the name of the module directly below `dir` that contains `file`.
fn child_of<'a>(dir: &str, file: &'a str) -> Option<&'a str> {
    file.strip_prefix(dir)?.strip_prefix('/')?;
    module(file).get(dir.split('/').count()).copied()
}

/// Returns the layer that lists `name`, or else the one that lists `*`.
fn layer(layers: &[&str], name: &str) -> Option<usize> {
    let find = |name| layers.iter().position(|layer| layer.split(' ').any(|it| it == name));
    find(name).or_else(|| find("*"))
}

/// Describes each import of a file with a higher rank. Ignores files without a rank.
fn upward_imports(imports: &Imports, rank: impl Fn(&str) -> Option<usize>) -> Vec<String> {
    let upward = edges(imports).filter(|(from, to)| rank(from).is_some() && rank(from) < rank(to));
    upward.map(|(from, to)| format!("{from}: imports {to} from a higher layer")).collect()
}

#[test]
fn the_layers_list_exactly_the_modules_that_exist() {
    let mut violations = Vec::new();
    for (dir, layers) in LAYERS {
        let modules: BTreeSet<_> =
            production_files().filter_map(|file| child_of(dir, &file.path)).collect();
        let unlisted = modules.iter().filter(|name| layer(layers, name).is_none());
        violations.extend(unlisted.map(|name| format!("{dir}/{name} is in no layer")));
        let listed = layers.iter().flat_map(|layer| layer.split(' '));
        let missing = listed.filter(|name| *name != "*" && !modules.contains(name));
        violations.extend(missing.map(|name| format!("{dir}/{name} does not exist")));
    }
    assert_none(&violations);
}
