//! Extracts a page's commands, runs them, and compares their output with the documented output.
//!
//! A page contains only what its reader types and sees:
//!
//! - Its blocks run in order in one shell. Every command must succeed, unless its line ends with
//!   the comment `# exits with 1`. With `# exits with 1 if …`, it may also succeed.
//! - A `text` or `json` block directly after a command block is its expected output, including
//!   standard error. Without one, the commands must print nothing.
//! - A block with `title="PATH"` is a file that the reader saves before the next commands. It is
//!   never a command or an output. Paths outside the reader's folder are not written.
//! - A `diff` block with a title is one edit to the files that the title matches.
//! - Consecutive blocks with `tab="NAME"` show one thing in several languages or hosts.
//! - In expected output, `…` matches one or more characters, and a line with only `…` matches any
//!   lines. The number of spaces is ignored, because column widths depend on the values.

use std::path::Path;

use crate::testkit::process::bash;

/// Printed after each block. No command prints a record separator.
const SEPARATOR: char = '\u{1e}';

/// A fenced block, and the output that the page shows for it.
pub type Block<'a> = (&'a str, &'a str);

/// Reads a page, given its repository-relative path.
pub fn read(path: &str) -> String {
    let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path));
    text.unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// A fenced block.
pub struct Fence<'a> {
    /// The info string without its attributes, such as `yaml` or `sh serve`.
    pub language: &'a str,
    /// The path of the file that the reader saves the block as.
    pub title: Option<&'a str>,
    pub text: &'a str,
    /// The output that the page shows directly after the block.
    pub shown: &'a str,
}

impl Fence<'_> {
    /// Returns the commands that save the block, if it is a file in the reader's folder.
    pub fn save_command(&self) -> String {
        let Some(path) = self.title.filter(|path| !path.starts_with(['/', '~'])) else {
            return String::new();
        };

        let command = if self.language == "diff" {
            format!("'{}/tests/integration/docs/edit' {path}", env!("CARGO_MANIFEST_DIR"))
        } else {
            format!("mkdir -p \"$(dirname '{path}')\"\ncat > '{path}'")
        };
        format!("{command} <<'END_OF_FILE'\n{}END_OF_FILE\n", self.text)
    }
}

/// Returns every fenced block.
pub fn fences(page: &str) -> Vec<Fence<'_>> {
    let mut fences: Vec<Fence<'_>> = Vec::new();
    let mut parts = page.split("```");

    while let Some(prose) = parts.next()
        && let Some(block) = parts.next()
    {
        let (info, text) = block.split_once('\n').expect("a fence ends its line");
        let is_output = ["text", "json"].contains(&info) && prose.trim().is_empty();
        if is_output && let Some(previous) = fences.last_mut() {
            previous.shown = text;
        }

        let attributes = [" title=", " tab="].iter().filter_map(|name| info.find(name)).min();
        let language = &info[..attributes.unwrap_or(info.len())];
        let title = info.split_once(" title=\"").and_then(|(_, rest)| rest.split('"').next());
        fences.push(Fence { language, title, text, shown: "" });
    }

    fences
}

/// Returns each block in `language`.
pub fn blocks<'a>(page: &'a str, language: &str) -> Vec<Block<'a>> {
    let fences = fences(page).into_iter().filter(|fence| fence.language == language);
    fences.map(|fence| (fence.text, fence.shown)).collect()
}

/// Returns the command blocks in `language`. Each first saves the titled files that precede it.
pub fn steps<'a>(page: &'a str, language: &str) -> Vec<(String, &'a str)> {
    let mut steps = Vec::new();
    let mut unsaved = String::new();

    for fence in fences(page) {
        if fence.title.is_some() {
            unsaved += &fence.save_command();
        } else if fence.language == language {
            steps.push((std::mem::take(&mut unsaved) + fence.text, fence.shown));
        }
    }

    steps
}

/// Returns the commands as a script that checks the exit codes given in their comments.
pub fn script(commands: &str) -> String {
    let checked = |line: &str| {
        let Some((command, claim)) = line.split_once("# exits with ") else {
            return format!("{line}\n");
        };
        let codes = match claim.split_once(" if ") {
            Some((code, _)) => format!("0|{code}"),
            None => claim.to_owned(),
        };
        format!(
            "{command} && code=0 || code=$?\n\
             case $code in {codes}) ;; *) echo \"exit code $code, not {codes}\"; exit 1;; esac\n"
        )
    };
    commands.lines().map(checked).collect()
}

