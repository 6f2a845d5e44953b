//! Checks that the example behaves as its README says, given only the `export` line from
//! `authrai dev`.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

const EXAMPLE: &str = env!("CARGO_BIN_EXE_rust-service");

struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn the_service_rejects_a_missing_scope_and_a_revoked_token() {
    // `cargo test --workspace` builds the node binary next to the example.
    let beside = || Path::new(EXAMPLE).with_file_name("authrai").into();
    let folder = tempfile::tempdir().expect("a folder");
    let mut dev = Command::new(std::env::var_os("AUTHRAI_BIN").unwrap_or_else(beside));
    dev.args(["dev", "--listen", "127.0.0.1:0"]).current_dir(&folder).stdout(Stdio::piped());
    dev.env("XDG_CONFIG_HOME", folder.path());
    let mut node = Node(dev.spawn().expect("the program authrai: run `cargo build` first"));
    let mut welcome = BufReader::new(node.0.stdout.as_mut().expect("a pipe")).lines();
    let export =
        welcome.find_map(|line| Some(line.ok()?.trim().strip_prefix("export ")?.to_owned()));
    let export = export.expect("the export line");

    let variables = export.split(' ').filter_map(|pair| pair.split_once('='));
    let output = Command::new(EXAMPLE).envs(variables).output().expect("the example");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let printed = String::from_utf8_lossy(&output.stdout);
    let (start, rest) = printed.split_once("agent_").expect("the id of the agent");
    let story = format!("{start}agent_…{}```", &rest[26..]);
    assert!(include_str!("../README.md").contains(&story), "{printed}");
}
