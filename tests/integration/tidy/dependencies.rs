//! Rules for which code may use which library.

use std::collections::BTreeSet;
use std::fs;

use super::sources::{assert_none, production_files, root};

/// Packages that a crate must not depend on, even indirectly or in its tests.
const FORBIDDEN: &[(&str, &[&str])] = &[
    ("authrai-core", &["axum", "openraft", "tokio"]),
    ("authrai-cli", &["openraft", "ractor", "sled"]),
    ("authrai-gateway", &["authrai-cluster", "authrai-core"]),
    ("authrai-gateway-cli", &["openraft", "ractor", "sled"]),
    ("authrai-logging", &["authrai-cli"]),
    ("authrai-net", &["authrai-core", "openraft", "ractor", "sled"]),
];

/// Libraries that only some folders may use.
const LIBRARIES: &[(&str, &[&str])] = &[
    (
        "axum",
        &[
            "crates/api/",
            "crates/gateway",
            "crates/api-base",
            "crates/net/src/server",
            "crates/openapi-markers",
        ],
    ),
    ("utoipa", &["crates/api/", "crates/api-base", "crates/api-types"]),
    ("ractor", &["crates/node/src/actors"]),
    ("openraft", &["cluster"]),
    ("sled", &["cluster"]),
    ("clap", &["crates/cli", "crates/gateway-cli", "src/commands", "src/main.rs"]),
    ("authrai_client", &["crates/cli", "crates/gateway", "src/commands"]),
    ("object_store", &["crates/audit"]),
    ("serde_saphyr", &["crates/yaml"]),
    ("encoding_rs", &["crates/text", "sdk/rust"]),
    ("hickory_resolver", &["crates/net/src/dns"]),
];

/// Words that the core must not contain.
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
    "thread",
    "std::fs",
    "std::net",
    "std::env",
    "println",
    "tracing",
];

/// Returns the direct and indirect dependencies of `name`, according to `Cargo.lock`.
fn dependencies<'a>(lock: &'a str, name: &'a str) -> BTreeSet<&'a str> {
    let (mut found, mut next) = (BTreeSet::new(), vec![name]);
    while let Some(name) = next.pop() {
        let start = format!("\nname = \"{name}\"\n");
        for package in lock.split("[[package]]").filter(|package| package.starts_with(&start)) {
            let entries = package.lines().filter_map(|line| line.strip_prefix(" \""));
            let names = entries.filter_map(|entry| entry.split([' ', '"']).next());
            // The lock file lists every target's packages, and this one is only for WebAssembly.
            next.extend(names.filter(|name| *name != "js-sys" && found.insert(*name)));
        }
    }
    found
}

#[test]
fn no_crate_has_a_forbidden_dependency() {
    let lock = fs::read_to_string(root().join("Cargo.lock")).unwrap();
    let of_binary = dependencies(&lock, "authrai");
    for (name, forbidden) in FORBIDDEN {
        let found = dependencies(&lock, name);
        for package in *forbidden {
            assert!(of_binary.contains(name) && of_binary.contains(package), "outdated rule");
            assert!(!found.contains(package), "{name} depends on {package}");
        }
    }
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Returns whether `code` contains `word` as a whole word.
fn mentions(code: &str, word: &str) -> bool {
    code.match_indices(word).any(|(at, _)| {
        !code[..at].ends_with(is_word) && !code[at + word.len()..].starts_with(is_word)
    })
}

/// Returns whether a path in `code` starts with `library`.
fn uses(code: &str, library: &str) -> bool {
    let is_inside = |at: usize| code[..at].ends_with(is_word) || code[..at].ends_with("::");
    code.match_indices(&format!("{library}::")).any(|(at, _)| !is_inside(at))
}

#[test]
fn libraries_are_used_only_in_their_folders() {
    let (mut violations, mut used) = (Vec::new(), BTreeSet::new());
    for file in production_files() {
        let code = file.code();
        for (library, folders) in LIBRARIES.iter().filter(|(it, _)| uses(&code, it)) {
            used.insert(library);
            if !folders.iter().any(|folder| file.path.starts_with(folder)) {
                violations.push(format!("{}: only {folders:?} may use `{library}`", file.path));
            }
        }
    }
    assert_none(&violations);
    assert_eq!(used.len(), LIBRARIES.len(), "outdated rule; only {used:?} are in use");
}

#[test]
fn the_core_uses_no_clock_randomness_float_hash_order_io_lock_or_async() {
    let mut violations = Vec::new();
    for file in production_files().filter(|file| file.path.starts_with("crates/core/")) {
        let code = file.code();
        for word in IMPURE.iter().filter(|word| mentions(&code, word)) {
            violations.push(format!("{}: the core mentions `{word}`", file.path));
        }
    }
    assert_none(&violations);
}
