//! The cases that a log entry covers, and those that a recorded log must cover.

use std::collections::BTreeSet;

use authrai_cluster::Record;
use authrai_core::{Action, Command, Rejection, State, audit::chain, event_names, reply::Outcome};
use regex::Regex;
use serde::Deserialize;

use super::Effects;
use crate::machine::{CommandResult, tests::largest::snapshot_records};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Case {
    /// A command was accepted and changed the state.
    Command(&'static str),
    Event(String),
    /// The tag of a row in `contents!`.
    SnapshotRecord(u16),
    Rejection(&'static str),
    /// A combination of command, caller, reply and events.
    Combination(String),
}

/// Rejections that say nothing about the command, so one example is enough.
const GENERIC_REJECTIONS: [&str; 5] = [
    "CallerSuspended",
    "CallerUnknown",
    "IdempotencyKeyReused",
    "OrganizationDeleted",
    "OrganizationSuspended",
];

/// Returns every command, every audited event and every kind of snapshot record.
pub(super) fn required() -> BTreeSet<Case> {
    let commands = Action::VARIANTS.into_iter().map(Case::Command);
    let events = event_names().iter().map(|name| Case::Event((*name).to_owned()));

    // The record type is private to the core, so read its table.
    let table = include_str!("../../../../../core/src/snapshot/contents.rs");
    let row = Regex::new(r"(?m)^    (\d+) +(\(since \d+\) +)?\w+\(").expect("a regex");
    assert!(row.is_match(table), "the rows of contents! have a new syntax; update this regex");
    let records =
        row.captures_iter(table).map(|row| Case::SnapshotRecord(row[1].parse().expect("a tag")));

    commands.chain(events).chain(records).collect()
}

/// Returns the cases that `batch` covered by having `effects` on the state `before`.
pub(super) fn cases(before: &State, batch: &[Command], effects: &Effects) -> BTreeSet<Case> {
    let mut cases: BTreeSet<_> = effects.records.iter().map(event_name).map(Case::Event).collect();

    let [command] = batch else { return cases };
    let reply = &effects.replies[0];
    let kind = command.action.variant();
    if let Err(rejection) | Ok(Outcome::Rejected(rejection)) = reply {
        cases.insert(Case::Rejection(rejection.variant()));
        if !GENERIC_REJECTIONS.contains(&rejection.variant()) {
            cases.insert(Case::Combination(format!("{kind}: {}", reply_name(reply))));
        }
        return cases;
    }

    cases.insert(Case::Combination(summary(batch, effects)));
    // Storing an idempotency record is not the command's own effect.
    if command.idempotency.is_none() && changes_state(before, effects) {
        cases.insert(Case::Command(kind));
    }
    cases
}

/// Returns the kinds of records in the snapshot. This is too slow to be part of [`cases`].
pub(super) fn record_cases(effects: &Effects) -> BTreeSet<Case> {
    snapshot_records(&effects.snapshot()).into_iter().map(tag).map(Case::SnapshotRecord).collect()
}

pub(super) fn changes_state(before: &State, effects: &Effects) -> bool {
    if !effects.records.is_empty() {
        return true;
    }
    effects.replies.iter().any(Result::is_ok)
        && effects.state != State { clock: effects.state.clock, ..before.clone() }
}

/// Describes an entry, such as `CreateAgent by ApiKey -> Agent, agent.created`.
pub(super) fn summary(batch: &[Command], effects: &Effects) -> String {
    let commands = batch.iter().zip(&effects.replies).map(|(command, reply)| {
        let kind = command.action.variant();
        format!("{kind} by {} -> {}", command.actor.variant(), reply_name(reply))
    });
    let events: BTreeSet<_> = effects.records.iter().map(event_name).collect();
    commands.chain(events).collect::<Vec<_>>().join(", ")
}

fn reply_name(reply: &CommandResult) -> String {
    match reply {
        Ok(outcome) => outcome.variant().to_owned(),
        Err(Rejection::Invalid((field, _))) => {
            let outermost = field.split(['.', '[']).next().unwrap_or_default();
            format!("Invalid({outermost})")
        }
        Err(
            rejection @ (Rejection::GrantRejected(_)
            | Rejection::PersonRejected(_)
            | Rejection::UpstreamRejected(_)),
        ) => format!("{rejection:?}"),
        Err(rejection) => rejection.variant().to_owned(),
    }
}

pub(super) fn event_text(record: &Record) -> &str {
    let (_, text) = chain::split(&record.bytes).expect("an audit record");
    text
}

fn event_name(record: &Record) -> String {
    #[derive(Deserialize)]
    struct Named {
        event: String,
    }

    serde_json::from_str::<Named>(event_text(record)).expect("an event").event
}

/// Reads the variable-length tag that follows an encoded record's version byte.
fn tag(record: &[u8]) -> u16 {
    match record[1..] {
        [251, low, high, ..] => u16::from_le_bytes([low, high]),
        _ => record[1].into(),
    }
}
