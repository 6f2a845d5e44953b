//! `authrai check`, and the tests with which `plan` and `apply` start.

mod decisions;
mod files;
mod with_node;

use serde_json::Value;

use crate::testkit::process::{authrai, run_to_end};

const STORE: &str = "\
agents:
  - {name: refund-bot, owner: support, allowed_scope: [refunds, orders]}
  - {name: reader, owner: support, allowed_scope: [orders]}
  - {name: intern, owner: interns}
  - {name: sleeper, owner: support, status: paused}
resources:
  - name: Store
    identifier: https://store.example
    scopes: [{name: refunds}, {name: orders}]
    allowed_people: {groups: [staff]}
    tools:
      - name: refund
        scope: refunds
        input_schema: {properties: {cents: {type: integer}}, required: [cents]}
      - name: list
        scope: orders
        input_schema: {properties: {limit: {type: integer, default: 500}}}
      - {name: purge, scope: orders, hidden: true, input_schema: {properties: {all: {type: boolean}}}}
policies:
  - name: Refunds
    rules:
      - {effect: require_approval, resources: [Store], tools: [refund], condition: call.arguments.cents > 10000}
      - {effect: throttle, name: daily, resources: [Store], tools: [refund], per: person,
         cost: call.arguments.cents, limit: 50000, window_seconds: 86400}
      - {effect: deny, resources: [Store], tools: [refund], owners: [interns]}
      - {effect: deny, resources: [Store], tools: [list], condition: call.arguments.limit > 100}
";

/// The result of one run.
struct Checked {
    code: i32,
    stdout: String,
    stderr: String,
}

impl Checked {
    #[track_caller]
    fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}{}", self.stdout, self.stderr);
        self
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).expect("JSON")
    }
}

/// Checks the files `a.yaml`, `b.yaml` and so on, without a home directory or a node.
fn check(files: &[&str], flags: &[&str]) -> Checked {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = authrai(&["check"]);
    command.args(flags).current_dir(folder.path()).env("HOME", folder.path().join("absent"));

    for (letter, text) in ('a'..).zip(files) {
        let name = format!("{letter}.yaml");
        std::fs::write(folder.path().join(&name), text).expect("written");
        command.args(["-f", &name]);
    }

    let output = run_to_end(&mut command);
    let written = std::fs::read_dir(folder.path()).expect("a folder").count();
    assert_eq!(written, files.len(), "a check must write nothing");
    Checked {
        code: output.status.code().expect("an exit code"),
        stdout: String::from_utf8(output.stdout).expect("UTF-8"),
        stderr: String::from_utf8(output.stderr).expect("UTF-8"),
    }
}

/// Returns a `tests` section with one line per entry, which lists the fields other than `name`.
fn tests(entries: &[&str]) -> String {
    let mut section = "tests:\n".to_owned();
    for (index, fields) in entries.iter().enumerate() {
        section += &format!("  - {{name: test {index}, {fields}}}\n");
    }
    section
}
