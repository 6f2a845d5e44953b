//! The errors, warnings and notes that the checker reports.

use authrai_core::{
    id::{AgentId, PolicyId, ResourceId},
    policy::RuleRef,
};

/// How serious a finding is. The most serious level sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The configuration must not be stored.
    Error,
    /// A rule probably does not do what its author intended. Fails `--strict`.
    Warning,
    /// A consequence that the author should know about. Never fails `--strict`.
    Note,
}

impl Level {
    /// Returns the level's name as it appears in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Note => "note",
        }
    }
}

/// The object that a finding's `field` belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// The problem is in the policy itself. The message names neither the policy nor the field.
    Policy(PolicyId),
    /// A change to the resource affects a rule. The message names the policy and the rule.
    Resource(ResourceId),
    /// A change to the agent affects a rule. The message does not name the policy, because the
    /// caller may not be allowed to read policies.
    Agent(AgentId),
}

/// A problem with a rule, or with a change that affects one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub level: Level,
    pub subject: Subject,
    /// The affected rule. Its index refers to the policy as it is after the change.
    pub rule: Option<RuleRef>,
    /// The path within the subject, such as `rules[2].tools[0]` or `identifier`.
    pub field: String,
    /// The 1-based line and column within the rule's condition or cost, in characters.
    pub position: Option<(usize, usize)>,
    /// Complete sentences that give the cause and the fix.
    pub message: String,
}
