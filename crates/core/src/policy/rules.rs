//! Policy rules and their encoding.

use std::{collections::BTreeSet, ops::Deref, sync::Arc};

use authrai_codec::Sha256;
use serde::{Deserialize, Serialize, Serializer};

use super::Schedule;
use crate::{
    Hash, Seconds, Version, characters,
    codec::{self, stored_enum, stored_tags},
    id::{PolicyId, ResourceId},
    limits,
};

stored_tags! {
    /// How a throttle groups requests.
    pub enum Per {
        /// The requests of one agent.
        1 => Agent = "agent",
        /// The requests of all agents with the same owner.
        2 => Owner = "owner",
        /// All requests.
        3 => Organization = "organization",
        /// Requests on behalf of one person, through any agent. Requests without a person count per
        /// agent.
        4 => Person = "person",
    }
}

/// Parameters of [`Effect::Allow`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Allow {
    /// The maximum token lifetime the rule allows.
    pub max_ttl_s: Option<Seconds>,
}

/// Parameters of [`Effect::Throttle`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Throttle {
    /// Identifies the throttle within its policy, so that its counters survive edits.
    pub name: Option<String>,
    /// For a call rule: a CEL expression for what a call costs. `None` means 1.
    pub cost: Option<String>,
    /// The number of tokens, or the total cost of calls, allowed per window.
    pub limit: u64,
    /// When a window starts and ends.
    pub schedule: Schedule,
    /// How requests are grouped.
    pub per: Per,
}

/// Parameters of [`Effect::RequireApproval`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequireApproval {
    /// The time allowed for deciding the approval and using it.
    pub approval_ttl_s: Seconds,
    pub approvers: Approvers,
}

stored_enum! {
    /// Who must approve a request.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Approvers {
        1 => Reviewers(Reviewers),
        /// The person the agent acts for. If there is none, the rule denies.
        2 => Subject,
    }
}

/// Reviewers, who must be independent of the requester and each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reviewers {
    /// The groups that may review. Each reviewer must be in one of them, and must also have
    /// `approvals:write` unless their provider sets `groups_can_approve`. If `None`, any person or
    /// API key with `approvals:write` may review.
    pub groups: Option<BTreeSet<String>>,
    /// 1 to [`limits::REVIEWERS_MAX`].
    pub count: u8,
    /// Whether a local person counts as independent of whoever issued their sign-in link.
    pub allow_local: bool,
}

impl Reviewers {
    /// Names the groups, as in "dba or sre". Returns `None` if any reviewer will do.
    pub fn group_names(&self) -> Option<String> {
        let names: Vec<_> = self.groups.as_ref()?.iter().map(String::as_str).collect();
        Some(names.join(" or "))
    }
}

impl Default for Approvers {
    fn default() -> Self {
        Self::Reviewers(Reviewers { groups: None, count: 1, allow_local: false })
    }
}

impl Approvers {
    /// Returns the number of approvals required.
    pub fn count(&self) -> usize {
        match self {
            Self::Reviewers(reviewers) => reviewers.count.into(),
            Self::Subject => 1,
        }
    }

    /// Returns the representation used in requests, responses and events.
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            Self::Subject => serde_json::json!({ "subject": true }),
            Self::Reviewers(Reviewers { groups, count, allow_local }) => {
                let mut members = serde_json::json!({ "count": count, "allow_local": allow_local });
                if let Some(groups) = groups {
                    members["groups"] = serde_json::json!(groups);
                }
                members
            }
        }
    }
}

stored_enum! {
    /// What a rule does to a matching request.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Effect {
        /// Grants the token.
        1 => Allow(Allow),
        /// Denies the request.
        2 => Deny,
        /// Denies the request if it would exceed the window's limit. Otherwise evaluation
        /// continues.
        3 => Throttle(Throttle),
        /// Grants the request once it is approved.
        4 => RequireApproval(RequireApproval),
    }
}

