//! Resolves imports to the files that define the names, through all re-exports.
//!
//! The resolver reads `use` statements and paths that start with `crate`, `super` or `self`. Test
//! code is ignored. A `mod` declaration is not an import, and a re-export is one only if its file
//! uses the name itself.

use std::collections::{BTreeMap, BTreeSet};

/// A path from the crate root, without `crate`.
type Module = Vec<String>;

/// The declarations and paths in one file.
#[derive(Debug, Default)]
struct File {
    path: String,
    /// The names that the file defines.
    items: BTreeSet<String>,
    /// Re-exported names with their paths. `*` stands for all names of a module.
    exports: Vec<(String, Module)>,
    /// All other paths in the file.
    paths: Vec<Module>,
}

/// The files of one crate by module.
#[derive(Debug, Default)]
pub struct Crate(BTreeMap<Module, File>);

/// The files that each file imports.
pub type Imports = BTreeMap<String, BTreeSet<String>>;

impl Crate {
    /// Parses a crate from pairs of file path (relative to the source directory) and contents. All
    /// paths in the result start with `prefix`.
    pub fn new<'a>(prefix: &str, files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Crate {
        let mut test_modules = BTreeSet::new();
        let mut read = Vec::new();
        for (path, text) in files {
            let module = module_of(path);
            let (code, tests) = without_tests(&without_text(text));
            test_modules.extend(tests.into_iter().map(|name| join(&module, &[name])));
            read.push((path, module, code));
        }
        let is_test = |path: &str, module: &Module| {
            let named = path.split('/').any(|part| part.trim_end_matches(".rs").ends_with("tests"));
            named || (1..=module.len()).any(|end| test_modules.contains(&module[..end]))
        };
        read.retain(|(path, module, _)| !is_test(path, module));
        let modules: BTreeSet<Module> = read.iter().map(|(_, module, _)| module.clone()).collect();
        let file = |(path, module, code): (&str, Module, String)| {
            let file = File::read(format!("{prefix}/{path}"), &module, &code, &modules);
            (module, file)
        };
        let exported: Vec<(String, Module)> = read
            .iter()
            .flat_map(|(_, module, code)| {
                let macros = code.split("#[macro_export]").skip(1);
                let names = macros.filter_map(|item| words(item).nth(1));
                names.map(|name| (name.to_owned(), join(module, &[name.to_owned()])))
            })
            .collect();
        let mut files: BTreeMap<Module, File> = read.into_iter().map(file).collect();
        if let Some(root) = files.get_mut(&Module::new()) {
            root.exports.extend(exported);
        }
        Crate(files)
    }

    pub fn imports(&self) -> Imports {
        let of = |file: &File| {
            let found = file.paths.iter().filter_map(|path| self.source(path, 0));
            found.filter(|source| *source != file.path).map(str::to_owned).collect()
        };
        self.0.values().map(|file| (file.path.clone(), of(file))).collect()
    }

    /// Returns the file that defines the item at `path`.
    fn source(&self, path: &[String], depth: usize) -> Option<&str> {
        let end = (0..=path.len()).rev().find(|end| self.0.contains_key(&path[..*end]))?;
        let file = &self.0[&path[..end]];
        let Some(name) = path.get(end) else { return Some(&file.path) };
        if file.items.contains(name) || depth > 16 {
            return Some(&file.path);
        }
        let follow = |target: &Module, rest: &[String]| self.source(&join(target, rest), depth + 1);
        let named = file.exports.iter().find(|(exported, _)| exported == name);
        if let Some((_, target)) = named {
            return follow(target, &path[end + 1..]);
        }
        // The name may come from a glob re-export.
        let all = file.exports.iter().filter(|(exported, _)| exported == "*");
        let has = |target: &&Module| self.0.get(*target).is_some_and(|file| file.has(name));
        let found = all.map(|(_, target)| target).find(has);
        found.map_or(Some(&file.path), |target| follow(target, &path[end..]))
    }
}

