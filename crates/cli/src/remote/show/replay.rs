//! The part of `authrai plan` that shows how the changes would have affected past token
//! requests and calls.

use std::collections::BTreeSet;

use authrai_core::policy::rule_number;
use authrai_core::rfc3339;
use authrai_sys::untrusted;
use clap::{Arg, ArgMatches};
use serde_json::{Value, json};

use super::units::{duration, number};
use crate::{
    flag,
    output::counted,
    remote::api::{
        client::Client,
        render::{count, items, text},
        request::Request,
    },
    styled::{self, Text},
    times,
};

/// Maximum number of groups and skipped rules shown.
const SHOWN_MAX: usize = 10;
/// Width of the count at the start of a group's line.
const COUNT_COLUMNS: usize = 7;

/// The fields of `changed_to`, and what each means for a request.
const CHANGES: [(&str, &str); 4] = [
    ("deny", "be denied"),
    ("require_approval", "need approval"),
    ("allow", "be allowed"),
    ("other_scopes", "get different scopes"),
];

/// The fields of `not_replayed`, with their explanations.
const OBSTACLES: [(&str, &str); 4] = [
    ("agent_inactive", "the agent is revoked, paused or suspended"),
    (
        "agent_restricted",
        "the agent's allowed_scope or require_signature, or the resource's tools, now reject them",
    ),
    ("person_inactive", "the person has lost access"),
    ("summarized", "a flood of denials was counted without details"),
];

/// The reasons in `skipped_rules`, with their explanations.
const SKIP_REASONS: [(&str, &str); 5] = [
    ("throttle", "a replay does not count budgets"),
    ("unrecorded_argument", "the outcome depends on an argument that is not logged"),
    ("shortened_target", "the outcome depends on a part of a URL that is not logged"),
    ("resource", "it covers a resource that is new, changes too, or has moved"),
    ("approvers", "the same requests would need approval, but on other terms"),
];

/// The kinds of objects besides policies whose changes can affect decisions.
const DECIDING_KINDS: [&str; 3] = ["agent", "resource", "settings"];

/// Returns the flags `--since` and `--no-replay`.
pub fn flags() -> [Arg; 2] {
    let help = "Replay token requests and calls from this period, such as 12h or 30d";
    let since = flag::with_value("since", "PERIOD", help)
        .default_value("7d")
        .value_parser(times::positive_seconds);
    [
        since,
        flag::switch("no-replay", "Do not replay past token requests and calls")
            .conflicts_with("since"),
    ]
}

/// Replays the period in `flags` against the policy changes in `plan` and returns the output lines.
/// A failure is reported as a line too, because the plan is valid without a replay.
pub async fn show(client: &Client, flags: &ArgMatches, plan: &Value) -> Vec<Text> {
    let Some(&period_s) = flags.get_one::<u64>("since").filter(|_| !flags.get_flag("no-replay"))
    else {
        return Vec::new();
    };
    let now_s = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let changes = items(&plan["changes"]);
    let resources = changes.iter().filter(|change| change["kind"] == "resource");
    let changed_resources: Vec<_> = resources.filter_map(|change| change["id"].as_str()).collect();
    let body = json!({
        "changes": plan["policy_changes"],
        "changed_resources": changed_resources,
        "from": rfc3339::seconds(now_s.saturating_sub(period_s)),
    });

    // A new agent or resource has no past requests.
    let changes_more = changes.iter().any(|change| {
        change["action"] != "create" && DECIDING_KINDS.iter().any(|kind| change["kind"] == *kind)
    });
    let room = styled::columns();
    let failed =
        |why: &str| Text::from(format!("Past requests were not replayed: {why}")).wrapped(room);
    let lines = match client.send(&Request::post("/v1/policies/replay", body)).await {
        Ok(replay) => formatted(&replay, &period(period_s), changes_more, room),
        Err(failure) if failure.message.contains("audit:read") => failed(
            "this key lacks the permission audit:read. Use a key that has it, or pass --no-replay.",
        ),
        Err(failure) => failed(&failure.message.replace('\n', "")),
    };
    [vec![Text::default()], lines].concat()
}

