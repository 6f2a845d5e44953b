//! `authrai audit monitor` and `authrai audit verify`, run as a tenant would run them.

mod dishonest;
mod forger;
mod honest;
mod retention;

use std::process::Command;

use tempfile::TempDir;

use crate::{
    cluster::backup::ended,
    testkit::{
        harness::Caller,
        process::{authrai, output_of},
    },
};

const UNREACHABLE: i32 = 69;

/// A tenant's machine: a folder and an API key.
struct Tenant {
    folder: TempDir,
    key: String,
}

impl Tenant {
    fn of(api: &Caller) -> Self {
        Self {
            folder: tempfile::tempdir().expect("a folder"),
            key: api.key.clone().expect("a key"),
        }
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = authrai(arguments);
        command.current_dir(&self.folder).env("AUTHRAI_KEY", &self.key);
        command.env("XDG_CONFIG_HOME", self.folder.path());
        command
    }

    /// Runs a command, asserts that it exits with `code`, and returns all its output.
    async fn run(&self, arguments: &[&str], code: i32) -> String {
        ended(&output_of(self.command(arguments)).await, code)
    }

    /// Checks the monitor's copy in `directory` offline, and returns its events.
    async fn verified_copy(&self, url: &str, directory: &str) -> String {
        let key = self.run(&["audit", "keys", "--url", url], 0).await;
        let files = std::fs::read_dir(self.path(directory)).expect("a directory").flatten();
        let mut files: Vec<_> = files.map(|file| file.path().display().to_string()).collect();
        files.sort();
        let mut verify =
            vec!["audit", "verify", &files[0], "--checkpoint", &files[1], "--key", key.trim()];
        verify.extend(files.get(2).into_iter().flat_map(|file| ["--receipt", file.as_str()]));
        self.run(&verify, 0).await;
        std::fs::read_to_string(&files[0]).expect("a copy")
    }

    /// Runs the monitor once, with the state file `state`.
    async fn monitor(&self, urls: &str, flags: &[&str], code: i32) -> String {
        let monitor = ["audit", "monitor", "--state", &self.path("state"), "--url", urls];
        self.run(&[&monitor, flags].concat(), code).await
    }
}
