//! Reads the workspace's Rust files, and separates production code from tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::imports::{Crate, Imports};

pub struct Source {
    /// Relative to the repository root.
    pub path: String,
    pub text: String,
}

impl Source {
    /// Returns the lines outside inline test modules, whose closing brace rustfmt puts in column 0.
    pub fn production_lines(&self) -> Vec<&str> {
        let (mut kept, mut lines) = (Vec::new(), self.text.lines());
        while let Some(line) = lines.next() {
            let opens_module = line.contains("mod ") && line.ends_with('{');
            if opens_module && kept.pop_if(|last| *last == "#[cfg(test)]").is_some() {
                lines.find(|line| *line == "}");
            } else {
                kept.push(line);
            }
        }
        kept
    }

    /// Returns the production code without comments.
    pub fn code(&self) -> String {
        let lines = self.production_lines().into_iter();
        lines.filter_map(|line| line.split("//").next()).collect::<Vec<_>>().join("\n")
    }
}

/// One of the crates that make up the binary.
pub struct Member {
    /// The files that are not test-only.
    pub files: Vec<Source>,
    pub imports: Imports,
}

pub static CRATES: LazyLock<Vec<Member>> = LazyLock::new(|| {
    let entries = fs::read_dir(root().join("crates")).unwrap();
    let dirs = entries.map(|entry| format!("crates/{}/src", entry.unwrap().file_name().display()));
    dirs.chain(["src", "cluster/src", "sdk/rust/src"].map(str::to_owned))
        .map(|dir| member(&dir))
        .collect()
});

fn member(dir: &str) -> Member {
    let mut files = sources(&[dir]);
    let inside = files.iter().map(|file| (&file.path[dir.len() + 1..], file.text.as_str()));
    let imports = Crate::new(dir, inside).imports();
    files.retain(|file| imports.contains_key(&file.path));
    Member { files, imports }
}

/// Returns the files of all [`CRATES`] that are not test-only.
pub fn production_files() -> impl Iterator<Item = &'static Source> {
    CRATES.iter().flat_map(|member| &member.files)
}

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn rust_files(dir: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            rust_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns all Rust files below `dirs`, sorted by path.
pub fn sources(dirs: &[&str]) -> Vec<Source> {
    let mut paths = Vec::new();
    for dir in dirs {
        rust_files(&root().join(dir), &mut paths);
    }
    paths.sort();
    let source = |path: &PathBuf| Source {
        path: path.strip_prefix(root()).unwrap().display().to_string(),
        text: fs::read_to_string(path).unwrap(),
    };
    paths.iter().map(source).collect()
}

pub fn assert_none(violations: &[String]) {
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

#[test]
fn code_after_a_test_module_is_checked() {
    let text = "#[cfg(test)]\nmod a;\nfirst // no\n#[cfg(test)]\nmod b {\n    no\n}\nsecond";
    let file = Source { path: String::new(), text: text.to_owned() };
    assert_eq!(file.code(), "#[cfg(test)]\nmod a;\nfirst \nsecond");
}