/// Formats a replay in at most `room` columns. `period` is worded to follow "requests from".
/// `changes_more` says whether the plan also changes other things on which decisions depend.
fn formatted(replay: &Value, period: &str, changes_more: bool, room: usize) -> Vec<Text> {
    let parts = [
        (headline(replay, changes_more), 2),
        (summary(replay, period, changes_more), 0),
        (groups(replay), COUNT_COLUMNS + 2),
        (gaps(replay), 0),
    ];
    let fitted = |(lines, indent): (Vec<String>, usize)| {
        lines.into_iter().flat_map(move |line| Text::from(line).hanging(indent, room))
    };
    parts.into_iter().flat_map(fitted).collect()
}

fn requests(value: u64) -> String {
    counted(number(value), "request")
}

fn name(value: &Value) -> String {
    untrusted::line(value.as_str().unwrap_or_default())
}

/// Returns the period in its largest whole unit: `the last 7 days`, `the last hour`.
fn period(seconds: u64) -> String {
    let period = duration(seconds);
    format!("the last {}", period.strip_prefix("1 ").unwrap_or(&period))
}

/// Says what the replay gives no verdict about. It comes first, so that no count is misread.
fn headline(replay: &Value, changes_more: bool) -> Vec<String> {
    let mut lines = Vec::new();
    let skipped = items(&replay["skipped_rules"]);
    let total = skipped.len() as u64 + count(&replay["more_skipped_rules"]);

    if total > 0 {
        lines.push(format!(
            "No verdict on {} that the replay cannot evaluate:",
            counted(total, "rule")
        ));
    }
    for one in skipped.iter().take(SHOWN_MAX) {
        let known = SKIP_REASONS.iter().find(|(reason, _)| one["reason"] == *reason);
        let reason = known.map_or_else(|| text(&one["reason"]), |(_, why)| (*why).to_owned());
        let removed = if one["is_proposed"] == false { " (before the change)" } else { "" };
        lines.push(format!("  {}{removed}: {reason}", rule(one)));
    }
    if total > SHOWN_MAX as u64 {
        lines.push(format!("  and {}", counted(total - SHOWN_MAX as u64, "more rule")));
    }

    if changes_more {
        lines.push("No verdict on the changes to agents, resources and settings: a replay uses the current ones.".to_owned());
    }
    lines
}

/// Returns one sentence per kind of change.
fn summary(replay: &Value, period: &str, changes_more: bool) -> Vec<String> {
    let examined = count(&replay["examined"]);
    let all = match replay["stopped"].is_null() {
        true => format!("{} from {period}", requests(examined)),
        false => format!("the newest {}", requests(examined)),
    };
    if examined == 0 && count(&replay["unjudged"]) > 0 {
        return Vec::new();
    }
    if examined == 0 {
        return vec![format!("There are no requests from {period} to replay.")];
    }
    if count(&replay["changed"]) == 0 {
        if changes_more || replay["verdict"] == "incomplete" {
            return Vec::new();
        }
        return vec![format!("None of {all} would now be decided differently.")];
    }
    let sentence = |(kind, meaning): (&str, &str)| {
        let changed = count(&replay["changed_to"][kind]);
        let by = agents(replay, kind, changed);
        (changed > 0).then(|| format!("{} of {all} would now {meaning}{by}.", number(changed)))
    };
    CHANGES.into_iter().filter_map(sentence).collect()
}

/// Names or counts the agents that made the `changed` requests of one `kind`. Returns an empty
/// string if the replay's groups do not include all of those requests.
fn agents(replay: &Value, kind: &str, changed: u64) -> String {
    let is_of_kind = |group: &&Value| {
        let (current, proposed) = (&group["current"]["decision"], &group["proposed"]["decision"]);
        if current == proposed { kind == "other_scopes" } else { proposed == kind }
    };
    let groups: Vec<&Value> = items(&replay["groups"]).iter().filter(is_of_kind).collect();
    let agents: BTreeSet<_> = groups.iter().map(|group| group["agent_id"].as_str()).collect();
    match groups.first() {
        _ if groups.iter().map(|group| count(&group["requests"])).sum::<u64>() < changed => {
            String::new()
        }
        Some(first) if agents.len() == 1 => {
            let all = if changed > 1 { "all of them " } else { "" };
            format!(", {all}by {}", name(&first["agent_name"]))
        }
        _ => format!(", by {} agents", agents.len()),
    }
}

