//! Runs the commands of pages below `docs/` and of the README with nodes that are started as
//! documented.
//!
//! All `sh` blocks of a page run in order in one shell. A `text` or `json` block directly after one
//! is its expected output. The `bash` blocks of the README need a whole cluster.

use std::{
    collections::BTreeMap,
    path::Path,
    process::{Child, Command},
    time::Duration,
};

use crate::{
    cluster::Script,
    harness::{TestNode, free_address, until},
    process::{Node, bash},
};

/// Printed after each block. No command prints a record separator.
const SEPARATOR: char = '\u{1e}';

/// Returns each block in `language` with its documented output.
pub fn blocks<'a>(page: &'a str, language: &str) -> Vec<(&'a str, &'a str)> {
    let mut fences = page.split("```");
    let mut blocks: Vec<(&str, &str)> = Vec::new();
    let mut between = fences.next().unwrap_or_default();
    while let (Some(block), after) = (fences.next(), fences.next().unwrap_or_default()) {
        let (of, text) = block.split_once('\n').unwrap_or_default();
        match blocks.last_mut() {
            _ if of == language => blocks.push((text, "")),
            Some(last) if ["text", "json"].contains(&of) && between.trim().is_empty() => {
                last.1 = text;
            }
            _ => {}
        }
        between = after;
    }
    blocks
}

/// Runs the commands of the page with `authrai dev` and these flags.
async fn run(page: &str, flags: &[&str]) {
    let folder = tempfile::tempdir().expect("a folder");
    let start = ["authrai", "dev"].iter().chain(flags).copied().collect::<Vec<_>>().join(" ");
    assert!(page.contains(&start), "the page must contain this command");
    let mut node = Node::dev(&folder.path().join("data"), flags).ready().await;
    let blocks = blocks(page, "sh");
    assert!(blocks.len() > 4, "the page must contain its commands");
    let key = node.shown_key("rai_pk_live_");
    compare(&blocks, folder.path(), &[("AUTHRAI_URL", node.url()), ("AUTHRAI_KEY", key)]);
    node.stop();
}

/// Runs the blocks in `folder`. Each must succeed and print the documented output.
fn compare(blocks: &[(&str, &str)], folder: &Path, environment: &[(&str, String)]) {
    let scripts: Vec<&str> = blocks.iter().map(|(script, _)| *script).collect();
    let printed = outputs(&scripts, folder, environment);
    for ((script, shown), printed) in blocks.iter().zip(printed) {
        assert_eq!(printed.trim(), shown.trim(), "{script}");
    }
}

/// Runs the scripts in one shell in `folder`. Returns the output of each.
pub fn outputs(scripts: &[&str], folder: &Path, environment: &[(&str, String)]) -> Vec<String> {
    let script: String =
        scripts.iter().map(|script| format!("{script}\nprintf '\\x1e'\n")).collect();
    let environment = environment.iter().cloned();
    let output = bash(&script).current_dir(folder).envs(environment).output().expect("bash");
    let errors = String::from_utf8_lossy(&output.stderr);
    let printed = String::from_utf8(output.stdout).expect("UTF-8");
    assert!(output.status.success(), "{}: {errors}\n{printed}", output.status);
    let outputs: Vec<_> = printed.split_terminator(SEPARATOR).map(str::to_owned).collect();
    assert_eq!(outputs.len(), scripts.len(), "{printed}");
    outputs
}

/// The addresses of the cluster in the README, without the last digit.
const SHOWN_PORTS: &str = "127.0.0.1:818";

#[test]
fn the_cluster_commands_of_the_readme_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join(".authrai-cluster");
    let script = Script::new(&data_dir);
    let readme = include_str!("../../README.md")
        .replace(SHOWN_PORTS, script.address(0).strip_suffix('0').expect("ten ports"))
        .replace("scripts/cluster > ", &format!("{} > ", script.command()))
        .replace("scripts/cluster --stop", &format!("{} --stop", script.command()));
    let blocks = blocks(&readme, "bash");
    assert!(blocks.len() > 2, "the README must contain the commands for a cluster");
    compare(&blocks, folder.path(), &Script::environment());
}

#[tokio::test]
async fn the_commands_on_limits_policies_and_delegation_print_the_documented_output() {
    run(include_str!("../../docs/limits.md"), &["--plan", "free"]).await;
    run(include_str!("../../docs/policies.md"), &[]).await;
    run(include_str!("../../docs/delegation.md"), &[]).await;
    run(include_str!("../../docs/approve-one-action.md"), &[]).await;
}

