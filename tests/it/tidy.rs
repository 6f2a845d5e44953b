//! Static rules for the source code: permitted imports between modules, no import cycles between
//! files, permitted libraries, module docs, and no unfinished code.
//!
//! `docs/architecture.md` explains the rules. Test code is exempt from the rules about imports.

mod imports;

use std::fs;
use std::path::{Path, PathBuf};

use imports::{Crate, Imports, cycles};

/// The largest number of lines in a source file.
const LINES_MAX: usize = 500;

/// Modules that every module can import.
const COMMON: &[&str] = &["json", "limits", "rfc3339", "spelling"];

/// Each module of `src/` with the modules that it can import in addition to [`COMMON`]. `cluster`
/// stands for the crate `authrai_cluster`.
const MODULES: &[(&str, &[&str])] = &[
    // The formats define their own limits, which this module re-exports.
    ("limits", &["signature", "token"]),
    ("json", &[]),
    ("rfc3339", &[]),
    ("spelling", &[]),
    ("clock", &[]),
    ("codec", &[]),
    ("descriptors", &[]),
    ("mint", &["domain"]),
    ("config", &["dns"]),
    ("dns", &[]),
    ("fair", &[]),
    ("handover", &["cluster", "secrets"]),
    ("host", &["config"]),
    ("token", &[]),
    ("secrets", &["codec"]),
    ("domain", &["token", "codec"]),
    ("verify", &["domain", "token"]),
    ("webhooks", &["descriptors", "dns", "domain", "outbound", "secrets"]),
    ("policy", &["domain", "token"]),
    ("signature", &[]),
    ("oauth", &["domain", "policy", "token"]),
    ("outbound", &["config", "dns", "domain"]),
    ("audit/chain", &["domain", "token"]),
    ("audit", &["domain", "token", "codec", "fair", "cluster"]),
    ("machine", &["cluster", "domain", "audit", "verify", "codec"]),
    (
        "actors",
        &[
            "cluster",
            "machine",
            "audit",
            "verify",
            "policy",
            "dns",
            "domain",
            "token",
            "secrets",
            "codec",
            "clock",
            "descriptors",
            "fair",
            "mint",
            "oauth",
            "outbound",
            "webhooks",
        ],
    ),
    (
        "requests",
        &[
            "actors", "clock", "dns", "domain", "fair", "limits", "mint", "outbound", "policy",
            "secrets", "verify", "webhooks",
        ],
    ),
    ("setup", &["actors", "domain", "mint", "requests", "secrets", "verify"]),
    (
        "api",
        &[
            "actors",
            "audit",
            "clock",
            "cluster",
            "codec",
            "config",
            "dns",
            "domain",
            "fair",
            "handover",
            "host",
            "machine",
            "mint",
            "oauth",
            "outbound",
            "policy",
            "requests",
            "secrets",
            "signature",
            "token",
            "verify",
            "webhooks",
        ],
    ),
    (
        "server",
        &[
            "actors",
            "api",
            "audit",
            "clock",
            "cluster",
            "codec",
            "config",
            "descriptors",
            "dns",
            "domain",
            "fair",
            "handover",
            "host",
            "machine",
            "mint",
            "outbound",
            "requests",
            "secrets",
            "token",
            "verify",
            "webhooks",
        ],
    ),
    (
        "cli",
        &[
            "actors", "api", "audit", "clock", "cluster", "config", "domain", "oauth", "outbound",
            "secrets", "server", "setup", "token", "webhooks",
        ],
    ),
    ("main", &["cli"]),
    ("lib", &[]),
];

/// The layers of `cluster/src/`, lowest first. A file can import only from its own layer and from
/// lower ones. All other files in that folder are the public interface, above all layers.
const CLUSTER_LAYERS: &[&str] = &["base", "lease", "store", "peer", "node"];

/// The layers of `src/domain/`, lowest first, by file name. Other files there have no layer.
const DOMAIN_LAYERS: &[&str] = &["records.rs", "state.rs", "events.rs", "commands.rs"];

/// Libraries that only some modules can use.
const LIBRARIES: &[(&str, &[&str])] = &[
    ("axum", &["api", "server"]),
    ("utoipa", &["api", "server"]),
    ("utoipa_axum", &["api", "server"]),
    ("utoipa_swagger_ui", &["api", "server"]),
    ("ractor", &["actors"]),
    ("openraft", &["cluster"]),
    ("sled", &["cluster"]),
    ("clap", &["cli", "main"]),
    ("toml", &["config"]),
    ("hickory_resolver", &["dns"]),
    ("idna", &["dns"]),
    ("psl", &["dns"]),
    ("regex_automata", &["policy"]),
];

