//! `authrai plan --replay`: how the changes would have affected past token requests and calls.

use std::collections::BTreeSet;

use authrai_core::{policy::rule_number, rfc3339};
use authrai_text::untrusted::{self, word};
use clap::Arg;
use serde_json::json;

use super::units::{duration, number};
use crate::{
    Failure, flag,
    model::{
        ConfigurationPlan, ConfiguredKind, Effect, PlannedAction, Problem, Replay, ReplayGroup,
        ReplayOutcome, ReplayStopReason, ReplayVerdict, SkipReason,
    },
    output::counted,
    remote::api::{client::Client, render::joined, request::Request},
    styled::{self, Text},
    times,
};

/// Maximum number of groups and skipped rules shown.
const SHOWN_MAX: usize = 10;
/// Width of the count at the start of a group's line.
const COUNT_COLUMNS: usize = 7;

/// The kinds of objects besides policies whose changes can affect decisions.
const DECIDING_KINDS: &[ConfiguredKind] =
    &[ConfiguredKind::Agent, ConfiguredKind::Resource, ConfiguredKind::Settings];
const NEEDS_AUDIT_READ: &str =
    "this key lacks the permission audit:read. Use a key that has it, or omit --replay.";

/// Returns the flag `--replay`.
pub fn flag() -> Arg {
    let help = "Show how the changes would have decided the token requests and calls of the last \
                7 days, or of a period such as 12h or 30d";
    flag::with_value("replay", "PERIOD", help)
        .num_args(0..=1)
        .default_missing_value("7d")
        .value_parser(times::positive_seconds)
}

/// Replays the last `period_s` against the policy changes in `plan` and returns the output lines.
/// A failure is reported as a line too, because the plan is valid without a replay.
pub async fn show(client: &Client, period_s: u64, plan: &ConfigurationPlan) -> Vec<Text> {
    if plan.policy_changes.is_empty() {
        return vec![Text::default(), "No policy changes, so nothing was replayed.".into()];
    }

    // Ignore newly created agents and resources, because they have no past requests.
    let changes_more = plan.changes.iter().any(|change| {
        change.action != PlannedAction::Create && DECIDING_KINDS.contains(&change.kind)
    });

    let room = styled::columns();
    let mut lines = vec![Text::default()];
    match fetch(client, plan, period_s).await {
        Ok(replay) => lines.extend(format_replay(&replay, &period(period_s), changes_more, room)),
        Err(failure) => {
            let why: String = match Problem::of(&failure) {
                // The route also needs policies:read, but the key has used that to fetch the plan.
                Some(problem) if problem.code == "missing_permission" => NEEDS_AUDIT_READ.into(),
                _ => failure.message.lines().collect(),
            };
            lines.extend(
                Text::from(format!("Past requests were not replayed: {why}")).wrapped(room),
            );
        }
    }
    lines
}

async fn fetch(
    client: &Client,
    plan: &ConfigurationPlan,
    period_s: u64,
) -> Result<Replay, Failure> {
    let now_s = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let changed_resources: Vec<_> = plan
        .changes
        .iter()
        .filter(|change| change.kind == ConfiguredKind::Resource)
        .filter_map(|change| change.id.as_ref())
        .collect();
    let body = json!({
        "changes": plan.policy_changes,
        "changed_resources": changed_resources,
        "from": rfc3339::seconds(now_s.saturating_sub(period_s)),
    });

    client.fetch(&Request::post("/v1/policies/replay", body)).await
}

/// Formats a replay in at most `room` columns. `period` is worded to follow "requests from".
/// `changes_more` says whether the plan also changes agents, resources or settings.
fn format_replay(replay: &Replay, period: &str, changes_more: bool, room: usize) -> Vec<Text> {
    let parts = [
        (headline(replay, changes_more), 2),
        (summary(replay, period, changes_more), 0),
        (groups(replay), COUNT_COLUMNS + 2),
        (gaps(replay), 0),
    ];

    let mut lines = Vec::new();
    for (part, indent) in parts {
        for line in part {
            lines.extend(Text::from(line).hanging(indent, room));
        }
    }
    lines
}

fn requests(value: u64) -> String {
    counted(number(value), "request")
}

