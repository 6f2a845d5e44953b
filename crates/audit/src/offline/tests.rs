//! Tests for offline verification: all tampering is detected, and an unmodified export passes.

use std::io::Cursor;

use authrai_core::Hash;
use authrai_tlog::Checkpoint;
use proptest::prelude::*;
use serde_json::Value;

use super::*;
use crate::sample;
use crate::{limits, record::Entry, table};

const LENGTH: u64 = 7;
/// The formats that can be verified.
const FORMATS: [Format; 2] = [Format::Json, Format::Jsonl];

/// The rows of an export, before they are joined into a file.
fn rows(format: Format) -> Vec<String> {
    sample::links(LENGTH).zip(1..).map(|(link, seq)| row(&link, seq, format)).collect()
}

fn row(link: &sample::Link, seq: u64, format: Format) -> String {
    let entry = Entry { seq, prev_hash: link.prev_hash, hash: link.hash, text: link.text.clone() };
    if format == Format::Json { entry.json() } else { entry.json() + "\n" }
}

fn file(rows: &[String], format: Format) -> String {
    if format == Format::Json { format!("[{}]", rows.join(",")) } else { rows.concat() }
}

fn checked(file: &str, head: Option<Hash>) -> Result<VerifiedExport, ExportError> {
    check(Cursor::new(file), None, Expected { head, ..Expected::default() })
}

#[track_caller]
fn bad_row(file: &str, head: Option<Hash>) -> BadRow {
    match checked(file, head) {
        Err(ExportError::Bad(bad)) => bad,
        other => panic!("not caught: {other:?}"),
    }
}

fn head() -> Hash {
    sample::links(LENGTH).last().unwrap().hash
}

#[test]
fn an_untouched_export_is_intact() {
    for format in FORMATS {
        let whole = file(&rows(format), format);
        let intact = VerifiedExport { length: LENGTH, head: head(), confirmed: None };
        assert_eq!(checked(&whole, None).unwrap(), intact);
        let confirmed = VerifiedExport { confirmed: Some(LENGTH), ..intact };
        assert_eq!(checked(&whole, Some(head())).unwrap(), confirmed);
        let empty = VerifiedExport { length: 0, head: [0; 32], confirmed: None };
        let no_rows = Cursor::new(file(&[], format));
        assert_eq!(check(no_rows, Some(format), Expected::default()).unwrap(), empty);
    }
}

#[test]
fn an_older_head_confirms_the_rows_up_to_it() {
    let older = sample::links(3).last().unwrap().hash;
    let confirmed =
        checked(&file(&rows(Format::Json), Format::Json), Some(older)).unwrap().confirmed;
    assert_eq!(confirmed, Some(3));
}

fn checkpoint_at(size: u64) -> Option<Checkpoint> {
    Some(Checkpoint { origin: "o".into(), size, root: sample::head(size).root() })
}

#[test]
fn partial_export_matches_its_checkpoint_given_the_edge_before_any_row() {
    for format in FORMATS {
        let later = file(&rows(format)[2..], format);
        let verdict = |after_seq, edge: Option<u64>, checkpoint| {
            let expected =
                Expected { after_seq, edge: edge.map(sample::head), checkpoint, head: None };
            check(Cursor::new(&later), None, expected).map(|intact| intact.length)
        };
        for edge in 2..LENGTH {
            assert_eq!(verdict(2, Some(edge), checkpoint_at(LENGTH)).unwrap(), 5);
            let other = checkpoint_at(LENGTH).map(|it| Checkpoint { root: [1; 32], ..it });
            assert!(matches!(verdict(2, Some(edge), other), Err(ExportError::OtherTree(LENGTH))));
        }
        // An edge at the checkpoint's size would match any rows.
        for (edge, size) in [(None, LENGTH), (Some(4), 4), (Some(5), 4), (Some(2), 2), (Some(2), 1)]
        {
            assert!(matches!(
                verdict(2, edge, checkpoint_at(size)),
                Err(ExportError::Uncovered(_))
            ));
        }
        for (after_seq, size, expected) in [
            (1, LENGTH, RowError::Missing { expected: 2, missing: 1 }),
            (2, LENGTH + 1, RowError::CheckpointNotReached(LENGTH + 1)),
        ] {
            let found = verdict(after_seq, Some(after_seq), checkpoint_at(size));
            assert!(matches!(found, Err(ExportError::Bad(bad)) if bad.defect == expected));
        }
    }
}

