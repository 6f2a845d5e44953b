//! DTOs for replays, which evaluate past token requests and calls under the current and proposed
//! policies.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    time::{Duration, Instant},
};

use authrai_core::{
    Millis, State,
    id::Tenant,
    policy::{Effect, RuleRef},
    rfc3339,
};
use authrai_http::{
    extract::{request_body, rules},
    limits::REPLAY_MAX_REQUESTS,
    problem::Problem,
};
use authrai_node::actors::replay::{
    Change, Decision, Example, Group, Outcome, ReplayBounds, Replayed, StopReason,
};
use serde::Serialize;
use utoipa::ToSchema;

use super::change::{PolicyChange, changes};
use crate::{
    api::wire::{schema, timestamp},
    limits::{REPLAY_MAX_MS, REPLAY_PERIOD_DEFAULT_S, REPLAY_SKIPPED_MAX_RULES},
};

request_body! {
    /// Proposed policy changes, and the period whose token requests and calls to replay.
    pub struct ReplayPolicies {
        /// The changes, at most one per policy. They are not applied.
        #[schema(max_items = 1000)]
        required changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
        /// The start of the period. Defaults to 7 days before its end.
        optional from: Millis as schema::GivenTimestamp = timestamp,
        /// The end of the period, exclusive. By default, the period includes the latest request.
        optional to: Millis as schema::GivenTimestamp = timestamp,
        /// The maximum number of requests to replay, newest first. Defaults to 100,000.
        optional limit: u64 as schema::ReplayLimit = rules::integer(1..=REPLAY_MAX_REQUESTS, "requests"),
    }
}

impl ReplayPolicies {
    /// Returns the bounds of a replay that started at `begun`. No event is later than `now`.
    ///
    /// # Errors
    ///
    /// If the period is empty.
    pub fn extent(&self, now: Millis, begun: Instant) -> Result<ReplayBounds, Problem> {
        let to = self.to.unwrap_or(now + 1);
        let from = self.from.unwrap_or(to.saturating_sub(REPLAY_PERIOD_DEFAULT_S * 1000));
        if from >= to {
            let message = format!("must be before the end of the period, {}", rfc3339::millis(to));
            return Err(Problem::invalid_field("from", message));
        }
        let deadline = begun + Duration::from_millis(REPLAY_MAX_MS);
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
    /// target, and events do not record its userinfo, query or fragment.
    pub uncertain: u64,
    /// The number of calls whose outcome depends on an argument that their event does not record in
    /// full. They count as neither examined nor changed. List the argument in the tool's
    /// `audit_arguments` to judge future calls.
    pub unjudged: u64,
    /// Requests that were skipped because they would now be rejected before policy evaluation.
    pub not_replayed: NotReplayed,
    /// The changed requests grouped by agent, scopes, tool and rules, largest group first. At most
    /// 500 groups.
    pub groups: Vec<ReplayGroup>,
    /// The number of changed requests whose groups did not fit in the response.
    pub ungrouped: u64,
    /// Active rules that a replay cannot evaluate, proposed ones first. At most 200.
    pub skipped_rules: Vec<SkippedRule>,
    /// The number of additional skipped rules.
    pub more_skipped_rules: u64,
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
    /// now reject.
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
    /// The tool that was called, or null for token requests without a call.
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
    /// The ID of the deciding policy, or null if the default applies. The ID shown for a new policy
    /// is never used.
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
    /// The tool that was called, or null for a token request without a call.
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
    /// `throttle`: a replay does not know what was spent, so no request exceeds the rule's limit.
    pub reason: schema::SkipReason,
    /// Whether the rule is active after the changes. If false, it exists only in the current
    /// policies.
    pub is_proposed: bool,
}

fn precise(at: Millis) -> schema::Timestamp {
    schema::Timestamp(rfc3339::millis(at))
}

fn policy_name(state: &State, rule: RuleRef) -> String {
    state.policies.get(&rule.policy).map(|policy| policy.name.clone()).unwrap_or_default()
}

impl Replay {
    /// Converts a replay's result.
    pub fn new(replayed: &Replayed, tenant: Tenant, extent: ReplayBounds) -> Self {
        let Replayed { tally, views, stopped, pruned, .. } = replayed;
        let states = views.each_ref().map(|view| &view.state);
        let mut groups: Vec<_> =
            tally.groups.iter().map(|(key, group)| ReplayGroup::new(key, group, states)).collect();
        groups.sort_by_key(|group| Reverse(group.requests));
        let (skipped_rules, more_skipped_rules) = SkippedRule::all(replayed, tenant);
        Self {
            from: precise(extent.from),
            to: precise(extent.to),
            limit: schema::ReplayLimit(extent.requests_max),
            stopped: stopped.map(|(bound, at)| {
                let reason = match bound {
                    StopReason::Requests => "limit",
                    StopReason::Time => "time",
                };
                ReplayStop { reason: schema::ReplayStopReason(reason), at: precise(at) }
            }),
            pruned: pruned
                .map(|first| ReplayPruned { first_seq: first.seq, at: precise(first.at) }),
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
        let [current, proposed] =
            [0, 1].map(|side| ReplayOutcome::new(&change.outcomes[side], states[side]));
        let example = |Example { seq, at, request, .. }: &Example| ReplayExample {
            seq: *seq,
            at: precise(*at),
            tool: change.tool.clone(),
            ttl: request.to_ref().ttl_s(),
            target_service: request.to_ref().target_service().to_owned(),
            intent: request.to_ref().intent().map(str::to_owned),
        };
        let agent = states[0].agents.get(&change.agent);
        Self {
            agent_id: schema::AgentId(change.agent.to_string()),
            agent_name: agent.map(|agent| agent.name.clone()).unwrap_or_default(),
            scope: change.scope.clone(),
            tool: change.tool.clone(),
            current,
            proposed,
            requests: group.requests,
            uncertain: group.uncertain,
            examples: group.examples.iter().map(example).collect(),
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
    /// Returns the first skipped rules from both policy sets, deduplicated, and the number omitted.
    fn all(replayed: &Replayed, tenant: Tenant) -> (Vec<Self>, u64) {
        let (mut listed, mut seen) = (Vec::new(), BTreeSet::new());
        for side in [1, 0] {
            let state = &replayed.views[side].state;
            for rule in throttles(state, tenant).collect::<BTreeSet<_>>() {
                if seen.insert(rule) && listed.len() < REPLAY_SKIPPED_MAX_RULES {
                    listed.push(Self {
                        policy_id: schema::PolicyId(rule.policy.to_string()),
                        policy_name: policy_name(state, rule),
                        rule: rule.rule,
                        reason: schema::SkipReason("throttle"),
                        is_proposed: side == 1,
                    });
                }
            }
        }
        let more = (seen.len() - listed.len()) as u64;
        (listed, more)
    }
}

/// Returns the throttles in the tenant's active policies.
fn throttles(state: &State, tenant: Tenant) -> impl Iterator<Item = RuleRef> {
    state.policies.list(&tenant).filter(|policy| policy.is_active).flat_map(|policy| {
        let rules = policy.rules.iter().zip(0..);
        let throttles = rules.filter(|(rule, _)| matches!(rule.effect, Effect::Throttle(_)));
        throttles.map(|(_, rule)| RuleRef { policy: policy.id, rule })
    })
}