impl Effect {
    /// The names in the API.
    pub const NAMES: [&'static str; 4] = ["allow", "deny", "throttle", "require_approval"];

    /// Returns the API name.
    pub const fn as_str(&self) -> &'static str {
        let [allow, deny, throttle, require_approval] = Self::NAMES;
        match self {
            Self::Allow(_) => allow,
            Self::Deny => deny,
            Self::Throttle(_) => throttle,
            Self::RequireApproval(_) => require_approval,
        }
    }

    /// Returns the tie-break rank. Among matching rules of equal priority, the lowest rank wins.
    pub const fn rank(&self) -> u8 {
        match self {
            Self::Deny => 0,
            Self::RequireApproval(_) => 1,
            Self::Throttle(_) => 2,
            Self::Allow(_) => 3,
        }
    }
}

/// A policy rule. An absent list or condition matches everything. Lists of strings contain glob
/// patterns, in which `*` matches any characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub effect: Effect,
    /// Tool names. A rule with this list applies only to calls. One without it applies to token
    /// requests, and to calls if it [denies them](Self::denies_calls).
    pub tools: Option<Vec<String>>,
    /// Tool names to which the rule does not apply.
    pub except_tools: Option<Vec<String>>,
    /// For a call rule: exempts the tools that require one of these scopes. A tool that the
    /// resource does not list has no scope, so it is not exempt.
    pub except_scopes: Option<Vec<String>>,
    /// The resources at which the token would be valid, or the call would run.
    pub resources: Option<Vec<ResourceId>>,
    /// The requested scopes, or those that a call needs.
    pub scopes: Option<Vec<String>>,
    /// Agents, by id or by name.
    pub agents: Option<Vec<String>>,
    /// Agent owners.
    pub owners: Option<Vec<String>>,
    /// For a token rule: requested targets, whether or not they are registered.
    pub target_services: Option<Vec<String>>,
    /// Groups of the person the agent acts for.
    pub groups: Option<Vec<String>>,
    /// Matches only signed requests, or only unsigned ones.
    pub signed: Option<bool>,
    /// A CEL expression.
    pub condition: Option<String>,
    /// Shown to a caller whom the rule denies or throttles.
    pub message: Option<String>,
}

/// A policy's rules, stored as a list. Clones share the list, so updating one of the policy's other
/// fields does not copy or compare the rules.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Rule>")]
pub struct Rules(Arc<Counted>);

/// Implements `Eq` so that [`Arc`] can short-circuit on pointer equality.
#[derive(Debug, PartialEq, Eq)]
struct Counted {
    rules: Vec<Rule>,
    /// The encoded length.
    bytes: usize,
}

impl Rules {
    /// Returns the encoded length.
    pub(super) fn stored_bytes(&self) -> usize {
        self.0.bytes
    }
}

impl From<Vec<Rule>> for Rules {
    fn from(rules: Vec<Rule>) -> Self {
        // Subtract the version byte, which is written only once for the whole policy.
        let bytes = codec::encoded_len(&rules) - 1;
        Self(Arc::new(Counted { rules, bytes }))
    }
}

impl FromIterator<Rule> for Rules {
    fn from_iter<I: IntoIterator<Item = Rule>>(rules: I) -> Self {
        rules.into_iter().collect::<Vec<_>>().into()
    }
}

impl Deref for Rules {
    type Target = [Rule];

    fn deref(&self) -> &[Rule] {
        &self.0.rules
    }
}

impl Serialize for Rules {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.rules.serialize(serializer)
    }
}

/// Rules validated by the policy crate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedRules {
    pub rules: Rules,
    /// The worst-case evaluation cost, in steps.
    pub steps: u64,
    /// The oldest version that can compile the conditions. It gates the enclosing command.
    pub version: Version,
}

impl CheckedRules {
    /// Returns the encoded length.
    pub fn stored_bytes(&self) -> usize {
        codec::encoded_len(self)
    }

    /// Returns whether the rules are a short deny list without conditions. Quotas reserve room for
    /// such policies, so they can be saved even at the limit.
    pub fn is_emergency_denial(&self) -> bool {
        self.is_short_denial() && self.rules.iter().all(|rule| rule.condition.is_none())
    }

