//! Checks the rules that need parsed code. They share one test, because each test runs in its own
//! process, and parsing takes seconds.

use super::imports::imports;
use super::layers;
use super::sources::{Source, assert_none, production_files, without_test_files};
use super::syntax::Syntax;

fn violations(files: &[Syntax]) -> Vec<String> {
    let mut violations = layers::violations(&imports(files));
    for syntax in files {
        let advice = path_advice(syntax).into_iter().chain(body_advice(syntax));
        violations.extend(advice.map(|advice| format!("{}: {advice}", syntax.file)));
    }
    violations
}

/// A path should show where an item lives.
fn path_advice(syntax: &Syntax) -> Vec<String> {
    let mut advice = Vec::new();
    if syntax.uses.iter().any(|used| used.is_export && used.name == "*") {
        advice.push("name each re-exported item".to_owned());
    }

    let mut paths = syntax.uses.iter().map(|used| &used.path).chain(&syntax.paths);
    if paths.any(|path| path.iter().take(2).eq(["super", "super"])) {
        advice.push("write `crate::…`, not `super::super::…`".to_owned());
    }
    advice
}

/// A function body should be easy to read.
fn body_advice(syntax: &Syntax) -> Vec<String> {
    let mut advice = Vec::new();
    for pattern in &syntax.packed_bindings {
        advice.push(format!("`let {pattern}`: write one `let` per value, or use `mem::swap`"));
    }
    if syntax.mentions("it") {
        advice.push("name `it` after what it holds".to_owned());
    }
    advice
}

#[test]
fn production_code_follows_the_rules_for_imports_paths_and_bodies() {
    let files: Vec<_> = production_files().map(Syntax::of).collect();
    assert_none(&violations(&files));
}

/// Parses the production code among these pairs of a path and its contents.
fn parse(files: &[(&str, &str)]) -> Vec<Syntax> {
    let sources = files.iter().map(|&(path, text)| Source { path: path.into(), text: text.into() });
    without_test_files(sources.collect()).iter().map(Syntax::of).collect()
}

#[test]
fn imports_are_resolved_to_the_defining_file() {
    let others = [
        ("src/lib.rs", "mod a; mod b; pub use b::inner::Thing;"),
        ("src/b/mod.rs", "mod inner; pub(crate) use inner::{Thing, Other as Renamed, all::f};"),
        ("src/b/inner.rs", "pub mod all; pub struct Thing; #[macro_export] macro_rules! m {}"),
        ("src/b/inner/all.rs", "pub fn f() {}"),
    ];
    for (text, expected) in [
        ("use crate::b::inner::Thing;", "src/b/inner.rs"),
        ("use crate::{b::{Renamed}};", "src/b/inner.rs"),
        ("use super::b::Thing as T;", "src/b/inner.rs"),
        ("use crate::Thing;", "src/b/inner.rs"),
        ("use crate::b::f;", "src/b/inner/all.rs"),
        ("use crate::b::{self};", "src/b/mod.rs"),
        ("use crate::b::*;", "src/b/mod.rs"),
        ("use crate::m;", "src/b/inner.rs"),
        ("fn g() { use crate::b::{f}; }", "src/b/inner/all.rs"),
        ("fn g() { crate::b::Thing::new(); }", "src/b/inner.rs"),
        ("fn g() { let x = super::b::inner::all::f(); }", "src/b/inner/all.rs"),
        ("table! { 1 => [crate::b::f::<u8>], self.x, $crate::Thing }", "src/b/inner/all.rs"),
    ] {
        let files = parse(&[&[("src/a.rs", text)][..], &others].concat());
        assert!(imports(&files)["src/a.rs"].iter().eq([expected]), "{text}");
    }
}

