//! The README stays short. `tests/e2e/getting_started/test_first_steps.py` runs its commands.

use crate::docs::pages::read;

const LINES_MAX: usize = 150;
/// Only table rows, which cannot be wrapped, may be longer.
const LINE_MAX_CHARS: usize = 120;

#[test]
fn the_readme_has_at_most_150_lines_of_ordinary_width() {
    let readme = read("README.md");
    assert!(readme.lines().count() <= LINES_MAX, "move something into docs/");
    let mut lines = readme.lines().filter(|line| !line.starts_with('|'));
    assert_eq!(lines.find(|line| line.chars().count() > LINE_MAX_CHARS), None);
}

#[test]
fn the_readme_links_every_example() {
    let readme = read("README.md");
    let examples = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/examples"));
    for example in examples.expect("a folder").map(|it| it.expect("an entry")) {
        let link = format!("(examples/{})", example.file_name().display());
        let is_example = example.path().join("README.md").exists();
        assert!(!is_example || readme.contains(&link), "the README lacks {link}");
    }
}
