//! Runs the CLI's export verification on the test vectors shared with the dashboard
//! (`dashboard/tests/audit.spec.ts`).

use std::{fs, path::Path};

use authrai_audit::offline::{self, BadRow, Expected, ExportError, VerifiedExport, hash_from_hex};
use serde_json::{Value, json};

#[test]
fn export_verification_matches_the_shared_vectors() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/audit");
    let read = |name: &str| fs::read(folder.join(name)).expect("a file");
    let cases: Vec<Value> = serde_json::from_slice(&read("verdicts.json")).expect("JSON");
    assert!(cases.len() > 20);
    for case in cases {
        let file = read(case["file"].as_str().expect("a name"));
        let head = case["head"].as_str().map(|head| hash_from_hex(head).expect("a hash"));
        let expected = Expected { head, ..Expected::default() };
        let verdict = match offline::check(file.as_slice(), None, expected) {
            Ok(VerifiedExport { length, head, confirmed }) => {
                json!({"length": length, "head": hex::encode(head), "confirmed": confirmed})
            }
            Err(ExportError::Bad(BadRow { row, defect, .. })) => {
                let defect = format!("{defect:?}");
                json!({"row": row, "defect": defect.split(['(', ' ']).next()})
            }
            Err(error) => panic!("{case}: {error}"),
        };
        assert_eq!(verdict, case["verdict"], "{case}");
    }
}