#[test]
fn the_first_bad_row_is_reported_with_its_defect() {
    type Tamper = fn(&mut Vec<String>);
    let cases: [(&str, Tamper, u64, RowError); 9] = [
        ("first dropped", |r| drop(r.remove(0)), 1, RowError::Missing { expected: 1, missing: 1 }),
        ("dropped", |r| drop(r.remove(3)), 4, RowError::Missing { expected: 4, missing: 1 }),
        ("two dropped", |r| drop(r.drain(1..3)), 2, RowError::Missing { expected: 2, missing: 2 }),
        ("swapped", |r| r.swap(2, 3), 3, RowError::Missing { expected: 3, missing: 1 }),
        ("duplicated", |r| r.insert(5, r[4].clone()), 6, RowError::Repeated { expected: 6 }),
        ("appended", |r| r.push(r[0].clone()), 8, RowError::Repeated { expected: 8 }),
        (
            "edited",
            |r| r[4] = r[4].replace("token.revoked", "token.rewoked"),
            5,
            RowError::HashMismatch,
        ),
        (
            "prev_hash edited",
            |r| {
                let before = hex::encode(sample::links(4).last().unwrap().hash);
                r[4] = r[4].replace(&before, &"a".repeat(64));
            },
            5,
            RowError::PrevHashMismatch,
        ),
        (
            "hash edited",
            |r| {
                let own = hex::encode(sample::links(5).last().unwrap().hash);
                r[4] = r[4].replace(&own, &own.to_uppercase());
            },
            5,
            RowError::HashMismatch,
        ),
    ];
    for (name, tamper, row, defect) in cases {
        for format in FORMATS {
            let mut rows = rows(format);
            tamper(&mut rows);
            let bad = bad_row(&file(&rows, format), None);
            assert_eq!((bad.row, &bad.defect), (row, &defect), "{name} in {format:?}: {bad}");
        }
    }
}

#[test]
fn a_rewritten_row_with_a_valid_hash_does_not_continue_the_chain() {
    for format in FORMATS {
        let mut rows = rows(format);
        let link = sample::links(5).last().unwrap();
        let text = link.text.replace("plain", "other");
        let hash = authrai_core::audit::chain::event_hash(&link.prev_hash, text.as_bytes());
        rows[4] = row(&sample::Link { text, hash, ..link }, 5, format);
        let bad = bad_row(&file(&rows, format), None);
        assert_eq!((bad.row, bad.defect), (6, RowError::NotLinked));
    }
}

#[test]
fn csv_export_is_recognized_and_rejected() {
    let export = table::HEADER.join(",") + "\r\n";
    for format in [None, Some(Format::Csv)] {
        let outcome = check(export.as_bytes(), format, Expected::default());
        assert!(matches!(outcome, Err(ExportError::Csv)), "{outcome:?}");
    }
}

#[test]
fn only_the_head_reveals_truncation_between_rows() {
    for format in FORMATS {
        let cut = file(&rows(format)[..5], format);
        assert_eq!(checked(&cut, None).unwrap().length, 5);
        let bad = bad_row(&cut, Some(head()));
        assert_eq!((bad.row, bad.defect), (6, RowError::HeadNotReached));
    }
}

#[tier::nightly]
#[test]
fn truncation_inside_a_row_is_detected_without_the_head() {
    for format in FORMATS {
        let whole = file(&rows(format), format);
        for end in 0..whole.len() {
            let Some(cut) = whole.get(..end) else { continue };
            let between_rows =
                format == Format::Jsonl && (cut.ends_with('\n') || whole[end..].starts_with('\n'));
            assert_eq!(checked(cut, None).is_ok(), between_rows, "{format:?} cut at {end}");
            let is_whole = format == Format::Jsonl && end + 1 == whole.len();
            assert_eq!(checked(cut, Some(head())).is_ok(), is_whole, "{format:?} cut at {end}");
        }
    }
}

#[test]
fn reformatted_json_passes() {
    let rows = rows(Format::Json);
    let events: Vec<Value> = rows.iter().map(|row| serde_json::from_str(row).unwrap()).collect();
    let pretty = serde_json::to_string_pretty(&events).unwrap();
    assert_eq!(checked(&pretty, Some(head())).unwrap().length, LENGTH);
    let escaped = file(&rows, Format::Json).replace('é', "\\u00e9") + "\n";
    assert_eq!(checked(&escaped, Some(head())).unwrap().length, LENGTH);
}

#[test]
fn duplicate_field_is_rejected() {
    let mut rows = rows(Format::Json);
    rows[1] = rows[1].replacen('{', "{\"event\":\"agent.revoked\",", 1);
    let bad = bad_row(&file(&rows, Format::Json), None);
    assert_eq!(bad.row, 2);
    assert!(bad.to_string().contains("duplicate key"), "{bad}");
}

