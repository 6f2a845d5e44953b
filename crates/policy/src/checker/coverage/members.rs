//! The objects that a rule can cover, and those that a write changes.

use std::{collections::BTreeSet, fmt};

use authrai_core::{
    State,
    agent::{Agent, AgentStatus},
    id::AgentId,
    policy::Rule,
    protected_resource::{ProtectedResource, Tool},
};

use crate::checker::{
    Subject,
    outlines::expressions,
    resource_changes::{ResourceChange, tools_of},
};

#[derive(Clone, Copy)]
pub enum Kind {
    Agent,
    Resource,
    Scope,
    Tool,
}

impl Kind {
    /// Whether an expression may read a member of this kind. Parsing is slow, so others are skipped.
    pub fn may_be_read_by(self, text: &str) -> bool {
        match self {
            Self::Agent => text.contains("agent"),
            Self::Resource => text.contains("target_service"),
            Self::Scope => text.contains("scope"),
            Self::Tool => {
                ["call", "scope", "target_service"].iter().any(|word| text.contains(word))
            }
        }
    }

    pub fn expressions(self, rule: &Rule) -> impl Iterator<Item = &str> {
        expressions(rule).map(|(_, text)| text).filter(move |text| self.may_be_read_by(text))
    }
}

#[derive(Clone, Copy)]
pub enum Member<'a> {
    /// An agent that is not revoked.
    Agent(&'a Agent),
    /// The target of a token, which a rule can cover even if it lists no tools.
    Resource(&'a ProtectedResource),
    /// A scope of a resource that has no tool list.
    Scope(&'a ProtectedResource, &'a str),
    /// A tool that is not hidden.
    Tool(&'a ProtectedResource, &'a Tool),
}

impl<'a> Member<'a> {
    pub fn agent(state: &'a State, id: AgentId) -> Option<Self> {
        let agent = state.agents.get(&id)?;
        (agent.status != AgentStatus::Revoked).then_some(Self::Agent(agent))
    }

    pub const fn subject(self) -> Subject {
        match self {
            Self::Agent(agent) => Subject::Agent(agent.id),
            Self::Resource(resource) | Self::Scope(resource, _) | Self::Tool(resource, _) => {
                Subject::Resource(resource.id)
            }
        }
    }

    pub fn is_same_object(self, other: Self) -> bool {
        let name = if matches!(self, Self::Scope(..)) { "request.scope" } else { "call.tool" };
        self.subject() == other.subject() && self.value(name) == other.value(name)
    }

    /// Returns the value of a condition's string variable, if this member determines it.
    pub fn value(self, variable: &str) -> Option<String> {
        match (self, variable) {
            (Self::Agent(agent), "agent.id") => Some(agent.id.to_string()),
            (Self::Agent(agent), _) => {
                let name = variable.strip_prefix("agent.")?;
                let (_, value) = attributes(agent).find(|(field, _)| *field == name)?;
                Some(value.unwrap_or_default().to_owned())
            }
            (
                Self::Resource(resource) | Self::Scope(resource, _) | Self::Tool(resource, _),
                "request.target_service",
            ) => Some(resource.key.to_string()),
            (Self::Tool(_, tool), "call.tool") => Some(tool.name.clone()),
            (Self::Tool(resource, tool), "request.scope") if resource.tools.is_some() => {
                Some(tool.scope.clone())
            }
            (Self::Scope(_, scope), "request.scope") => Some(scope.to_owned()),
            (Self::Resource(_) | Self::Scope(..) | Self::Tool(..), _) => None,
        }
    }

    /// Returns the path within the subject at which to report a difference from `old`.
    pub fn field(self, old: Self) -> String {
        match (self, old) {
            (Self::Agent(new), Self::Agent(old)) => {
                changed_fields(old, new).next().unwrap_or("name").to_owned()
            }
            (Self::Tool(resource, tool), _) => tools_of(Some(resource))
                .position(|listed| listed.name == tool.name)
                .map_or_else(|| "tools".to_owned(), |index| format!("tools[{index}]")),
            (Self::Scope(..), _) => "scopes".to_owned(),
            _ => "identifier".to_owned(),
        }
    }
}

impl fmt::Display for Member<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agent(agent) => write!(f, "the agent {:?}", agent.name),
            Self::Resource(resource) => write!(f, "the resource {:?}", resource.name),
            Self::Scope(resource, scope) => write!(f, "the scope {scope:?} of {:?}", resource.name),
            Self::Tool(resource, tool) => {
                write!(f, "the tool {:?} of {:?}", tool.name, resource.name)
            }
        }
    }
}

/// An object before and after a write. A side is `None` if the object is absent, hidden or revoked.
pub struct MemberChange<'a> {
    pub old: Option<Member<'a>>,
    pub new: Option<Member<'a>>,
}