impl File {
    fn read(path: String, module: &Module, code: &str, modules: &BTreeSet<Module>) -> File {
        let mut file = File { path, items: items(code), ..File::default() };
        let (uses, rest) = uses(&without_modules(code));
        let absolute = |path: &str| absolute(path, module, modules);
        for (exported, tree) in uses {
            for (path, name) in leaves(&tree) {
                let Some(target) = absolute(&path) else { continue };
                if exported && (name == "*" || !words(&rest).any(|word| word == name)) {
                    file.exports.push((name, target));
                } else {
                    if exported {
                        file.exports.push((name, target.clone()));
                    }
                    file.paths.push(target);
                }
            }
        }
        file.paths.extend(inline_paths(&rest).iter().filter_map(|path| absolute(path)));
        file
    }

    fn has(&self, name: &str) -> bool {
        self.items.contains(name) || self.exports.iter().any(|(exported, _)| exported == name)
    }
}

fn join(module: &[String], rest: &[String]) -> Module {
    [module, rest].concat()
}

/// Returns the module of the file at `path` below the source directory.
fn module_of(path: &str) -> Module {
    let mut parts: Module = path.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
    if matches!(parts.last().map(String::as_str), Some("mod" | "lib" | "main")) {
        parts.pop();
    }
    parts
}

/// Resolves a path in `module` to a path from the crate root. Returns `None` for a path into
/// another crate.
fn absolute(path: &str, module: &Module, modules: &BTreeSet<Module>) -> Option<Module> {
    let mut parts = path.split("::").map(str::trim).filter(|part| !part.is_empty()).peekable();
    let mut base = match parts.peek().copied()? {
        "crate" => Module::new(),
        "super" | "self" => module.clone(),
        // A child module can be named without a prefix.
        name if modules.contains(&join(module, &[name.to_owned()])) => module.clone(),
        _ => return None,
    };
    while let Some(part) = parts.next_if(|part| ["crate", "super", "self"].contains(part)) {
        if part == "super" {
            base.pop();
        }
    }
    base.extend(parts.filter(|part| *part != "self" && *part != "*").map(str::to_owned));
    Some(base)
}

pub fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Returns the identifiers in `code`.
fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !is_word(c)).filter(|word| !word.is_empty())
}

/// Strips comments and the contents of string literals.
fn without_text(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let skipped = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |end| end + 2)
        } else if c == '"' {
            code.push_str("\"\"");
            string_end(&rest[1..]) + 1
        } else if rest.starts_with("r#\"") || rest.starts_with("r\"") {
            code.push_str("\"\"");
            let end = if rest.starts_with("r#") { "\"#" } else { "\"" };
            rest[3..].find(end).map_or(rest.len(), |at| at + 3 + end.len())
        } else if let Some(end) = char_end(rest) {
            end
        } else {
            code.push(c);
            c.len_utf8()
        };
        rest = &rest[skipped..];
    }
    code
}