/// Returns the period in its largest whole unit: `the last 7 days`, `the last hour`.
fn period(seconds: u64) -> String {
    let period = duration(seconds);
    format!("the last {}", period.strip_prefix("1 ").unwrap_or(&period))
}

/// Lists the changes that the replay cannot evaluate. These are printed first, so that the reader
/// does not assume that the counts below cover them.
fn headline(replay: &Replay, changes_more: bool) -> Vec<String> {
    let mut lines = Vec::new();
    let total = replay.skipped_rules.len() as u64 + replay.more_skipped_rules;

    if total > 0 {
        lines.push(format!(
            "No verdict on {} that the replay cannot evaluate:",
            counted(total, "rule")
        ));
    }
    for skipped in replay.skipped_rules.iter().take(SHOWN_MAX) {
        let rule = rule(&skipped.policy_name, skipped.rule);
        let removed = if skipped.is_proposed { "" } else { " (before the change)" };
        lines.push(format!("  {rule}{removed}: {}", explanation(&skipped.reason)));
    }
    if total > SHOWN_MAX as u64 {
        lines.push(format!("  and {}", counted(total - SHOWN_MAX as u64, "more rule")));
    }

    if changes_more {
        let caveat = "No verdict on the changes to agents, resources and settings: a replay uses \
            the current ones.";
        lines.push(caveat.to_owned());
    }
    lines
}

fn explanation(reason: &SkipReason) -> &str {
    match reason {
        SkipReason::Throttle => "a replay does not count budgets",
        SkipReason::UnrecordedArgument => "the outcome depends on an argument that is not logged",
        SkipReason::ShortenedTarget => "the outcome depends on a part of a URL that is not logged",
        SkipReason::Resource => "it covers a resource that is new or changes too",
        SkipReason::Approvers => "the same requests would need approval, but on other terms",
        SkipReason::Unrecognized(reason) => reason,
    }
}

/// Returns one sentence per kind of change.
fn summary(replay: &Replay, period: &str, changes_more: bool) -> Vec<String> {
    if replay.examined == 0 && replay.unjudged > 0 {
        return Vec::new();
    }
    if replay.examined == 0 {
        return vec![format!("There are no requests from {period} to replay.")];
    }

    let examined = match replay.stopped {
        None => format!("{} from {period}", requests(replay.examined)),
        Some(_) => format!("the newest {}", requests(replay.examined)),
    };
    if replay.changed == 0 {
        if changes_more || replay.verdict == ReplayVerdict::Incomplete {
            return Vec::new();
        }
        return vec![format!("None of {examined} would now be decided differently.")];
    }

    let counts = &replay.changed_to;
    let mut sentences = Vec::new();
    for (changed, decision, meaning) in [
        (counts.deny, Some(Effect::Deny), "be denied"),
        (counts.require_approval, Some(Effect::RequireApproval), "need approval"),
        (counts.allow, Some(Effect::Allow), "be allowed"),
        (counts.other_scopes, None, "get different scopes"),
    ] {
        if changed > 0 {
            let by = agents(replay, decision.as_ref(), changed);
            sentences.push(format!("{} of {examined} would now {meaning}{by}.", number(changed)));
        }
    }
    sentences
}

/// Returns a group's new decision, or `None` if only its scopes change.
fn new_decision(group: &ReplayGroup) -> Option<&Effect> {
    (group.proposed.decision != group.current.decision).then_some(&group.proposed.decision)
}

/// Names or counts the agents that made the `changed` requests with this [`new_decision`]. Returns
/// an empty string if the replay's groups do not include all of those requests.
fn agents(replay: &Replay, decision: Option<&Effect>, changed: u64) -> String {
    let groups: Vec<_> =
        replay.groups.iter().filter(|group| new_decision(group) == decision).collect();
    let grouped: u64 = groups.iter().map(|group| group.requests).sum();
    if grouped < changed {
        return String::new();
    }

    let agents: BTreeSet<_> = groups.iter().map(|group| &group.agent_id).collect();
    match groups.first() {
        Some(first) if agents.len() == 1 => {
            let all = if changed > 1 { "all of them " } else { "" };
            format!(", {all}by {}", untrusted::line(&first.agent_name))
        }
        _ => format!(", by {} agents", agents.len()),
    }
}