#[test]
fn declarations_re_exports_comments_strings_and_tests_are_not_imports() {
    let without_imports = r#"
pub struct A; // use crate::b::B;
const S: &str = "crate::b::B";
#[cfg(test)] use crate::b::B;
#[cfg(any(test, feature = "testing"))] fn sample() -> crate::b::B {}
#[cfg(test)] mod tests { use crate::b::B; }
#[cfg(test)]
pub(crate) mod helper;
"#;
    let found = imports(&parse(&[
        ("src/lib.rs", "mod a; pub use a::A;"),
        ("src/a.rs", without_imports),
        ("src/a/helper.rs", "use crate::b::B;"),
        ("src/a/a_tests.rs", "use crate::b::B;"),
        ("src/b.rs", "use crate::A; pub struct B;"),
    ]));
    let expected = r#"{"src/a.rs": {}, "src/b.rs": {"src/a.rs"}, "src/lib.rs": {}}"#;
    assert_eq!(format!("{found:?}"), expected);
}

#[test]
fn each_rule_for_imports_is_enforced() {
    let through_the_parent = [
        ("x/src/p/mod.rs", "mod a; mod b; mod c; pub use a::A; pub use b::B;"),
        ("x/src/p/a.rs", "use super::B; pub struct A;"),
        ("x/src/p/b.rs", "use super::c::C; pub struct B;"),
        ("x/src/p/c.rs", "use super::{A}; pub struct C;"),
    ];
    let with_the_parent = [
        ("x/src/p/mod.rs", "mod a; pub use a::A; pub struct P(A);"),
        ("x/src/p/a.rs", "use super::P; pub struct A;"),
    ];
    let only_between_folders = [
        ("x/src/a/mod.rs", ""),
        ("x/src/a/y.rs", "use crate::b::B;"),
        ("x/src/b/mod.rs", ""),
        ("x/src/b/z.rs", "use crate::a::A;"),
    ];
    let between_folders = [("src/limits.rs", "use crate::server::S;"), ("src/server.rs", "")];
    let within_a_noun = [
        ("crates/core/src/agent/records.rs", "use super::events::E;"),
        ("crates/core/src/agent/events.rs", ""),
    ];

    for (files, expected) in [
        (&through_the_parent[..], "cycle: x/src/p/a.rs, x/src/p/b.rs, x/src/p/c.rs"),
        (&with_the_parent[..], "cycle: x/src/p/a.rs, x/src/p/mod.rs"),
        (&only_between_folders[..], "cycle: x/src/a, x/src/b"),
        (&between_folders[..], "imports src/server.rs from a higher layer"),
        (&within_a_noun[..], "events.rs from a higher layer"),
    ] {
        let found = violations(&parse(files)).join("\n");
        assert!(found.contains(expected), "{expected}: {found}");
    }
}

#[test]
fn each_rule_for_paths_and_bodies_is_enforced() {
    for (body, expected) in [
        ("pub(crate) use a::{b, c::*};", "name each re-exported item"),
        ("use a::*;", ""),
        ("use super::super::a;", "not `super::super::…`"),
        ("super::super::a();", "not `super::super::…`"),
        ("let (a, b) = (x, y);", "one `let` per value"),
        ("let (mut a, (b, _)) =\n (f(x, y), z);", "one `let` per value"),
        ("let (a, b): (u8, u8) = (1, 2);", "one `let` per value"),
        ("let (Some(a), Some(b)) = (x, y) else { return };", "one `let` per value"),
        ("select! { _ = stop => { let (a, b) = (x, y); } }", "one `let` per value"),
        ("let (a, b) = split(x, y);", ""),
        ("let (a, b) = (self.split)(x, y);", ""),
        ("let pair = (x, y);", ""),
        ("map(move |&(_, it)| 1);", "name `it`"),
        ("json!({ \"ids\": all.map(|it| 1) });", "name `it`"),
        ("map_or_else(|| \"retry it, later\", |item| item.limit);", ""),
    ] {
        let text = format!("fn f() {{ {body} }}");
        let found = violations(&parse(&[("x/src/a/b/c.rs", text.as_str())])).concat();
        assert!(found.contains(expected), "{body}: {found}");
        assert_eq!(found.is_empty(), expected.is_empty(), "{body}: {found}");
    }
}
