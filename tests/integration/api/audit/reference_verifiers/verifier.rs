//! Runs one of the reference verifiers in `tests/tools/interop/verifiers`.

use std::{
    io::{BufWriter, Seek, Write},
    process::Command,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::json;

use super::cases::{Case, Kind};

/// Returns the verdict on each case from the binary named by the environment variable `variable`.
pub fn check(variable: &str, cases: &[Case]) -> Vec<Result<(), String>> {
    let program = std::env::var_os(variable).expect("run `scripts/test nightly rust`");
    let mut input = BufWriter::new(tempfile::tempfile().expect("a file"));
    for Case { kind, keys, file } in cases {
        let mut case = match kind {
            Kind::Checkpoint => json!({ "kind": "Checkpoint" }),
            Kind::Receipt => json!({ "kind": "Receipt" }),
            Kind::Consistency { older, newer } => {
                json!({ "kind": "Consistency", "older": older, "newer": newer })
            }
        };
        (case["keys"], case["file"]) = (json!(keys), STANDARD.encode(file).into());
        input.write_all(case.to_string().as_bytes()).expect("written");
    }
    let mut input = input.into_inner().expect("written");
    input.rewind().expect("the start");
    let output = Command::new(program).stdin(input).output().expect("the reference verifier");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let verdict = |line: &str| if line == "accepted" { Ok(()) } else { Err(line.to_owned()) };
    String::from_utf8_lossy(&output.stdout).lines().map(verdict).collect()
}
