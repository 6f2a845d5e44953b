//! Runs the commands of the README with a real node.
//!
//! All `sh` blocks run in order in one shell, with `AUTHRAI_URL` and `AUTHRAI_KEY` set as
//! documented. The output block after a command must match its output, except for values that
//! differ between runs: ids, times, keys, tokens, hashes and the port. The output of the node at
//! its start is compared in the same way.
//!
//! `AUTHRAI_BLESS=1` replaces the outputs in the README instead.

use std::path::Path;

use crate::pages::outputs;
use crate::process::{Node, authrai};

/// The address in the README.
const SHOWN_ADDRESS: &str = "127.0.0.1:8080";

/// The prefixes of secrets, and the number of characters of a secret in the README.
const SECRETS: [&str; 5] = ["rai_pk_live_", "rai_op_", "rai_link_", "rai_live_", "sk_live_"];
const SHOWN_CHARS: usize = 24;

/// A fenced block: its language, and the position of its content.
struct Block {
    language: String,
    start: usize,
    end: usize,
}

fn blocks(text: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut open = false;
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        let after = at + line.len();
        if let Some(language) = line.strip_prefix("```") {
            if open {
                blocks.last_mut().expect("opened").end = at;
            } else {
                let language = language.trim().to_owned();
                blocks.push(Block { language, start: after, end: after });
            }
            open = !open;
        }
        at = after;
    }
    assert!(!open, "unclosed fence");
    blocks
}

/// Returns the position of each output block, with the actual output.
fn printed(readme: &str, blocks: &[Block], node: &Node, folder: &Path) -> Vec<(usize, String)> {
    let welcome = readme.find("<!-- welcome -->").expect("the marker of the welcome text");
    let welcome =
        blocks.iter().position(|block| block.start > welcome).expect("the block after the marker");
    let mut printed = vec![(welcome, node.printed())];

    let is_script = |at: &usize| blocks[*at].language == "sh";
    let scripts: Vec<usize> = (0..blocks.len()).filter(is_script).collect();
    assert!(scripts.len() >= 5, "the quickstart must contain its commands");
    let texts: Vec<_> =
        scripts.iter().map(|at| &readme[blocks[*at].start..blocks[*at].end]).collect();
    let key = node.shown_key("rai_pk_live_");
    let outputs = outputs(&texts, folder, &[("AUTHRAI_URL", node.url()), ("AUTHRAI_KEY", key)]);
    for (at, output) in scripts.iter().zip(outputs) {
        let follows = blocks.get(at + 1).is_some_and(|next| {
            matches!(next.language.as_str(), "json" | "text")
                && readme[blocks[*at].end..next.start].trim_matches(['`', '\n']).len() <= 4
        });
        assert!(follows || output.is_empty(), "undocumented output: {output}");
        if follows {
            printed.push((at + 1, output));
        }
    }
    printed
}

/// Formats `text` for the README: replaces the address and the directory, and truncates secrets.
fn as_shown(text: &str, node: &Node, folder: &Path) -> String {
    let text = text.replace(node.address(), SHOWN_ADDRESS);
    let folder = folder.canonicalize().expect("a directory");
    let text = text.replace(&folder.display().to_string(), "~/authrai");
    map_words(&text, |word| {
        let secret = SECRETS.iter().any(|prefix| word.starts_with(prefix));
        match word.char_indices().nth(SHOWN_CHARS) {
            Some((cut, _)) if secret => format!("{}…", &word[..cut]),
            _ => word.to_owned(),
        }
    })
}

/// Removes the parts of `text` that differ between runs.
fn normalised(text: &str) -> String {
    let text = map_words(text, |word| {
        let is_time = word.len() >= 20 && word.ends_with('Z') && word.as_bytes()[10] == b'T';
        let is_hash = word.len() == 64 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        let long = word.len() >= SHOWN_CHARS;
        let mut prefixes = SECRETS.iter().chain(&["agent_", "tok_", "org_"]);
        let prefix = prefixes.find(|prefix| long && word.starts_with(**prefix));
        match prefix {
            Some(prefix) => format!("{prefix}…"),
            None if is_time => "TIME".to_owned(),
            None if is_hash => "HASH".to_owned(),
            None => word.to_owned(),
        }
    });
    let lines: Vec<&str> = text.trim().lines().map(str::trim_end).collect();
    lines.join("\n")
}

/// Replaces every word in `text`. Ids, tokens and times are words.
fn map_words(text: &str, replace: impl Fn(&str) -> String) -> String {
    let is_word = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | ':' | '…');
    let mut out = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(is_word) {
        let (before, from) = rest.split_at(start);
        let end = from.find(|c| !is_word(c)).unwrap_or(from.len());
        out.push_str(before);
        out.push_str(&replace(&from[..end]));
        rest = &from[end..];
    }
    out + rest
}

#[tokio::test]
async fn the_commands_of_the_readme_print_the_documented_output() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("README.md");
    let mut readme = std::fs::read_to_string(&path).expect("README.md");
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join(".authrai");
    let mut node = Node::dev(&data_dir, &[]).ready().await;

    let blocks = blocks(&readme);
    let printed = printed(&readme, &blocks, &node, folder.path());
    let bless = std::env::var_os("AUTHRAI_BLESS").is_some();
    for (at, output) in printed.into_iter().rev() {
        let Block { start, end, .. } = blocks[at];
        let output = as_shown(&output, &node, folder.path());
        if bless {
            readme.replace_range(start..end, &format!("{}\n", output.trim_end()));
        } else {
            assert_eq!(
                normalised(&readme[start..end]),
                normalised(&output),
                "the README is outdated; run this test with AUTHRAI_BLESS=1"
            );
        }
    }
    if bless {
        std::fs::write(path, readme).expect("written");
    }
    node.stop();
}

#[test]
fn the_exit_codes_in_the_readme_equal_those_in_the_help() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("README.md");
    let readme = std::fs::read_to_string(path).expect("README.md");
    let help = authrai(&["--help"]).output().expect("the binary").stdout;
    let help = String::from_utf8(help).expect("UTF-8");
    let (_, codes) = help.split_once("Exit codes:").expect("a list");
    let expected: Vec<String> = codes
        .lines()
        .filter_map(|line| line.trim().split_once("  "))
        .map(|(code, meaning)| format!("| {code} | {meaning} |"))
        .collect();
    assert!(expected.len() > 8, "{help}");
    let (_, section) = readme.split_once("### Exit codes").expect("a section");
    let rows: Vec<&str> = section
        .lines()
        .filter(|line| line.starts_with("| "))
        .skip(2)
        .take(expected.len())
        .collect();
    assert_eq!(rows, expected);
}