/// Returns one line for each of the largest groups.
fn groups(replay: &Value) -> Vec<String> {
    let shown = || items(&replay["groups"]).iter().take(SHOWN_MAX);
    let line = |group: &Value| {
        let (requests, agent) = (number(count(&group["requests"])), name(&group["agent_name"]));
        let (from, to) = (outcome(&group["current"]), outcome(&group["proposed"]));
        let what = match &group["tool"] {
            Value::Null => text(&group["scope"]),
            tool => format!("calls to {}", text(tool)),
        };
        format!("{requests:>COUNT_COLUMNS$}  {agent}  {what}: {from} -> {to}")
    };
    let listed: u64 = shown().map(|group| count(&group["requests"])).sum();
    let rest = count(&replay["changed"]).saturating_sub(listed);
    let rest = (rest > 0).then(|| format!("{:>COUNT_COLUMNS$}  in other groups", number(rest)));
    shown().map(line).chain(rest).collect()
}

fn outcome(outcome: &Value) -> String {
    let without = match items(&outcome["withheld_scope"]) {
        [] => String::new(),
        _ => format!(" without {}", text(&outcome["withheld_scope"])),
    };
    let by = if outcome["rule"].is_null() { "default".into() } else { rule(outcome) };
    format!("{}{without} ({by})", text(&outcome["decision"]))
}

fn rule(place: &Value) -> String {
    format!("{}, rule {}", name(&place["policy_name"]), rule_number(count(&place["rule"])))
}

/// Returns one line for each thing the replay left out.
fn gaps(replay: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    let (stopped, pruned) = (&replay["stopped"], &replay["pruned"]);
    if !stopped.is_null() {
        let bound = match stopped["reason"] == "time" {
            true => "the replay's time limit".into(),
            false => format!("the replay's limit of {}", requests(count(&replay["limit"]))),
        };
        lines.push(format!(
            "Not replayed: everything before {}, because of {bound}.",
            text(&stopped["at"])
        ));
    } else if !pruned.is_null() {
        lines.push(format!(
            "Not replayed: everything before {}, which was pruned.",
            text(&pruned["at"])
        ));
    }
    for (obstacle, reason) in OBSTACLES {
        let passed = count(&replay["not_replayed"][obstacle]);
        lines
            .extend((passed > 0).then(|| format!("Not replayed: {}; {reason}.", requests(passed))));
    }
    let uncertain = count(&replay["uncertain"]);
    lines.extend((uncertain > 0).then(|| {
        let reason = "a rule reads a part of their URL that is not logged";
        format!("Uncertain: {}; {reason}.", requests(uncertain))
    }));
    let unjudged = count(&replay["unjudged"]);
    lines.extend((unjudged > 0).then(|| {
        let reason =
            "a rule reads an argument that is not logged. Add it to the tool's audit_arguments";
        format!("Not judged: {}; {reason}.", counted(number(unjudged), "call"))
    }));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_blames_one_agent_only_if_the_groups_have_every_request() {
        let group = json!({
            "agent_id": "a", "agent_name": "mailer", "requests": 37,
            "current": {"decision": "allow"}, "proposed": {"decision": "deny"},
        });
        let said = |denied: u64| {
            let to = json!({"deny": denied});
            let replay =
                json!({"examined": 12_480, "changed": denied, "changed_to": to, "groups": [group]});
            summary(&replay, &period(7 * 86_400), false).concat()
        };
        let all = "of 12,480 requests from the last 7 days would now be denied";
        assert_eq!(said(37), format!("37 {all}, all of them by mailer."));
        assert_eq!(said(1_002), format!("1,002 {all}."));
    }
}