    /// Returns whether all rules deny, and are short enough for an urgent request.
    pub(crate) fn is_short_denial(&self) -> bool {
        self.rules.stored_bytes() <= limits::URGENT_BODY_MAX_BYTES
            && self.rules.iter().all(|rule| rule.effect == Effect::Deny)
    }
}

impl Rule {
    /// Returns the lists of patterns that are matched against a single name.
    pub const fn plain_patterns(&self) -> [&Option<Vec<String>>; 6] {
        // List every field, so that a new one cannot escape `is_bounded` and `selector_steps`.
        let Self {
            tools,
            except_tools,
            except_scopes,
            agents,
            owners,
            target_services,
            scopes: _,
            groups: _,
            resources: _,
            condition: _,
            message: _,
            effect: _,
            signed: _,
        } = self;

        [tools, except_tools, except_scopes, agents, owners, target_services]
    }

    /// Returns whether the rule can depend on a person's groups.
    pub fn reads_groups(&self) -> bool {
        self.groups.is_some() || self.condition.as_ref().is_some_and(|text| text.contains("groups"))
    }

    /// Returns whether the rule's validity depends on the registered resources.
    pub fn depends_on_resources(&self) -> bool {
        self.tools.is_some()
            || self.resources.is_some()
            || self.target_services.is_some()
            || self.condition.as_ref().is_some_and(|text| text.contains("target_service"))
    }

    /// The variables that only a token request has.
    pub const TOKEN_REQUEST_VARIABLES: [&str; 6] = [
        "request.ttl",
        "request.intent",
        "request.signed",
        "request.client_auth",
        "request.grant_type",
        "request.trusted_issuer",
    ];

    /// Returns whether the rule reads a part of a token request that a call does not have. This
    /// goes by the condition's text, so that clients can tell in the same way.
    pub fn reads_token_request(&self) -> bool {
        let condition = self.condition.as_deref().unwrap_or_default();
        self.signed.is_some()
            || Self::TOKEN_REQUEST_VARIABLES.iter().any(|name| condition.contains(name))
    }

    /// Returns whether this token rule also denies calls, once version 2 is active.
    pub fn denies_calls(&self) -> bool {
        self.effect == Effect::Deny && self.tools.is_none() && !self.reads_token_request()
    }

    /// Returns the path of the argument that a budget charges. See [`charged_argument`].
    pub fn charged_argument(&self) -> Option<&str> {
        charged_argument(self.throttle()?.cost.as_deref()?)
    }

    /// Returns the rule's parameters if it is a throttle.
    pub const fn throttle(&self) -> Option<&Throttle> {
        if let Effect::Throttle(throttle) = &self.effect { Some(throttle) } else { None }
    }

    /// Hashes the rule. Throttle windows and approvals are keyed by this digest, so they stay valid
    /// when rules are reordered.
    ///
    /// For a named throttle, only `name` and `per` are hashed, so editing its other fields does not
    /// reset its windows. [`super::Policy::restarts`] has the exceptions.
    pub fn digest(&self) -> Hash {
        let encoded = match self.throttle() {
            Some(Throttle { name: Some(name), per, .. }) => codec::encode(&("throttle", name, per)),
            Some(_) | None => codec::encode(self),
        };
        Sha256::digest(encoded)
    }
}

/// Returns the path within `call.arguments` if `cost` is just one argument, such as
/// `call.arguments.body.amount`, or that in `double(…)`. The budget then counts in its unit.
pub fn charged_argument(cost: &str) -> Option<&str> {
    let cost = characters::trim(cost);
    let converted = cost.strip_prefix("double(").and_then(|rest| rest.strip_suffix(')'));
    let path = characters::trim(converted.unwrap_or(cost)).strip_prefix("call.arguments.")?;
    path.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '.').then_some(path)
}

/// Identifies a rule by policy and position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleRef {
    pub policy: PolicyId,
    /// The zero-based index within the policy.
    pub rule: u16,
}