impl MemberChange<'_> {
    /// Whether the object is new, or changes in more than an agent's description.
    pub fn is_substantial(&self) -> bool {
        match (self.old, self.new) {
            (Some(Member::Agent(old)), Some(Member::Agent(new))) => {
                changed_fields(old, new).any(|field| field != "description")
            }
            _ => true,
        }
    }
}

/// Returns those of `ids` that are created, revoked, or changed in a way that rules can see.
pub fn changed_agents<'a>(
    before: &'a State,
    after: &'a State,
    ids: &[AgentId],
) -> Vec<MemberChange<'a>> {
    ids.iter()
        .map(|id| MemberChange { old: Member::agent(before, *id), new: Member::agent(after, *id) })
        .filter(|change| match (change.old, change.new) {
            (Some(Member::Agent(old)), Some(Member::Agent(new))) => {
                changed_fields(old, new).next().is_some()
            }
            _ => true,
        })
        .collect()
}

/// Returns the fields that `changes` edit, if those are the only way for a rule to lose an agent.
/// Returns `None` if an agent is revoked, or the members are of another kind.
pub fn edited_fields(changes: &[MemberChange<'_>]) -> Option<BTreeSet<&'static str>> {
    let mut fields = BTreeSet::new();
    for change in changes {
        match (change.old, change.new) {
            (Some(Member::Agent(old)), Some(Member::Agent(new))) => {
                fields.extend(changed_fields(old, new));
            }
            (None, Some(Member::Agent(_))) => {}
            _ => return None,
        }
    }
    Some(fields)
}

/// Returns the resources that are created, deleted, or moved to another identifier.
pub fn changed_resources<'a>(resources: &[ResourceChange<'a>]) -> Vec<MemberChange<'a>> {
    resources
        .iter()
        .filter(|change| change.old.map(|old| &old.key) != change.new.map(|new| &new.key))
        .map(|change| MemberChange {
            old: change.old.map(Member::Resource),
            new: change.new.map(Member::Resource),
        })
        .collect()
}

/// Returns the scopes that are added to or removed from existing resources without a tool list.
pub fn changed_scopes<'a>(resources: &[ResourceChange<'a>]) -> Vec<MemberChange<'a>> {
    let mut changes = Vec::new();
    for (old, new) in resources.iter().filter_map(|change| change.old.zip(change.new)) {
        if old.tools.is_none() {
            changes.extend(
                scopes_only_in(old, new).map(|old| MemberChange { old: Some(old), new: None }),
            );
            changes.extend(
                scopes_only_in(new, old).map(|new| MemberChange { old: None, new: Some(new) }),
            );
        }
    }
    changes
}

fn scopes_only_in<'a>(
    resource: &'a ProtectedResource,
    other: &'a ProtectedResource,
) -> impl Iterator<Item = Member<'a>> {
    let shared: BTreeSet<_> = other.scopes.iter().map(|scope| &scope.name).collect();
    let own = resource.scopes.iter().filter(move |scope| !shared.contains(&scope.name));
    own.map(move |scope| Member::Scope(resource, &scope.name))
}

pub fn changed_tools<'a>(resources: &[ResourceChange<'a>]) -> Vec<MemberChange<'a>> {
    let mut changes = Vec::new();
    for resource in resources {
        // A resource without a tool list accepts any call, so dropping the list removes no tool.
        let is_unlisted = resource.new.is_some_and(|new| new.tools.is_none());
        changes.extend(resource.tools.iter().map(|tool| MemberChange {
            old: callable(resource.old, tool.old),
            new: callable(resource.new, if is_unlisted { tool.old } else { tool.new }),
        }));
    }
    changes
}

pub fn callable<'a>(
    resource: Option<&'a ProtectedResource>,
    tool: Option<&'a Tool>,
) -> Option<Member<'a>> {
    Some(Member::Tool(resource?, tool.filter(|tool| !tool.hidden)?))
}

/// Returns an agent's editable strings, by the names that conditions use.
fn attributes(agent: &Agent) -> impl Iterator<Item = (&'static str, Option<&str>)> {
    let attributes = [
        ("name", Some(agent.name.as_str())),
        ("owner", Some(agent.owner.as_str())),
        ("model_provider", agent.model_provider.as_deref()),
        ("model_name", agent.model_name.as_deref()),
        ("framework", agent.framework.as_deref()),
        ("description", agent.description.as_deref()),
    ];
    attributes.into_iter()
}

fn changed_fields(old: &Agent, new: &Agent) -> impl Iterator<Item = &'static str> {
    attributes(old)
        .zip(attributes(new))
        .filter_map(|((field, old), (_, new))| (old != new).then_some(field))
        .chain((old.metadata != new.metadata).then_some("metadata"))
}