/// Returns one line for each of the largest groups.
fn groups(replay: &Replay) -> Vec<String> {
    let mut lines = Vec::new();
    let mut unlisted = replay.changed;
    for group in replay.groups.iter().take(SHOWN_MAX) {
        lines.push(group_line(group));
        unlisted = unlisted.saturating_sub(group.requests);
    }

    if unlisted > 0 {
        lines.push(format!("{:>COUNT_COLUMNS$}  in other groups", number(unlisted)));
    }
    lines
}

fn group_line(group: &ReplayGroup) -> String {
    let requests = number(group.requests);
    let agent = untrusted::line(&group.agent_name);
    let access = match &group.tool {
        Some(tool) => format!("calls to {}", word(tool)),
        None => joined(&group.scope, ","),
    };

    let from = outcome(&group.current);
    let to = outcome(&group.proposed);
    format!("{requests:>COUNT_COLUMNS$}  {agent}  {access}: {from} -> {to}")
}

fn outcome(outcome: &ReplayOutcome) -> String {
    let mut decision = word(outcome.decision.as_str());
    if !outcome.withheld_scope.is_empty() {
        decision += &format!(" without {}", joined(&outcome.withheld_scope, ","));
    }

    let cause = match outcome.rule {
        Some(index) => rule(outcome.policy_name.as_deref().unwrap_or_default(), index),
        None => "default".into(),
    };
    format!("{decision} ({cause})")
}

fn rule(policy_name: &str, index: u64) -> String {
    format!("{}, rule {}", untrusted::line(policy_name), rule_number(index))
}

/// Returns one line for each thing the replay left out.
fn gaps(replay: &Replay) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(stop) = &replay.stopped {
        let at = word(&stop.at);
        let bound = match stop.reason {
            ReplayStopReason::Time => "the replay's time limit".into(),
            _ => format!("the replay's limit of {}", requests(replay.limit)),
        };
        lines.push(format!("Not replayed: everything before {at}, because of {bound}."));
    } else if let Some(pruned) = &replay.pruned {
        let at = word(&pruned.at);
        lines.push(format!("Not replayed: everything before {at}, which was pruned."));
    }

    let skipped = &replay.not_replayed;
    for (count, reason) in [
        (skipped.agent_inactive, "the agent is revoked, paused or suspended"),
        (
            skipped.agent_restricted,
            "the agent's allowed_scope or require_signature, or the resource's tools, now reject \
             them",
        ),
        (skipped.person_inactive, "the person has lost access"),
        (skipped.summarized, "a flood of denials was counted without details"),
    ] {
        if count > 0 {
            lines.push(format!("Not replayed: {}; {reason}.", requests(count)));
        }
    }

    if replay.uncertain > 0 {
        let reason = "a rule reads a part of their URL that is not logged";
        lines.push(format!("Uncertain: {}; {reason}.", requests(replay.uncertain)));
    }
    if replay.unjudged > 0 {
        let reason =
            "a rule reads an argument that is not logged. Add it to the tool's audit_arguments";
        lines.push(format!("Not judged: {}; {reason}.", counted(number(replay.unjudged), "call")));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model;

    #[test]
    fn a_summary_blames_one_agent_only_if_the_groups_have_every_request() {
        let group = ReplayGroup {
            agent_name: "mailer".into(),
            requests: 37,
            current: ReplayOutcome { decision: Effect::Allow, ..ReplayOutcome::default() },
            proposed: ReplayOutcome { decision: Effect::Deny, ..ReplayOutcome::default() },
            ..ReplayGroup::default()
        };
        let said = |denied: u64| {
            let replay = Replay {
                examined: 12_480,
                changed: denied,
                changed_to: model::ReplayChanges {
                    deny: denied,
                    ..model::ReplayChanges::default()
                },
                groups: vec![group.clone()],
                ..Replay::default()
            };
            summary(&replay, &period(7 * 86_400), false).concat()
        };
        let all = "of 12,480 requests from the last 7 days would now be denied";
        assert_eq!(said(37), format!("37 {all}, all of them by mailer."));
        assert_eq!(said(1_002), format!("1,002 {all}."));
    }
}
