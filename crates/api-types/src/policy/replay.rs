//! DTOs for replays, which evaluate past token requests and calls under the current and proposed
//! policies.

use std::{
    cmp::Reverse,
    time::{Duration, Instant},
};

use authrai_api_base::{
    extract::{request_body, rules},
    limits::REPLAY_MAX_REQUESTS,
    problem::Problem,
};
use authrai_core::{
    Millis, State,
    id::ResourceId,
    limits::RESOURCES_PER_TENANT_MAX,
    policy::{Effect, RuleRef},
    rfc3339,
};
use authrai_node::actors::replay::{
    Change, Decision, Example, Group, Outcome, ReplayBounds, Replayed, SkipReason, StopReason,
};
use serde::Serialize;
use utoipa::ToSchema;

use super::change::{PolicyChange, changes};
use crate::{
    limits::{REPLAY_MAX_MS, REPLAY_PERIOD_DEFAULT_S, REPLAY_SKIPPED_MAX_RULES},
    schema, timestamp,
};

request_body! {
    /// Proposed policy changes, and the period whose token requests and calls to replay.
    pub struct ReplayPolicies {
        /// The changes, at most one per policy. They are not applied.
        #[schema(max_items = 1000)]
        required changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
        /// The IDs of resources that will be updated or deleted together with these changes. A replay
        /// knows only their current definitions, so it skips the changed rules that cover them.
        #[schema(max_items = 1000)]
        optional changed_resources: Vec<ResourceId> as Vec<schema::ResourceId> = rules::array(
            0..=RESOURCES_PER_TENANT_MAX,
            rules::parsed("a resource ID (res_ followed by 26 characters)"),
        ),
        /// The start of the period. Defaults to 7 days before its end.
        optional from: Millis as schema::GivenTimestamp = timestamp,
        /// The end of the period, exclusive. By default, the period includes the latest request.
        optional to: Millis as schema::GivenTimestamp = timestamp,
        /// The maximum number of requests to replay, newest first. Defaults to 100,000.
        optional limit: u64 as schema::ReplayLimit = rules::integer(1..=REPLAY_MAX_REQUESTS, "requests"),
    }
}

impl ReplayPolicies {
    /// Returns the bounds of a replay that began at `start`. No event is later than `now`.
    ///
    /// # Errors
    ///
    /// If the period is empty.
    pub fn bounds(&self, now: Millis, start: Instant) -> Result<ReplayBounds, Problem> {
        let to = self.to.unwrap_or(now + 1);
        let from = self.from.unwrap_or(to.saturating_sub(REPLAY_PERIOD_DEFAULT_S * 1000));
        if from >= to {
            let message = format!("must be before the end of the period, {}", rfc3339::millis(to));
            return Err(Problem::invalid_field("from", message));
        }

        let deadline = start + Duration::from_millis(REPLAY_MAX_MS);
        Ok(ReplayBounds {
            from,
            to,
            requests_max: self.limit.unwrap_or(REPLAY_MAX_REQUESTS),
            deadline,
        })
    }
}

/// How policy changes would have affected the token requests and calls in a period.
#[derive(Debug, Serialize, ToSchema)]
pub struct Replay {
    /// The overall result. Do not infer this from `changed`.
    pub verdict: ReplayVerdict,
    /// The start of the period.
    pub from: schema::Timestamp,
    /// The end of the period, exclusive.
    pub to: schema::Timestamp,
    /// The maximum number of requests to replay.
    pub limit: schema::ReplayLimit,
    /// The limit that stopped the replay, or null if it reached the start of the period.
    #[schema(required)]
    pub stopped: Option<ReplayStop>,
    /// Where the audit log begins, if pruned events may have fallen within the period. Otherwise
    /// null.
    #[schema(required)]
    pub pruned: Option<ReplayPruned>,
    /// The number of requests evaluated under both sets of policies.
    pub examined: u64,
    /// The number of examined requests whose outcome differs.
    pub changed: u64,
    /// The changed requests, by new outcome.
    pub changed_to: ReplayChanges,
    /// The number of examined requests whose real outcome may differ, because a rule reads the
    /// resource, and events do not record its userinfo, query or fragment.
    pub uncertain: u64,
    /// The number of calls whose outcome depends on an argument that was not fully recorded. They
    /// count as neither examined nor changed. To make future calls replayable, add the argument to
    /// the tool's `audit_arguments`.
    pub unjudged: u64,
    /// Requests that were skipped because they would now be rejected before policy evaluation.
    pub not_replayed: NotReplayed,
    /// The changed requests grouped by agent, scopes, tool and rules, largest group first. At most
    /// 500 groups.
    pub groups: Vec<ReplayGroup>,
    /// The number of changed requests whose groups did not fit in the response.
    pub ungrouped: u64,
    /// Up to 200 affected rules that the replay could not evaluate, proposed ones first.
    pub skipped_rules: Vec<SkippedRule>,
    /// The number of additional skipped rules.
    pub more_skipped_rules: u64,
}