#[test]
fn non_export_file_is_rejected() {
    for text in ["", "hello", "{}", "[1]", "[", "seq,id\r\n1,2\r\n", "\u{feff}[]", "[]x", "[{}]"] {
        assert_eq!(bad_row(text, None).row, 1, "{text:?}");
    }
}

#[test]
fn a_file_that_is_not_an_export_is_reported_as_such() {
    for text in [
        "",
        "hello",
        "hello\n",
        "\u{7f}ELF\0",
        "[server]\nport = 1\n",
        "{\"data\": []}",
        "[{\"id\": \"agent_1\"}]",
        "id,name\r\n1,a\r\n",
    ] {
        let bad = bad_row(text, None);
        assert!(matches!(bad.defect, RowError::NotAnExport(_)), "{text:?}: {bad}");
    }
}

#[tier::extended]
#[test]
fn endless_row_does_not_exhaust_memory() {
    let endless = || std::io::BufReader::new(std::io::repeat(b' '));
    for format in FORMATS {
        let Err(ExportError::Bad(bad)) = check(endless(), Some(format), Expected::default()) else {
            panic!("{format:?}: not caught");
        };
        assert!(bad.to_string().contains("longer than"), "{bad}");
    }
}

#[test]
fn an_oversized_row_is_rejected_with_the_limit() {
    for format in FORMATS {
        let mut rows = rows(format);
        rows[1] = format!("{{\"data\":\"{}\"}}", "x".repeat(limits::AUDIT_ROW_MAX_BYTES));
        let bad = bad_row(&file(&rows, format), None);
        assert_eq!(bad.row, 2);
        assert!(bad.to_string().contains("longer than 8 MiB"), "{bad}");
    }
}

#[test]
fn a_row_passes_wherever_a_read_ends_in_it() {
    for format in FORMATS {
        let row = rows(format)[0].replace("\"seq\":1", "\"seq\":0.1e+1");
        let whole = file(&[row], format);
        for cut in 0..=whole.len() {
            // Indentation inside the row moves the end of the first read to `cut`.
            let indent = " ".repeat(limits::AUDIT_READ_BYTES - cut);
            let padded = whole.replacen('{', &format!("{{{indent}"), 1);
            assert_eq!(checked(&padded, None).unwrap().length, 1, "{format:?} at {cut}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[tier::randomized]
    #[test]
    fn any_changed_byte_is_found_and_its_row_reported(
        place in any::<prop::sample::Index>(),
        byte: u8,
    ) {
        let format = Format::Json;
        let rows = rows(format);
        let whole = file(&rows, format);
        let mut bytes = whole.clone().into_bytes();
        let place = place.index(bytes.len());
        prop_assume!(bytes[place] != byte);
        bytes[place] = byte;
        let Err(ExportError::Bad(bad)) = check(Cursor::new(&bytes), Some(format), Expected::default()) else {
            return Err(TestCaseError::fail(format!("byte {place} changed to {byte}: not caught")));
        };
        let row = row_at(&rows, &whole, place);
        prop_assert!(
            bad.row == row || bad.row == row + 1 && is_between_rows(&whole, place),
            "byte {} of row {} changed to {}: {}", place, row, byte, bad
        );
    }

    #[tier::randomized]
    #[test]
    fn any_dropped_swapped_or_repeated_row_is_found(
        lines: bool,
        first in 0..LENGTH as usize,
        second in 0..LENGTH as usize,
        change in 0..3,
    ) {
        let format = if lines { Format::Jsonl } else { Format::Json };
        let mut rows = rows(format);
        let expected = match change {
            0 => {
                rows.remove(first);
                first + 1
            }
            1 => {
                prop_assume!(first != second);
                rows.swap(first, second);
                first.min(second) + 1
            }
            _ => {
                rows.insert(second, rows[first].clone());
                if first == second { first + 2 } else { second + 1 }
            }
        };
        prop_assert_eq!(bad_row(&file(&rows, format), Some(head())).row, expected as u64);
    }
}

/// Returns the row that contains byte `place` of the file, or the next row.
fn row_at(rows: &[String], whole: &str, place: usize) -> u64 {
    let ends = rows.iter().map(|row| whole.find(row.as_str()).unwrap() + row.len());
    ends.filter(|end| *end <= place).count() as u64 + 1
}

/// Whether byte `place` is punctuation between two rows. Such damage is reported for the next row.
fn is_between_rows(whole: &str, place: usize) -> bool {
    matches!(whole.as_bytes()[place], b',' | b']' | b'}' | b'"')
}
