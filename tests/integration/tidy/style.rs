//! Size limits, module docs, and leftovers from unfinished work.

use super::sources::{assert_none, sources};

/// The maximum number of lines of code in a source file.
const LINES_MAX: usize = 500;

/// Every folder that contains Rust code.
const ALL_RUST: &[&str] =
    &["src", "cluster", "crates", "tests", "benches", "sdk/rust", "examples/rust-service"];

/// Counts the lines that are neither blank nor a comment.
fn count_code<'a>(lines: impl Iterator<Item = &'a str>) -> usize {
    lines.map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("//")).count()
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
    for file in sources(ALL_RUST) {
        let path = &file.path;
        let lines = count_code(file.text.lines());

        if !file.text.starts_with("//!") {
            violations.push(format!("{path}: must start with a `//!` module doc"));
        }
        if lines > LINES_MAX {
            violations
                .push(format!("{path}: {lines} lines of code, more than {LINES_MAX}; split it"));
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
    for file in sources(ALL_RUST) {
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
                violations.push(format!("{}:{}: give the reason", file.path, at + 1));
            }
        }
    }
    assert_none(&violations);
}