/// The overall result of a replay.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplayVerdict {
    /// Every changed rule was evaluated, and no outcome differs.
    Unchanged,
    /// Every changed rule was evaluated, and some outcomes differ.
    Changed,
    /// The `skipped_rules` could not be evaluated, so more may change than the counts show.
    Incomplete,
}

/// A limit that cut a replay short.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayStop {
    /// `limit` if the period has more requests, or `time` if the replay ran for 20 seconds.
    pub reason: schema::ReplayStopReason,
    /// The time of the oldest request counted.
    pub at: schema::Timestamp,
}

/// The oldest event that the nodes still retain.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayPruned {
    /// The event's sequence number.
    pub first_seq: u64,
    /// When the event occurred.
    pub at: schema::Timestamp,
}

/// Counts of requests whose outcome changes.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayChanges {
    /// Requests that would now be allowed.
    pub allow: u64,
    /// Requests that would now be denied.
    pub deny: u64,
    /// Requests that would now need approval.
    pub require_approval: u64,
    /// Requests from a person's client that get a token either way, but with different scopes.
    pub other_scopes: u64,
}

/// Counts of requests that cannot be replayed.
#[derive(Debug, Serialize, ToSchema)]
pub struct NotReplayed {
    /// Requests whose agent is revoked, paused or suspended.
    pub agent_inactive: u64,
    /// Requests that the agent's `allowed_scope` or `require_signature`, or the resource's `tools`,
    /// now reject, and requests for a resource that has since been deleted.
    pub agent_restricted: u64,
    /// Requests on behalf of a person who is erased or suspended, or has no role.
    pub person_inactive: u64,
    /// Denials beyond a requester's audit budget, which were counted without their details.
    pub summarized: u64,
}

/// Requests from one agent for the same scopes and tool whose outcome changes in the same way.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayGroup {
    /// The agent's ID.
    pub agent_id: schema::AgentId,
    /// The agent's current name.
    pub agent_name: String,
    /// The requested scopes, sorted.
    pub scope: Vec<String>,
    /// The tool that was called, or null for token requests.
    #[schema(required)]
    pub tool: Option<String>,
    /// The outcome under the current policies.
    pub current: ReplayOutcome,
    /// The outcome after the changes.
    pub proposed: ReplayOutcome,
    /// The number of requests.
    pub requests: u64,
    /// How many of them are `uncertain`.
    pub uncertain: u64,
    /// The three most recent requests.
    pub examples: Vec<ReplayExample>,
}

/// A request's outcome under one set of policies.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayOutcome {
    /// The decision. Never `throttle`.
    pub decision: schema::Effect,
    /// The ID of the deciding policy, or null if the default applies. A proposed new policy has a
    /// placeholder ID.
    #[schema(required)]
    pub policy_id: Option<schema::PolicyId>,
    /// That policy's name.
    #[schema(required)]
    pub policy_name: Option<String>,
    /// The zero-based index of the deciding rule. If only this outcome withholds a scope, the rule
    /// that withholds it.
    #[schema(required, maximum = 99)]
    pub rule: Option<u16>,
    /// The requested scopes that the token would not get. Only a person's client can get a subset
    /// of its scopes.
    pub withheld_scope: Vec<String>,
}

/// A request whose outcome changes.
#[derive(Debug, Serialize, ToSchema)]
pub struct ReplayExample {
    /// The sequence number of the request's audit event.
    pub seq: u64,
    /// When that event occurred.
    pub at: schema::Timestamp,
    /// The tool that was called, or null for a token request.
    #[schema(required)]
    pub tool: Option<String>,
    /// The requested lifetime in seconds, or null for a call made with an access token.
    #[schema(required)]
    pub ttl: Option<u64>,
    /// The resource that the token or call was for.
    pub target_service: String,
    /// The stated purpose.
    #[schema(required)]
    pub intent: Option<String>,
}

/// A rule that a replay cannot evaluate.
#[derive(Debug, Serialize, ToSchema)]
pub struct SkippedRule {
    /// The ID of the policy that contains the rule.
    pub policy_id: schema::PolicyId,
    /// That policy's name.
    pub policy_name: String,
    /// The zero-based index of the rule in the policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// - `throttle`: a replay does not know what was spent, so no request exceeds the rule's limit.
    /// - `unrecorded_argument`: a call's outcome depends on an argument that its event lacks.
    /// - `shortened_target`: a request's outcome depends on a part of its URL that its event lacks.
    /// - `resource`: the rule covers a resource that does not exist yet, is in `changed_resources`,
    ///   or may have been at another URL.
    /// - `approvers`: a request still needs approval, but the requirements differ.
    pub reason: schema::SkipReason,
    /// Whether the rule is active after the changes. If false, it exists only in the current
    /// policies.
    pub is_proposed: bool,
}

fn precise_time(at: Millis) -> schema::Timestamp {
    schema::Timestamp(rfc3339::millis(at))
}

fn policy_name(state: &State, rule: RuleRef) -> String {
    state.policies.get(&rule.policy).map_or_default(|policy| policy.name.clone())
}

