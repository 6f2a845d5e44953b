//! What offboarding a person or containing a key revokes, suspends, and leaves to rotate.

use std::collections::BTreeMap;

use serde_json::Value;

use super::units::number;
use crate::{
    output::counted,
    remote::api::{
        render::{count, items, text},
        request::Request,
    },
    styled::{Look, Text},
};

/// The fields of `contains`, each with its verb in the present and the past, and its noun.
const SUSPENDED: [(&str, [&str; 2], &str); 11] = [
    ("tokens", ["revoke", "revoked"], "token"),
    ("agents", ["pause", "paused"], "agent"),
    ("api_keys", ["disable", "disabled"], "other API key"),
    ("identities", ["remove", "removed"], "workload identity"),
    ("trusted_issuers", ["disable", "disabled"], "trusted issuer"),
    ("identity_providers", ["disable", "disabled"], "identity provider"),
    ("webhooks", ["disable", "disabled"], "webhook"),
    ("resources", ["disconnect", "disconnected"], "upstream"),
    ("people", ["sign out", "signed out"], "person"),
    ("roles", ["remove", "removed"], "assigned role"),
    ("approvals", ["cancel", "canceled"], "approval"),
];

/// The fields of `secrets_seen`, and what each lists.
const SEEN: [(&str, &str); 8] = [
    ("api_keys", "API key"),
    ("agents", "agent"),
    ("trusted_issuers", "trusted issuer"),
    ("identity_providers", "identity provider"),
    ("webhooks", "webhook"),
    ("resources", "resource"),
    ("sessions", "person"),
    ("people", "person"),
];

/// Formats the preview or the result in `report`.
pub fn lines(request: &Request, report: &Value, room: usize) -> Vec<Text> {
    let is_key = report["id"].as_str().is_some_and(|id| id.starts_with("key_"));
    let is_done = request.method != reqwest::Method::GET;
    let contains = request.path.ends_with("/contain")
        || request.body.as_ref().is_some_and(|body| body["contain"] == true);
    let is_contained = is_done && contains;

    let name = Look::Strong
        .of(text(report.get("name").filter(|it| !it.is_null()).unwrap_or(&report["id"])));
    let done = |sentence: Text| sentence.behind(Look::Good.of("✓") + " ", room);
    let mut lines = match (is_key, is_done) {
        (true, true) => done(
            Text::from("Contained the API key ")
                + name
                + ". It is deleted, and every node rejects what is listed here.",
        ),
        (false, true) => done(
            Text::from("Offboarded ")
                + name
                + ". Every node now rejects their sessions, grants, tokens and API keys.",
        ),
        (true, false) => (Text::from("Containing the API key ")
            + name
            + " deletes it, unless it is already deleted. Nothing has changed yet.")
            .wrapped(room),
        (false, false) => {
            (Text::from("Offboarding ") + name + " suspends them. Nothing has changed yet.")
                .wrapped(room)
        }
    };
    let suspended = match (is_contained, is_key) {
        (true, _) => "It also:",
        (false, true) => "It would also:",
        (false, false) => "With --contain, it would also:",
    };
    let mut section = |heading: Text, entries: &[Text]| {
        lines.push(Text::default());
        lines.extend(heading.wrapped(room));
        lines.extend(entries.iter().flat_map(|it| it.behind(Text::blank(2), room)));
    };
    let effects = [
        (if is_done { "Revoked:" } else { "It revokes:" }, revoked(&report["revokes"])),
        (suspended, counts(&report["contains"], is_contained)),
    ];
    for (heading, entries) in effects.iter().filter(|(_, it)| !it.is_empty()) {
        section(Look::Strong.of(*heading), entries);
    }
    let remedies = remedies(&report["secrets_seen"]);
    let heading = match remedies.is_empty() {
        true => "Nothing needs rotating.",
        false => "To recover, do this for each object:",
    };
    section(Look::Strong.of(heading), &[]);
    for (remedy, objects) in remedies {
        section(remedy.into(), &objects);
    }
    if report["revokes"]["has_more"] == true || report["secrets_seen"]["has_more"] == true {
        lines.extend(Look::Faint.of("Only the first 100 of each kind are listed.").wrapped(room));
    }
    if is_key {
        lines.push(Text::default());
        lines.extend(
            Text::from("Its other changes, such as to policies, are not undone. To see them:")
                .wrapped(room),
        );

        let mut command = format!("authrai audit list --actor {}", text(&report["id"]));
        if let Some(org) = request.path.split('/').find(|part| part.starts_with("org_")) {
            command = format!("{command} --organization-id {org}");
        }
        lines.push(Text::blank(2) + Look::Code.of(command));
    }
    lines
}

fn object(kind: &str, it: &Value) -> Text {
    let test = if it["environment"] == "test" { " (test)" } else { "" };
    Text::from(kind) + " " + text(&it["name"]) + test + " " + Look::Faint.of(text(&it["id"]))
}

fn revoked(revokes: &Value) -> Vec<Text> {
    let counts = [("sessions", "session"), ("grants", "grant")]
        .into_iter()
        .filter(|(it, _)| count(&revokes[it]) > 0);
    let counts = counts.map(|(field, noun)| counted(number(count(&revokes[field])), noun).into());
    let keys = items(&revokes["api_keys"]).iter().map(|it| object("API key", it));
    counts
        .chain(keys)
        .chain(items(&revokes["signs_out"]).iter().map(|it| object("the sign-in of", it)))
        .collect()
}

fn counts(contains: &Value, is_past: bool) -> Vec<Text> {
    let some = SUSPENDED.into_iter().filter(|(field, ..)| count(&contains[field]) > 0);
    some.map(|(field, verbs, noun)| {
        format!(
            "{} {}",
            verbs[usize::from(is_past)],
            counted(number(count(&contains[field])), noun)
                .replace("tys", "ties")
                .replace("persons", "people")
        )
        .into()
    })
    .collect()
}

/// Groups the objects by their remedy.
fn remedies(seen: &Value) -> BTreeMap<&str, Vec<Text>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (field, kind) in SEEN {
        for it in items(&seen[field]) {
            let state = if it["contained"] == true {
                Look::Waiting.of("  suspended")
            } else {
                Text::default()
            };
            groups
                .entry(it["remedy"].as_str().unwrap_or_default())
                .or_default()
                .push(object(kind, it) + state);
        }
    }
    groups
}