#[tokio::test]
async fn the_commands_for_somebody_who_leaves_print_the_documented_output() {
    run(include_str!("../../docs/when-somebody-leaves.md"), &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_for_beginners_and_auditors_print_the_documented_output() {
    run(include_str!("../../docs/getting-started.md"), &[]).await;
    let node = TestNode::start().await;
    node.api.agent("audited").await;
    let folder = tempfile::tempdir().expect("a folder");
    let key = node.api.key.clone().expect("a key");
    let environment = [("AUTHRAI_URL", node.api.url.clone()), ("AUTHRAI_KEY", key)];
    compare(&blocks(include_str!("../../docs/audit.md"), "sh"), folder.path(), &environment);
    node.stop().await;
}

/// Returns every page below docs/, by its path there.
fn all_pages() -> BTreeMap<String, String> {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let files = ["", "decisions", "runbooks"]
        .map(|folder| std::fs::read_dir(docs.join(folder)).expect("docs"));
    let files = files.into_iter().flatten().map(|file| file.expect("a file").path());
    let pages = files.filter(|path| path.extension().is_some_and(|kind| kind == "md"));
    pages
        .map(|path| {
            let name = path.strip_prefix(&docs).expect("below docs/").display().to_string();
            (name, std::fs::read_to_string(&path).expect("a page"))
        })
        .collect()
}

#[test]
fn the_start_page_links_every_page_and_lists_every_command_that_no_test_runs() {
    let mut pages = all_pages();
    let start = pages.remove("README.md").expect("the start page");
    for name in pages.keys() {
        let (index, link) = match name.strip_prefix("decisions/") {
            Some(decision) if decision != "README.md" => (&pages["decisions/README.md"], decision),
            _ => (&start, name.as_str()),
        };
        assert!(index.contains(&format!("({link})")), "no start page links to {name}");
    }
    let (_, listed) = start.split_once("Commands that start with `$`").expect("the list");
    for (name, page) in &pages {
        for (block, _) in blocks(page, "console") {
            let commands = block.lines().filter_map(|line| line.strip_prefix("$ "));
            for command in commands {
                let program = command
                    .split([' ', '('])
                    .find(|word| !word.ends_with('$') && !word.contains('='));
                let program = program.expect("a program");
                let program = if program.starts_with("scripts/") { "scripts/" } else { program };
                assert!(
                    listed.contains(&format!("`{program}`")),
                    "{program} of {name} is not listed"
                );
            }
        }
        let indented = page.lines().find(|line| line.starts_with("    authrai "));
        assert_eq!(indented, None, "{name}: a command must be in an sh or console block");
    }
}

#[test]
fn every_link_between_pages_leads_to_a_page_and_a_heading() {
    let pages = all_pages();
    let anchor = |heading: &str| -> String {
        let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        kept.collect::<String>().to_lowercase().replace(' ', "-")
    };
    for (name, page) in &pages {
        let folder = Path::new(name).parent().expect("a folder");
        for link in page.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            if link.contains("://") || file.starts_with("..") && !file.ends_with(".md") {
                continue;
            }
            let target = if file.is_empty() { name.clone() } else { resolve(folder, file) };
            let Some(text) = pages.get(&target) else {
                let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(&target);
                assert!(root.exists(), "{name} links to {link}");
                continue;
            };
            let headings =
                text.lines().filter_map(|line| line.trim_start_matches('#').strip_prefix(' '));
            let found = heading.is_empty() || headings.map(anchor).any(|it| it == heading);
            assert!(found, "{name} links to {link}, which has no such heading");
        }
    }
}

/// Returns the path of a linked file relative to docs/.
fn resolve(folder: &Path, file: &str) -> String {
    let mut path = folder.to_path_buf();
    for part in file.split('/') {
        match part {
            ".." if path.components().next().is_some_and(|it| it.as_os_str() != "..") => {
                path.pop();
            }
            part => path.push(part),
        }
    }
    path.display().to_string()
}

const DOMAINS: &str = include_str!("../../docs/domains.md");

/// The DNS server of the page, which stops when dropped.
struct Python(Child);

impl Drop for Python {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Python {
    async fn start(folder: &Path, port: u16) -> Self {
        let (script, _) = blocks(DOMAINS, "python")[0];
        std::fs::write(folder.join("txt.py"), script).expect("written");
        let arguments = ["txt.py", &port.to_string(), "zone.txt"];
        let child = Command::new("python3").args(arguments).current_dir(folder).spawn();
        let server = Self(child.expect("python3"));
        let client = tokio::net::UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        client.connect(("127.0.0.1", port)).await.expect("connected");
        // A query for the root name: an empty name, then type and class.
        let question = b"\0\0\x01\0\0\x01\0\0\0\0\0\0\0\0\x10\0\x01";
        until("the DNS server of the page", || async {
            let _ = client.send(question).await;
            let mut buffer = [0; 512];
            let answer = client.recv(&mut buffer);
            tokio::time::timeout(Duration::from_millis(50), answer).await.ok()?.ok()
        })
        .await;
        server
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_on_domains_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let port = free_address().port();
    let _server = Python::start(folder.path(), port).await;
    let servers = format!("127.0.0.1:{port}");
    let node = TestNode::start_with(&[("dns.servers", &servers)]).await;
    let key = node.api.key.clone().expect("a key");
    let environment = [("AUTHRAI_URL", node.api.url.clone()), ("AUTHRAI_KEY", key)];
    let blocks = blocks(DOMAINS, "sh");
    assert_eq!(blocks.len(), 4);
    compare(&blocks, folder.path(), &environment);
    node.stop().await;
}
