//! The tables at the end of a run, in Markdown.

use std::fmt::Write;

use crate::{
    checker::{Count, Rule, Verdict},
    fault::Kind,
    history::Event,
};

/// Returns the lines that identify what was tested.
pub fn provenance(history: &[Event]) -> String {
    let mut lines = Vec::new();
    for event in history {
        match event {
            Event::Begun { again, .. } => lines.push(format!("- command: `{again}`\n")),
            Event::Provenance { commit, sha256, next_sha256 } => {
                lines.push(format!("- checkout's commit: {commit}\n"));
                lines.push(format!("- binary's SHA-256: {sha256}\n"));
                if let Some(next_sha256) = next_sha256 {
                    lines.push(format!("- next binary's SHA-256: {next_sha256}\n"));
                }
            }
            _ => {}
        }
    }
    lines.concat()
}

/// Returns the tables of injected faults, checks and violations.
pub fn tables(verdict: &Verdict) -> String {
    [
        table(["fault", "injections"], &faults(verdict)),
        table(["checked", "number"], &checked(verdict)),
        table(["violations", "number"], &violations(verdict)),
    ]
    .join("\n")
}

type Row = (String, u64);

fn faults(verdict: &Verdict) -> Vec<Row> {
    let times = |kind: &str| verdict.faults.get(kind).copied().unwrap_or(0);
    let row = |kind: &str| match verdict.skipped.iter().any(|it| it == kind) {
        true => (format!("{kind} (skipped)"), times(kind)),
        false => (kind.to_owned(), times(kind)),
    };
    let mut rows: Vec<Row> = Kind::all().map(Kind::name).map(row).collect();
    let is_known = |kind: &str| Kind::all().any(|known| known.name() == kind);
    let others = verdict.faults.iter().filter(|(kind, _)| !is_known(kind));
    rows.extend(others.map(|(kind, times)| (kind.clone(), *times)));
    rows.push(("all".into(), verdict.faults.values().sum()));
    rows
}

fn checked(verdict: &Verdict) -> Vec<Row> {
    let counted = |what: &str, count: Count, unknown: &str| {
        [
            (format!("{what}s answered"), count.done),
            (format!("{what}s refused"), count.refused),
            (format!("{what}s {unknown}"), count.unknown),
        ]
    };
    let mut rows = Vec::new();
    rows.extend(counted("verification", verdict.verified, "without a response"));
    rows.extend(counted("issue", verdict.issues, "of unknown outcome"));
    rows.extend(counted("revoke", verdict.revokes, "of unknown outcome"));
    rows.extend([
        ("verifications that returned valid".into(), verdict.verified_valid),
        ("agents created".into(), verdict.agents.done),
        ("writes acknowledged".into(), verdict.acknowledged_writes()),
        ("credentials certainly revoked".into(), verdict.certainly_dead),
        ("tokens revoked with one of their chain".into(), verdict.derived_dead),
        ("final checks, one for each node".into(), verdict.final_checks),
    ]);
    rows.extend(verdict.promises.iter().map(|(what, times)| ((*what).to_owned(), *times)));
    rows
}

fn violations(verdict: &Verdict) -> Vec<Row> {
    let times = |rule| verdict.violations.get(&rule).copied().unwrap_or(0);
    Rule::NAMES.map(|(rule, name)| (name.to_owned(), times(rule))).into()
}

fn table([left, right]: [&str; 2], rows: &[Row]) -> String {
    let width = rows.iter().map(|(what, _)| what.chars().count()).fold(left.len(), usize::max);
    let mut text = format!("| {left:<width$} | {right:>11} |\n| {0:-<width$} | {0:->10}: |\n", "");
    for (what, number) in rows {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "| {what:<width$} | {:>11} |", grouped(*number));
    }
    text
}

/// Formats a number with a comma after every three digits.
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_grouped_by_three() {
        for (plain, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(grouped(plain), text);
        }
    }

    #[test]
    fn every_table_has_a_header_a_separator_and_rows() {
        let text = tables(&Verdict::default());
        let tables: Vec<Vec<&str>> =
            text.split("\n\n").map(|table| table.lines().collect()).collect();
        assert_eq!(tables.len(), 3);
        for table in tables {
            assert!(table.len() > 3, "{table:?}");
            assert!(table[1].chars().all(|char| "|-: ".contains(char)), "{}", table[1]);
            assert!(table.iter().all(|row| row.matches('|').count() == 3), "{table:?}");
            assert!(table.iter().all(|row| row.chars().count() == table[0].chars().count()));
        }
    }
}