/// Returns the position after the closing quote, given `text` that starts inside a string literal.
fn string_end(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Returns the end of a character literal such as `'{'` at the start of `text`, or `None` for a
/// lifetime.
fn char_end(text: &str) -> Option<usize> {
    let inside = text.strip_prefix('\'')?;
    if inside.starts_with('\\') {
        return inside[2..].find('\'').map(|at| at + 4);
    }
    let c = inside.chars().next()?;
    inside[c.len_utf8()..].starts_with('\'').then_some(c.len_utf8() + 2)
}

/// Returns `code` without test-only items, and the names of the test modules among them.
fn without_tests(code: &str) -> (String, Vec<String>) {
    let (mut kept, mut modules, mut rest) = (String::new(), Vec::new(), code);
    let first = |code: &str| ["#[cfg(test)]", "#[cfg(any(test"].map(|start| code.find(start));
    while let Some(at) = first(rest).into_iter().flatten().min() {
        kept.push_str(&rest[..at]);
        let item = &rest[at..];
        let end = item_end(item);
        let mut names = words(&item[..end]).skip_while(|word| *word != "mod");
        modules.extend(names.nth(1).map(str::to_owned));
        rest = &item[end..];
    }
    kept.push_str(rest);
    (kept, modules)
}

/// Returns the end of the first item, field or statement in `code`, including its attributes.
fn item_end(code: &str) -> usize {
    let mut depth = 0;
    for (at, c) in code.char_indices() {
        match c {
            '(' | '[' | '{' => depth += 1,
            '}' if depth <= 1 => return at + usize::from(depth == 1),
            ')' | ']' | '}' => depth -= 1,
            ';' | ',' if depth == 0 => return at + 1,
            _ => {}
        }
    }
    code.len()
}

/// Returns the names of the items and macros that `code` defines.
fn items(code: &str) -> BTreeSet<String> {
    const KINDS: [&str; 9] =
        ["struct", "enum", "trait", "type", "fn", "const", "static", "union", "macro_rules"];
    let words: Vec<&str> = words(code).collect();
    let defined = words.windows(2).filter(|pair| KINDS.contains(&pair[0]) && pair[1] != "fn");
    defined.map(|pair| pair[1].to_owned()).collect()
}

/// Returns `code` without the names in `mod` declarations.
fn without_modules(code: &str) -> String {
    let (mut kept, mut from) = (String::new(), 0);
    for (at, word) in code.match_indices("mod ") {
        let name = code[at + word.len()..].trim_start_matches(is_word);
        if name.starts_with(';') && !code[..at].ends_with(is_word) {
            kept.push_str(&code[from..at]);
            from = code.len() - name.len();
        }
    }
    kept.push_str(&code[from..]);
    kept
}

/// Returns the `use` statements of `code`, each with whether it is a re-export, and the remaining
/// code.
fn uses(code: &str) -> (Vec<(bool, String)>, String) {
    let (mut found, mut rest) = (Vec::new(), String::new());
    let mut from = 0;
    for (at, _) in code.match_indices("use ") {
        let begins = !code[..at].ends_with(is_word) && at >= from;
        let Some(end) = code[at..].find(';').filter(|_| begins) else { continue };
        let line = code[..at].rsplit(['\n', ';', '}', '{']).next().unwrap_or_default();
        found.push((line.contains("pub"), code[at + 4..at + end].to_owned()));
        rest.push_str(&code[from..at]);
        from = at + end + 1;
    }
    rest.push_str(&code[from..]);
    (found, rest)
}

/// Returns the paths of a `use` tree, each with the name that it introduces.
fn leaves(tree: &str) -> Vec<(String, String)> {
    let tree = tree.trim();
    let Some((prefix, group)) = tree.split_once('{') else {
        let (path, alias) = tree.split_once(" as ").unwrap_or((tree, ""));
        let parts: Vec<&str> = path.trim().trim_end_matches("::self").split("::").collect();
        let name = if alias.is_empty() { parts[parts.len() - 1] } else { alias };
        return vec![(path.trim().to_owned(), name.trim().to_owned())];
    };
    let group = group.rsplit_once('}').map_or(group, |(group, _)| group);
    let members = members(group);
    members.iter().flat_map(|member| leaves(&format!("{prefix}{member}"))).collect()
}

/// Splits a group at its top-level commas.
fn members(group: &str) -> Vec<String> {
    let (mut depth, mut members) = (0, vec![String::new()]);
    for c in group.chars() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                members.push(String::new());
                continue;
            }
            _ => {}
        }
        members.last_mut().unwrap().push(c);
    }
    members.retain(|member| !member.trim().is_empty());
    members.iter().map(|member| member.trim().to_owned()).collect()
}

/// Returns the paths in `code` that start with `crate`, `super` or `self`. Ignores `$crate` in
/// macros, because such a path belongs to the caller.
fn inline_paths(code: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for start in ["crate::", "super::", "self::"] {
        for (at, _) in code.match_indices(start) {
            let before = &code[..at];
            if before.ends_with(is_word) || before.ends_with(['$', ':']) {
                continue;
            }
            let is_path = |c: char| is_word(c) || c == ':';
            let path = code[at..].split(|c| !is_path(c)).next().unwrap_or_default();
            paths.push(path.trim_end_matches(':').to_owned());
        }
    }
    paths
}

/// Returns whether `text` contains a glob re-export.
pub fn has_glob_export(text: &str) -> bool {
    uses(&without_text(text)).0.iter().any(|(exported, tree)| *exported && tree.contains('*'))
}

/// Returns the groups of files that import each other in a cycle, directly or indirectly.
pub fn cycles(imports: &Imports) -> Vec<Vec<String>> {
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        imports.keys().map(|file| (file.as_str(), reachable(imports, file))).collect();
    let mut groups = BTreeSet::new();
    for (file, seen) in reached.iter().filter(|(file, seen)| seen.contains(*file)) {
        let back =
            seen.iter().filter(|other| reached.get(**other).is_some_and(|it| it.contains(file)));
        groups.insert(back.map(|other| (*other).to_owned()).collect::<Vec<_>>());
    }
    groups.into_iter().collect()
}