impl Replay {
    /// Converts a replay's result.
    pub fn new(replayed: &Replayed, bounds: ReplayBounds) -> Self {
        let Replayed { tally, views, stopped, pruned, .. } = replayed;
        let states = views.each_ref().map(|view| &view.state);
        let mut groups: Vec<_> =
            tally.groups.iter().map(|(key, group)| ReplayGroup::new(key, group, states)).collect();
        groups.sort_by_key(|group| Reverse(group.requests));

        let skipped_rules = SkippedRule::first(replayed);
        let more_skipped_rules = (replayed.skipped.len() - skipped_rules.len()) as u64;
        let verdict = if !skipped_rules.is_empty() {
            ReplayVerdict::Incomplete
        } else if tally.changed() == 0 {
            ReplayVerdict::Unchanged
        } else {
            ReplayVerdict::Changed
        };

        Self {
            verdict,
            from: precise_time(bounds.from),
            to: precise_time(bounds.to),
            limit: schema::ReplayLimit(bounds.requests_max),
            stopped: stopped.map(|(bound, at)| {
                let reason = match bound {
                    StopReason::Requests => "limit",
                    StopReason::Time => "time",
                };
                ReplayStop { reason: schema::ReplayStopReason(reason), at: precise_time(at) }
            }),
            pruned: pruned
                .map(|first| ReplayPruned { first_seq: first.seq, at: precise_time(first.at) }),
            examined: tally.examined,
            changed: tally.changed(),
            changed_to: ReplayChanges {
                allow: tally.allowed,
                deny: tally.denied,
                require_approval: tally.need_approval,
                other_scopes: tally.other_scopes,
            },
            uncertain: tally.uncertain,
            unjudged: tally.unjudged,
            not_replayed: NotReplayed {
                agent_inactive: tally.agent_inactive,
                agent_restricted: tally.agent_restricted,
                person_inactive: tally.person_inactive,
                summarized: tally.summarized,
            },
            ungrouped: tally.changed() - groups.iter().map(|group| group.requests).sum::<u64>(),
            groups,
            skipped_rules,
            more_skipped_rules,
        }
    }
}

impl ReplayGroup {
    fn new(change: &Change, group: &Group, states: [&State; 2]) -> Self {
        let [current_state, proposed_state] = states;
        let [current, proposed] = &change.outcomes;
        let agent = current_state.agents.get(&change.agent);
        let examples =
            group.examples.iter().map(|Example { seq, at, request, .. }| ReplayExample {
                seq: *seq,
                at: precise_time(*at),
                tool: change.tool.clone(),
                ttl: request.to_ref().ttl_s(),
                target_service: request.to_ref().target_service().to_string(),
                intent: request.to_ref().intent().map(str::to_owned),
            });

        Self {
            agent_id: schema::AgentId(change.agent.to_string()),
            agent_name: agent.map_or_default(|agent| agent.name.clone()),
            scope: change.scope.clone(),
            tool: change.tool.clone(),
            current: ReplayOutcome::new(current, current_state),
            proposed: ReplayOutcome::new(proposed, proposed_state),
            requests: group.requests,
            uncertain: group.uncertain,
            examples: examples.collect(),
        }
    }
}

impl ReplayOutcome {
    fn new(Outcome { decision, rule, withheld }: &Outcome, state: &State) -> Self {
        let [allow, deny, _, require_approval] = Effect::NAMES;
        Self {
            decision: schema::Effect(match decision {
                Decision::Allow => allow,
                Decision::Deny => deny,
                Decision::RequireApproval => require_approval,
            }),
            policy_id: rule.map(|rule| schema::PolicyId(rule.policy.to_string())),
            policy_name: rule.map(|rule| policy_name(state, rule)),
            rule: rule.map(|rule| rule.rule),
            withheld_scope: withheld.clone(),
        }
    }
}

impl SkippedRule {
    /// Returns up to [`REPLAY_SKIPPED_MAX_RULES`] skipped rules, proposed ones first.
    fn first(replayed: &Replayed) -> Vec<Self> {
        let mut rules: Vec<_> = replayed.skipped.iter().collect();
        rules.sort_by_key(|(_, skipped)| !skipped.is_proposed);
        rules.truncate(REPLAY_SKIPPED_MAX_RULES);

        rules
            .into_iter()
            .map(|(rule, skipped)| Self {
                policy_id: schema::PolicyId(rule.policy.to_string()),
                policy_name: policy_name(
                    &replayed.views[usize::from(skipped.is_proposed)].state,
                    *rule,
                ),
                rule: rule.rule,
                reason: schema::SkipReason(match skipped.reason {
                    SkipReason::Throttle => "throttle",
                    SkipReason::UnrecordedArgument => "unrecorded_argument",
                    SkipReason::ShortenedTarget => "shortened_target",
                    SkipReason::Resource => "resource",
                    SkipReason::Approvers => "approvers",
                }),
                is_proposed: skipped.is_proposed,
            })
            .collect()
    }
}
