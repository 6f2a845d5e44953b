//! The values in a rule that refer to something: list entries, approver groups, and literals in the
//! condition.

use authrai_core::policy::{Approvers, Effect, Rule};

use crate::condition::compared_literals;

/// What a selector refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// An agent, by name or id.
    Agent,
    AgentName,
    AgentId,
    Owner,
    ModelProvider,
    ModelName,
    Framework,
    Scope,
    Target,
    Tool,
    Group,
    Role,
    PersonId,
    GrantType,
    ClientAuth,
}

impl Kind {
    /// Completes the sentence "X matches no".
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::AgentName => "agent's name",
            Self::AgentId => "agent's id",
            Self::Owner => "agent's owner",
            Self::ModelProvider => "agent's model provider",
            Self::ModelName => "agent's model",
            Self::Framework => "agent's framework",
            Self::Scope => "scope that a resource or an agent's allowed_scope lists",
            Self::Target => "registered resource",
            Self::Tool => "tool that the rule's resources list",
            Self::Group => "known group",
            Self::Role => "role",
            Self::PersonId => "person's id",
            Self::GrantType => "grant type",
            Self::ClientAuth => "client authentication method",
        }
    }
}

const VARIABLES: [(&str, Kind); 15] = [
    ("call.tool", Kind::Tool),
    ("agent.name", Kind::AgentName),
    ("agent.id", Kind::AgentId),
    ("request.delegation.parent_agent", Kind::AgentId),
    ("agent.owner", Kind::Owner),
    ("agent.model_provider", Kind::ModelProvider),
    ("agent.model_name", Kind::ModelName),
    ("agent.framework", Kind::Framework),
    ("request.scope", Kind::Scope),
    ("request.target_service", Kind::Target),
    ("person.groups", Kind::Group),
    ("person.roles", Kind::Role),
    ("person.id", Kind::PersonId),
    ("request.grant_type", Kind::GrantType),
    ("request.client_auth", Kind::ClientAuth),
];

/// One value in a rule.
pub struct Selector {
    /// Its path within the rule, such as `agents[0]`.
    pub field: String,
    pub kind: Kind,
    pub value: String,
    /// Whether `*` is a wildcard.
    pub is_pattern: bool,
}

/// Returns the entries in a rule's lists.
pub fn in_lists(rule: &Rule) -> Vec<Selector> {
    // No `..`, so that a new list cannot go unchecked.
    let Rule {
        effect,
        tools,
        except_tools,
        except_scopes,
        resources: _,
        scopes,
        agents,
        owners,
        target_services,
        model_providers,
        model_names,
        frameworks,
        groups,
        signed: _,
        condition: _,
        message: _,
    } = rule;
    let mut found = Vec::new();
    for (name, kind, list) in [
        ("tools", Kind::Tool, tools),
        ("except_tools", Kind::Tool, except_tools),
        ("except_scopes", Kind::Scope, except_scopes),
        ("scopes", Kind::Scope, scopes),
        ("agents", Kind::Agent, agents),
        ("owners", Kind::Owner, owners),
        ("target_services", Kind::Target, target_services),
        ("model_providers", Kind::ModelProvider, model_providers),
        ("model_names", Kind::ModelName, model_names),
        ("frameworks", Kind::Framework, frameworks),
        ("groups", Kind::Group, groups),
    ] {
        for (index, value) in list.iter().flatten().cloned().enumerate() {
            found.push(Selector {
                field: format!("{name}[{index}]"),
                kind,
                value,
                is_pattern: true,
            });
        }
    }
    if let Effect::RequireApproval(terms) = effect
        && let Approvers::Reviewers(reviewers) = &terms.approvers
    {
        let group = |value| Selector {
            field: "approvers.groups".into(),
            kind: Kind::Group,
            value,
            is_pattern: false,
        };
        found.extend(reviewers.groups.iter().flatten().cloned().map(group));
    }
    found
}

/// Returns the rule's condition if it can contain selectors. Parsing is slow, so other conditions
/// are skipped.
pub fn relevant_condition(rule: &Rule) -> Option<&str> {
    rule.condition.as_deref().filter(|text| VARIABLES.iter().any(|(name, _)| text.contains(name)))
}

/// Returns the literals that a condition compares with variables. Skips the empty string, since
/// comparing with it only tests whether a value is absent.
pub fn in_condition(condition: &str) -> Vec<Selector> {
    let selector = |(variable, value, is_pattern): (String, String, bool)| {
        let &(_, kind) =
            VARIABLES.iter().find(|(name, _)| *name == variable && !value.is_empty())?;
        Some(Selector { field: "condition".into(), kind, value, is_pattern })
    };
    compared_literals(condition).into_iter().filter_map(selector).collect()
}