/// Words that a pure module must not contain.
const IMPURE: &[&str] = &[
    "SystemTime",
    "Instant",
    "HashMap",
    "HashSet",
    "f32",
    "f64",
    "async",
    "tokio",
    "getrandom",
    "Mutex",
    "RwLock",
    "std::fs",
    "std::net",
    "std::env",
    "println!",
    "tracing",
];
const PURE_MODULES: &[&str] = &["domain", "audit/chain"];

struct Source {
    path: PathBuf,
    module: String,
    text: String,
    /// `text` without comments and without the unit tests at its end.
    code: String,
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn rust_files(dir: &Path, found: &mut Vec<PathBuf>) {
    let Ok(entries) = fs::read_dir(dir) else { return };
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_dir() {
            rust_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns all Rust files below these directories, sorted, with paths relative to the root.
fn sources(dirs: &[&str]) -> Vec<Source> {
    let mut paths = Vec::new();
    for dir in dirs {
        rust_files(&root().join(dir), &mut paths);
    }
    paths.sort();
    paths.into_iter().map(|path| source(&path)).collect()
}

fn source(path: &Path) -> Source {
    let text = fs::read_to_string(path).unwrap();
    let path = path.strip_prefix(root()).unwrap().to_owned();
    let is_test = path
        .components()
        .any(|part| matches!(part.as_os_str().to_str(), Some("tests" | "tests.rs" | "benches")));
    let code = if is_test { String::new() } else { production_code(&text) };
    Source { module: module_of(&path), path, text, code }
}

fn production_code(text: &str) -> String {
    let end = text.find("#[cfg(test)]\nmod ").unwrap_or(text.len());
    let lines = text[..end].lines().map(|line| line.split("//").next().unwrap_or_default());
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the module of a file in `src/`: the longest matching entry of [`MODULES`]. For other
/// files, returns the top directory.
fn module_of(path: &Path) -> String {
    let path = path.with_extension("");
    let path = path.to_string_lossy();
    let Some(inside) = path.strip_prefix("src/") else {
        return path.split('/').next().unwrap_or_default().to_owned();
    };
    let known = MODULES.iter().map(|(module, _)| *module).filter(|module| {
        inside.strip_prefix(module).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    });
    let fallback = inside.split('/').next().unwrap_or_default();
    known.max_by_key(|module| module.len()).unwrap_or(fallback).to_owned()
}

/// Returns the imports of each file of a crate.
fn imports_of(dir: &str) -> Imports {
    let files = sources(&[dir]);
    let inside = |file: &Source| {
        let path = file.path.strip_prefix(dir).unwrap();
        (path.to_str().unwrap().to_owned(), file.text.clone())
    };
    let files: Vec<(String, String)> = files.iter().map(inside).collect();
    Crate::new(dir, files.iter().map(|(path, text)| (path.as_str(), text.as_str()))).imports()
}

/// Returns the first words of the paths in `code`, such as `axum` in `use axum::…`.
fn path_heads(code: &str) -> impl Iterator<Item = &str> {
    code.match_indices("::").filter_map(|(at, _)| {
        let head = &code[..at];
        let start = head.rfind(|c: char| !c.is_alphanumeric() && c != '_').map_or(0, |i| i + 1);
        let is_head = !head[..start].ends_with("::");
        is_head.then(|| &head[start..]).filter(|word| !word.is_empty())
    })
}

fn assert_none(violations: &[String]) {
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

#[test]
fn modules_import_only_permitted_modules() {
    let imports = imports_of("src");
    let mut violations = Vec::new();
    for file in sources(&["src"]) {
        let path = file.path.display();
        let Some((_, allowed)) = MODULES.iter().find(|(module, _)| *module == file.module) else {
            violations.push(format!("{path}: no rule for the module `{}`", file.module));
            continue;
        };
        let top = |module: &str| module.split('/').next().unwrap_or_default().to_owned();
        let files = imports.get(file.path.to_str().unwrap()).into_iter().flatten();
        let mut imported: Vec<_> = files.map(|file| top(&module_of(Path::new(file)))).collect();
        if path_heads(&file.code).any(|head| head == "authrai_cluster") {
            imported.push("cluster".to_owned());
        }
        imported.retain(|import| {
            let import = import.as_str();
            import != top(&file.module) && !COMMON.contains(&import) && !allowed.contains(&import)
        });
        for import in imported {
            violations.push(format!("{path}: `{}` must not import `{import}`", file.module));
        }
        if file.code.contains("super::super::") {
            violations.push(format!("{path}: write `crate::…` instead of `super::super::…`"));
        }
    }
    assert_none(&violations);
}

#[test]
fn every_module_in_a_rule_exists() {
    let rules = MODULES.iter().chain(LIBRARIES).flat_map(|(name, names)| {
        let is_library = LIBRARIES.iter().any(|(library, _)| library == name);
        names.iter().chain((!is_library).then_some(name))
    });
    let in_src = rules.chain(COMMON).chain(PURE_MODULES);
    let in_src = in_src.filter(|name| **name != "cluster").map(|name| format!("src/{name}"));
    let layers = CLUSTER_LAYERS.iter().map(|layer| format!("cluster/src/{layer}"));
    let exists =
        |path: &str| root().join(path).is_dir() || root().join(format!("{path}.rs")).exists();
    let missing: Vec<String> = in_src.chain(layers).filter(|path| !exists(path)).collect();
    assert_none(&missing);
}

#[test]
fn no_files_import_each_other_in_a_cycle() {
    let found = [imports_of("src"), imports_of("cluster/src")];
    let found = found.iter().flat_map(cycles).map(|cycle| cycle.join(", "));
    let violations: Vec<_> =
        found.map(|files| format!("these files import each other in a cycle: {files}")).collect();
    assert_none(&violations);
}

#[test]
fn layers_import_only_lower_ones() {
    let layer = |file: &str| {
        let parts: Vec<&str> = file.split('/').collect();
        let position = |layers: &[&str], own: &str| layers.iter().position(|name| *name == own);
        match parts[..] {
            ["cluster", "src", top, ..] => {
                Some(position(CLUSTER_LAYERS, top).unwrap_or(CLUSTER_LAYERS.len()))
            }
            ["src", "domain", .., name] => position(DOMAIN_LAYERS, name),
            _ => None,
        }
    };
    let mut violations = Vec::new();
    for (file, imports) in imports_of("cluster/src").into_iter().chain(imports_of("src")) {
        let Some(own) = layer(&file) else { continue };
        for import in imports.iter().filter(|import| layer(import) > Some(own)) {
            violations
                .push(format!("{file}: must not import {import}, which is in a higher layer"));
        }
    }
    assert_none(&violations);
}

#[test]
fn libraries_are_used_only_by_their_modules() {
    let mut violations = Vec::new();
    for file in sources(&["src", "cluster/src"]) {
        for (library, owners) in LIBRARIES {
            let top = file.module.split('/').next().unwrap_or_default();
            if path_heads(&file.code).any(|head| head == *library) && !owners.contains(&top) {
                violations
                    .push(format!("{}: only {owners:?} use `{library}`", file.path.display()));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn pure_modules_use_no_clock_randomness_float_hash_order_io_lock_or_async() {
    let mut violations = Vec::new();
    for file in sources(&["src"]).iter().filter(|file| PURE_MODULES.contains(&file.module.as_str()))
    {
        for word in IMPURE {
            let found = file.code.match_indices(word).any(|(at, _)| {
                let joins = |c: char| c.is_alphanumeric() || c == '_';
                !file.code[..at].ends_with(joins)
                    && !file.code[at + word.len()..].starts_with(joins)
            });
            if found {
                violations
                    .push(format!("{}: a pure module mentions `{word}`", file.path.display()));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn every_file_has_a_module_doc_a_limited_length_and_no_unfinished_code() {
    // The words are split so that this file does not match itself.
    let marks = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("XX", "X:"),
        concat!("to", "do!("),
        concat!("unimple", "mented!("),
        concat!("db", "g!("),
    ];
    let mut violations = Vec::new();
    for file in sources(&["src", "cluster", "crates", "tests", "benches"]) {
        let (path, lines) = (file.path.display(), file.text.lines().count());
        if !file.text.starts_with("//!") {
            violations.push(format!("{path}: must start with a `//!` module doc"));
        }
        if lines > LINES_MAX {
            violations.push(format!("{path}: {lines} lines, more than {LINES_MAX}; split it"));
        }
        for (at, line) in file.text.lines().enumerate() {
            for mark in marks.iter().filter(|mark| line.contains(**mark)) {
                violations.push(format!("{path}:{}: `{mark}`", at + 1));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn every_lint_exemption_has_a_reason() {
    let mut violations = Vec::new();
    for file in sources(&["src", "cluster", "crates", "tests", "benches"]) {
        let lines: Vec<&str> = file.text.lines().collect();
        for (at, line) in lines.iter().enumerate() {
            let attribute = line.trim_start();
            if !["#[allow(", "#![allow(", "#[expect("]
                .iter()
                .any(|open| attribute.starts_with(open))
            {
                continue;
            }
            let whole = lines[at..lines.len().min(at + 6)].join(" ");
            let has_reason = whole.split(")]").next().is_some_and(|it| it.contains("reason = "));
            let has_comment = at > 0 && lines[at - 1].trim_start().starts_with("// ");
            if !has_reason && !has_comment {
                violations.push(format!("{}:{}: give the reason", file.path.display(), at + 1));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn only_the_first_word_of_a_path_names_a_library() {
    assert!(path_heads("let db = sled::open(p)").any(|head| head == "sled"));
    assert!(!path_heads("crate::sled::x").any(|head| head == "sled"));
}