/// Runs the blocks in one shell in `folder`. Each must succeed, and print what the page shows.
pub fn follow(blocks: &[(String, &str)], folder: &Path, environment: &[(&str, String)]) {
    assert!(!blocks.is_empty(), "the page must contain its commands");
    let scripts = blocks.iter().map(|(commands, _)| script(commands) + "printf '\\x1e'\n");
    let mut shell = bash(&format!("exec 2>&1\n{}", scripts.collect::<String>()));
    shell.current_dir(folder).env("HOME", folder).envs(environment.iter().cloned());
    let output = shell.output().expect("bash");
    let printed = String::from_utf8(output.stdout).expect("UTF-8");
    assert!(output.status.success(), "{}\n{printed}", output.status);
    let outputs: Vec<_> = printed.split_terminator(SEPARATOR).collect();
    assert_eq!(outputs.len(), blocks.len(), "{printed}");
    let wrong: Vec<_> = std::iter::zip(blocks, outputs)
        .filter(|((_, shown), printed)| !shows(shown, printed))
        .map(|((commands, shown), printed)| {
            format!("{commands}-- prints:\n{printed}\n-- but the page shows:\n{shown}")
        })
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns whether the documented output matches the actual output.
pub fn shows(shown: &str, printed: &str) -> bool {
    let lines = |text: &str| -> Vec<String> {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        text.trim().lines().map(words).collect()
    };
    lines_match(&lines(shown), &lines(printed))
}

fn lines_match(shown: &[String], printed: &[String]) -> bool {
    match (shown, printed) {
        ([gap, rest @ ..], _) if gap == "…" => {
            (0..=printed.len()).any(|skipped| lines_match(rest, &printed[skipped..]))
        }
        ([first, rest @ ..], [line, more @ ..]) => {
            line_matches(first, line) && lines_match(rest, more)
        }
        _ => shown.is_empty() && printed.is_empty(),
    }
}

fn line_matches(shown: &str, line: &str) -> bool {
    let Some((start, rest)) = shown.split_once('…') else { return shown == line };
    line.strip_prefix(start).is_some_and(|line| {
        line.char_indices().any(|(at, last)| line_matches(rest, &line[at + last.len_utf8()..]))
    })
}

#[test]
fn a_page_can_leave_out_only_what_it_marks() {
    for (shown, printed, expected) in [
        ("id  tok_…\nvalid", "id tok_1\nvalid\n", true),
        ("a\n…\nd", "a\nb\nc\nd", true),
        ("tok_…", "tok_", false),
        ("tok_…", "tok_1\nerror", false),
        ("a … c", "a b d", false),
        ("a\n…\nd", "a\nd\ne", false),
        ("valid", "not valid", false),
        ("", "warning", false),
    ] {
        assert_eq!(shows(shown, printed), expected, "{shown:?} for {printed:?}");
    }
}

#[test]
fn a_titled_block_is_saved_verbatim_before_the_next_commands() {
    let page = "```sh\ntest ! -e rules\n```\n\
                ```json tab=\"One\" title=\"rules/a.json\"\n\"$HOME\"\n```\n\
                ```sh title=\"never-run.sh\"\nfalse\n```\n\
                ```sh tab=\"Shell\"\ncat rules/a.json\n```\n\
                ```text\n\"$HOME\"\n```\n";
    let steps = steps(page, "sh");
    assert_eq!(steps.len(), 2);

    follow(&steps, tempfile::tempdir().expect("a folder").path(), &[]);
}

#[test]
fn a_diff_applies_only_to_a_file_that_has_its_old_lines() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("rules");
    std::fs::write(&file, "a\n[*]\nz\n").expect("written");
    let edit = fences("```diff title=\"rules\"\n a\n-[*]\n+b && c\n```\n")[0].save_command();

    for applies in [true, false] {
        let output = bash(&edit).current_dir(folder.path()).output().expect("bash");
        assert_eq!(output.status.success(), applies);
        assert_eq!(std::fs::read_to_string(&file).expect("a file"), "a\nb && c\nz\n");
    }
}

#[test]
fn a_command_must_exit_as_its_comment_says() {
    for (command, expected) in [
        ("false  # exits with 1", true),
        ("true  # exits with 1 if it rains", true),
        ("true  # exits with 1", false),
        ("false  # exits with 69", false),
        ("false  # exits with 69 if it rains", false),
        ("false", false),
    ] {
        let status = bash(&script(command)).output().expect("bash").status;
        assert_eq!(status.success(), expected, "{command}");
    }
}
