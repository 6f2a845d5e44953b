//! Tests that the rules reference documents exactly the variables and functions available to
//! conditions.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    signatures::{CLOCK_ACCESSORS, DATE_ACCESSORS, FUNCTIONS, MACROS},
    tests::{compile_for, evaluate_for},
    variables::{Stage, VARIABLES},
};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/rules.md");

/// Returns the table rows under a heading. Each row's last cell is an example.
fn rows(heading: &str) -> Vec<Vec<String>> {
    let page = std::fs::read_to_string(PAGE).expect("the page");
    let (_, rest) = page.split_once(&format!("\n### {heading}\n")).expect("a heading");
    let section = rest.lines().take_while(|line| !line.starts_with('#'));
    let cells = |row: &str| {
        let cells = row.trim_matches(['|', ' ']).split(" | ");
        cells.map(|cell| cell.trim_matches('`').replace("\\|", "|")).collect()
    };
    section.filter(|line| line.starts_with("| `")).map(cells).collect()
}

#[test]
fn the_reference_has_every_variable_with_its_type() {
    let known: BTreeMap<_, _> = VARIABLES
        .iter()
        .map(|variable| (variable.name.to_owned(), (variable.shape)().to_string()))
        .collect();
    let documented = rows("Variables").into_iter().map(|row| (row[0].clone(), row[1].clone()));
    assert_eq!(documented.collect::<BTreeMap<_, _>>(), known);
}

#[test]
fn the_reference_has_every_function() {
    let known =
        [&FUNCTIONS.map(|(name, _)| name)[..], &DATE_ACCESSORS, &CLOCK_ACCESSORS, &MACROS].concat();
    let rows = rows("Functions");
    // A row begins with a call, such as `size(x)` or `text.contains(part)`.
    let names = rows.iter().filter_map(|row| row[0].split('(').next()?.rsplit('.').next());
    assert_eq!(names.collect::<BTreeSet<_>>(), known.into_iter().collect());
}

#[test]
fn every_example_of_the_reference_can_be_evaluated() {
    for row in ["Variables", "Functions", "Operators"].into_iter().flat_map(rows) {
        let example = row.last().expect("an example");
        let stage = if example.contains("call.") { Stage::Call } else { Stage::Token };
        let condition =
            compile_for(stage, example).unwrap_or_else(|error| panic!("{example}: {error}"));
        assert_eq!(evaluate_for(["db.read", "db.write"], &condition).err(), None, "{example}");
    }
}
