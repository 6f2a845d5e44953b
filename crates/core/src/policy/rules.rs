//! Rules, and their stored form.

use std::{collections::BTreeSet, ops::Deref, sync::Arc};

use serde::{Deserialize, Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::{
    Hash, Seconds,
    codec::{self, stored_enum, stored_tags},
    id::PolicyId,
    limits,
};

stored_tags! {
    /// The requests that a throttle counts together.
    pub enum Per {
        /// The requests of one agent.
        1 => Agent = "agent",
        /// The requests of all agents with the same owner.
        2 => Owner = "owner",
        /// All requests.
        3 => Organization = "organization",
        /// Requests on behalf of one person, through any agent. Requests without a person count per agent.
        4 => Person = "person",
    }
}

/// Parameters of [`Effect::Allow`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Allow {
    /// The longest lifetime that the rule grants.
    pub max_ttl_s: Option<Seconds>,
}

/// Parameters of [`Effect::Throttle`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Throttle {
    /// The number of tokens in a window.
    pub limit: u64,
    /// The length of a window, which starts with its first counted request.
    pub window_s: Seconds,
    /// The requests that are counted together.
    pub per: Per,
}

/// Parameters of [`Effect::RequireApproval`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequireApproval {
    /// The lifetime of an approval, in which it is answered and the token is collected.
    pub approval_ttl_s: Seconds,
    /// Whether the token works once, whatever its request says.
    pub single_use: bool,
    pub approvers: Approvers,
}

stored_enum! {
    /// Those who have to approve a request.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Approvers {
        1 => Reviewers(Reviewers),
        /// The person on whose behalf the agent acts. Without one, the rule denies.
        2 => Subject(()),
    }
}

/// Callers with the permission to answer approvals, independent of the request and of each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reviewers {
    /// The groups of which each must be in one; `None` for any person or key.
    pub groups: Option<BTreeSet<String>>,
    /// 1 to [`limits::REVIEWERS_MAX`].
    pub count: u8,
    /// Whether a local person is independent of the issuer of their sign-in link.
    pub allow_local: bool,
}

impl RequireApproval {
    /// Returns whether every approval on these terms also meets those of `other`.
    pub fn satisfies(&self, other: &Self) -> bool {
        let has_approvers = match (&self.approvers, &other.approvers) {
            (Approvers::Reviewers(own), Approvers::Reviewers(other)) => {
                let is_within = |wanted| own.groups.as_ref().is_some_and(|it| it.is_subset(wanted));
                own.count >= other.count
                    && own.allow_local <= other.allow_local
                    && other.groups.as_ref().is_none_or(is_within)
            }
            (own, other) => own == other,
        };
        has_approvers && self.single_use >= other.single_use
    }
}

impl Default for Approvers {
    fn default() -> Self {
        Self::Reviewers(Reviewers { groups: None, count: 1, allow_local: false })
    }
}

impl Approvers {
    /// Returns the number of those who have to approve.
    pub fn count(&self) -> usize {
        match self {
            Self::Reviewers(reviewers) => reviewers.count.into(),
            Self::Subject(()) => 1,
        }
    }

    /// Returns the form in requests, responses and events.
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            Self::Subject(()) => serde_json::json!({ "subject": true }),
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
    /// The effect of a rule on a request that it matches.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Effect {
        /// Grants the token.
        1 => Allow(Allow),
        /// Denies the token.
        2 => Deny(()),
        /// Denies the token if too many were issued in the window; otherwise the next rules decide.
        3 => Throttle(Throttle),
        /// Grants the token once it is approved.
        4 => RequireApproval(RequireApproval),
    }
}

impl Effect {
    /// The names in the API.
    pub const NAMES: [&'static str; 4] = ["allow", "deny", "throttle", "require_approval"];

    /// Returns the name in the API.
    pub const fn as_str(&self) -> &'static str {
        let [allow, deny, throttle, require_approval] = Self::NAMES;
        match self {
            Self::Allow(_) => allow,
            Self::Deny(()) => deny,
            Self::Throttle(_) => throttle,
            Self::RequireApproval(_) => require_approval,
        }
    }

    /// Returns the rank. Of two matching rules with the same priority, the one with the smaller
    /// rank decides.
    pub const fn rank(&self) -> u8 {
        match self {
            Self::Deny(()) => 0,
            Self::RequireApproval(_) => 1,
            Self::Throttle(_) => 2,
            Self::Allow(_) => 3,
        }
    }
}

/// A rule. A missing list or condition matches everything. A list contains patterns, in which `*`
/// matches any characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub effect: Effect,
    /// Requested scopes.
    pub scopes: Option<Vec<String>>,
    /// Agents, by id or by name.
    pub agents: Option<Vec<String>>,
    /// Owners of agents.
    pub owners: Option<Vec<String>>,
    /// Requested targets.
    pub target_services: Option<Vec<String>>,
    /// Model providers of agents.
    pub model_providers: Option<Vec<String>>,
    /// Model names of agents.
    pub model_names: Option<Vec<String>>,
    /// Frameworks of agents.
    pub frameworks: Option<Vec<String>>,
    /// Groups of the person on whose behalf the agent acts.
    pub groups: Option<Vec<String>>,
    /// Whether the agent must have signed the request, or must not.
    pub signed: Option<bool>,
    /// A CEL expression.
    pub condition: Option<String>,
}

/// The rules of a policy, stored as a list. Clones share them, so a change of another field neither
/// copies nor compares rules.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Rule>")]
pub struct Rules(Arc<Counted>);

/// [`Arc`] compares addresses first, which needs `Eq`.
#[derive(Debug, PartialEq, Eq)]
struct Counted {
    rules: Vec<Rule>,
    /// The length of the stored form.
    bytes: usize,
}

impl Rules {
    /// Returns the length of the stored form.
    pub(super) fn stored_bytes(&self) -> usize {
        self.0.bytes
    }
}

impl From<Vec<Rule>> for Rules {
    fn from(rules: Vec<Rule>) -> Self {
        // The version byte precedes the whole policy, not each part.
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

/// Rules that the `policy` module has checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedRules {
    pub rules: Rules,
    /// The highest cost of an evaluation, in steps.
    pub steps: u64,
}

impl CheckedRules {
    /// Returns the length of the stored form.
    pub fn stored_bytes(&self) -> usize {
        codec::encoded_len(self)
    }

    /// Returns whether all rules deny, and are short enough for an urgent request.
    pub(crate) fn is_short_denial(&self) -> bool {
        self.rules.0.bytes <= limits::URGENT_BODY_MAX_BYTES
            && self.rules.iter().all(|rule| rule.effect == Effect::Deny(()))
    }
}

impl Rule {
    /// Returns whether the rule can depend on a person's groups.
    pub fn reads_groups(&self) -> bool {
        self.groups.is_some() || self.condition.as_ref().is_some_and(|it| it.contains("groups"))
    }

    /// Returns a digest of the rule. The windows of a throttle and the approvals of a rule stay
    /// valid while the digest stays the same, wherever the rule moves.
    pub fn digest(&self) -> Hash {
        Sha256::digest(codec::encode(self)).into()
    }
}

/// The place of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleRef {
    pub policy: PolicyId,
    /// The index in the policy, from 0.
    pub rule: u16,
}
