//! Extracts a rule's *selectors*: the values that refer to an agent, scope, group or other object.
//! They occur in the rule's lists, in its approver groups, and as literals in its condition.

use std::collections::BTreeSet;

use authrai_core::policy::{Approvers, Effect, Rule};

use crate::condition::{Form, Function, Matcher, Outline, Term};

/// The kind of object or attribute that a selector refers to.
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
    MetadataKey,
    Scope,
    Target,
    Group,
    Role,
    PersonId,
    GrantType,
    ClientAuth,
}

impl Kind {
    /// Returns the noun for this kind in a message such as "X matches no agent".
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::AgentName => "agent's name",
            Self::AgentId => "agent's ID",
            Self::Owner => "agent's owner",
            Self::ModelProvider => "agent's model provider",
            Self::ModelName => "agent's model",
            Self::Framework => "agent's framework",
            Self::MetadataKey => "key in an agent's metadata",
            Self::Scope => "scope that a resource or an agent's allowed_scope lists",
            Self::Target => "registered resource",
            Self::Group => "known group",
            Self::Role => "role",
            Self::PersonId => "person's ID",
            Self::GrantType => "grant type",
            Self::ClientAuth => "client authentication method",
        }
    }
}

const METADATA: &str = "agent.metadata";

const VARIABLES: [(&str, Kind); 14] = [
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
    pub position: Option<(usize, usize)>,
}

/// Returns the entries in a rule's lists.
pub fn in_lists(rule: &Rule) -> Vec<Selector> {
    // Destructure without `..`, so that adding a list to `Rule` forces an update here.
    let Rule {
        effect,
        // These four refer to resources, and `references` checks them.
        tools: _,
        except_tools: _,
        except_scopes: _,
        resources: _,
        scopes,
        agents,
        owners,
        target_services,
        groups,
        signed: _,
        condition: _,
        message: _,
    } = rule;

    let mut selectors = Vec::new();
    for (name, kind, list) in [
        ("scopes", Kind::Scope, scopes),
        ("agents", Kind::Agent, agents),
        ("owners", Kind::Owner, owners),
        ("target_services", Kind::Target, target_services),
        ("groups", Kind::Group, groups),
    ] {
        for (index, value) in list.iter().flatten().cloned().enumerate() {
            selectors.push(Selector {
                field: format!("{name}[{index}]"),
                kind,
                value,
                is_pattern: true,
                position: None,
            });
        }
    }

    if let Effect::RequireApproval(terms) = effect
        && let Approvers::Reviewers(reviewers) = &terms.approvers
    {
        for group in reviewers.groups.iter().flatten() {
            selectors.push(Selector {
                field: "approvers.groups".into(),
                kind: Kind::Group,
                value: group.clone(),
                is_pattern: false,
                position: None,
            });
        }
    }

    selectors
}

/// Whether an expression with this text can contain selectors.
pub fn is_relevant(text: &str) -> bool {
    text.contains(METADATA) || VARIABLES.iter().any(|(name, _)| text.contains(name))
}

/// Returns the key of `agent.metadata` that `term` reads or tests.
fn metadata_key(term: &Term) -> Option<&str> {
    let (object, key) = term.member().or_else(|| term.tested_member())?;
    object.is_variable(METADATA).then_some(key)
}

/// Returns the literals that an expression compares with variables.
pub fn in_expression(field: &str, outline: &Outline) -> Vec<Selector> {
    let mut selectors = Vec::new();
    let mut keys = BTreeSet::new();
    for term in outline.terms() {
        if let Some(key) = metadata_key(term)
            && keys.insert(key)
        {
            selectors.push(Selector {
                field: field.to_owned(),
                kind: Kind::MetadataKey,
                value: key.to_owned(),
                is_pattern: false,
                position: Some(term.position()),
            });
        }
    }

    for test in outline.tests() {
        let Some(&(_, kind)) = VARIABLES.iter().find(|(name, _)| *name == test.variable) else {
            continue;
        };
        for matcher @ Matcher { text, comparison, position } in test.matchers() {
            let value = match comparison {
                // Comparing with the empty string only tests whether a value is absent.
                _ if text.is_empty() => continue,
                _ if matcher.is_equality() => text.to_owned(),
                Form::Apply(Function::StartsWith | Function::HasOrigin) => format!("{text}*"),
                Form::Apply(Function::EndsWith) => format!("*{text}"),
                Form::Apply(Function::Contains) => format!("*{text}*"),
                _ => continue,
            };
            let is_pattern = !matcher.is_equality();
            selectors.push(Selector { field: field.to_owned(), kind, value, is_pattern, position });
        }
    }

    selectors
}
