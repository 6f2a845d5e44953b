//! Reads the workspace's Rust files, and separates production code from tests.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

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

/// Matches the declaration of a test-only module, as rustfmt writes it.
static TEST_MODULE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\n#\[cfg\((?:any\()?test.*\n(?:#\[.*\n)*(?:pub\S* )?mod (\w+);").unwrap()
});

static PRODUCTION_FILES: LazyLock<Vec<Source>> = LazyLock::new(|| {
    let mut files = sources(&["src", "cluster/src", "crates", "sdk/rust/src"]);
    files.retain(|file| module(&file.path).contains(&"src"));
    without_test_files(files)
});

/// Returns the files of the binary's crates that are not test-only.
pub fn production_files() -> impl Iterator<Item = &'static Source> {
    PRODUCTION_FILES.iter()
}

/// Removes the modules whose names end in `tests` or that only tests compile, with their children.
pub fn without_test_files(mut files: Vec<Source>) -> Vec<Source> {
    let mut test_modules = HashSet::new();
    for file in &files {
        for declaration in TEST_MODULE.captures_iter(&file.text) {
            test_modules.insert(format!("{}/{}", module(&file.path).join("/"), &declaration[1]));
        }
    }

    files.retain(|file| {
        let module = module(&file.path);
        let is_declared =
            (1..=module.len()).any(|end| test_modules.contains(&module[..end].join("/")));
        !is_declared && !module.iter().any(|segment| segment.ends_with("tests"))
    });
    files
}

/// Returns the segments of a file's module, starting at the repository root.
pub fn module(file: &str) -> Vec<&str> {
    let own_file = ["/mod.rs", "/lib.rs", "/main.rs", ".rs"];
    own_file.iter().find_map(|end| file.strip_suffix(end)).unwrap_or(file).split('/').collect()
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