fn reachable<'a>(imports: &'a Imports, from: &str) -> BTreeSet<&'a str> {
    let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(file) = next.pop() {
        for import in imports.get(file).into_iter().flatten() {
            if seen.insert(import.as_str()) {
                next.push(import);
            }
        }
    }
    seen
}

#[cfg(test)]
mod tests {
    use super::*;

    fn imports(files: &[(&str, &str)]) -> Vec<(String, Vec<String>)> {
        let found = Crate::new("src", files.iter().copied()).imports().into_iter();
        found.map(|(file, imports)| (file, imports.into_iter().collect())).collect()
    }

    fn of(file: &str, files: &[(&str, &str)]) -> Vec<String> {
        let found = imports(files).into_iter().find(|(path, _)| path == file);
        found.expect("the file is not a test").1
    }

    #[test]
    fn imports_are_resolved_to_the_defining_file() {
        let other = [
            ("lib.rs", "mod a; mod b; pub use b::inner::Thing;"),
            (
                "b/mod.rs",
                "mod inner; pub(crate) use inner::{Thing, Other as Renamed}; pub use inner::all::*;",
            ),
            (
                "b/inner.rs",
                "pub mod all; pub struct Thing; pub struct Other; #[macro_export] macro_rules! m {}",
            ),
            ("b/inner/all.rs", "pub fn f() {}"),
        ];
        for (text, expected) in [
            ("use crate::b::inner::Thing;", "src/b/inner.rs"),
            ("use crate::{b::{Renamed}};", "src/b/inner.rs"),
            ("use super::b::Thing as T;", "src/b/inner.rs"),
            ("use crate::Thing;", "src/b/inner.rs"),
            ("use crate::b::f;", "src/b/inner/all.rs"),
            ("use crate::b::{self};", "src/b/mod.rs"),
            ("use crate::m;", "src/b/inner.rs"),
            ("fn g() { crate::b::Thing::new(); }", "src/b/inner.rs"),
            ("fn g() { let x = super::b::inner::all::f(); }", "src/b/inner/all.rs"),
        ] {
            let files = [&[("a.rs", text)][..], &other].concat();
            assert_eq!(of("src/a.rs", &files), [expected], "{text}");
        }
    }

    #[test]
    fn declarations_re_exports_comments_strings_and_tests_are_not_imports() {
        let files = [
            ("lib.rs", "mod a; pub use a::A;"),
            ("a.rs", "// use crate::b::B;\npub struct A; const S: &str = \"crate::b::B\"; const C: char = '\"';
                      #[cfg(test)] use crate::b::B; #[cfg(test)] mod helper; #[cfg(test)] mod tests { use crate::b::B; }"),
            ("a/helper.rs", "use crate::b::B;"),
            ("a/a_tests.rs", "use crate::b::B;"),
            ("b.rs", "use crate::A; pub struct B;"),
        ];
        let expected =
            [("src/a.rs", vec![]), ("src/b.rs", vec!["src/a.rs"]), ("src/lib.rs", vec![])];
        let expected = expected.map(|(file, imports)| {
            (file.to_owned(), imports.into_iter().map(str::to_owned).collect::<Vec<_>>())
        });
        assert_eq!(imports(&files), expected);
    }

    #[test]
    fn cycles_through_a_re_exporting_parent_are_found() {
        let files = [
            ("lib.rs", "mod p;"),
            ("p/mod.rs", "mod a; mod b; mod c; pub use a::A; pub use b::B;"),
            ("p/a.rs", "use super::B; pub struct A;"),
            ("p/b.rs", "use super::c::C; pub struct B;"),
            ("p/c.rs", "use super::{A}; pub struct C;"),
        ];
        let found = cycles(&Crate::new("src", files).imports());
        assert_eq!(found, [["src/p/a.rs", "src/p/b.rs", "src/p/c.rs"]]);
        // A parent that uses its child's name imports the child.
        let files = [
            ("p/mod.rs", "mod a; pub use a::A; pub struct P(A);"),
            ("p/a.rs", "use super::P; pub struct A;"),
        ];
        let found = cycles(&Crate::new("src", files).imports());
        assert_eq!(found, [["src/p/a.rs", "src/p/mod.rs"]]);
    }
}
