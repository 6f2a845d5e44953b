//! The values that exist in a tenant. Each kind is indexed on first use, and all work counts
//! against one budget.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use authrai_core::{
    Role, State,
    agent::{Agent, AgentStatus},
    glob::Glob,
    id::Tenant,
    limits,
    person::{Person, PersonStatus},
    token::{ANY_TARGET, ClientAuth, GrantType},
};
use authrai_token::{scope, target::normalized};

use super::{
    Level,
    budget::{Budget, OverBudget, VALUE_STEPS},
    issue::Issue,
    known::Known,
    selector::{Kind, Selector},
    wording::{Speller, is_part, letters},
};
use crate::{agents::AgentLists, target_pattern::TargetPattern};

type Values<'a> = BTreeSet<Cow<'a, str>>;

pub struct Catalog<'a> {
    pub state: &'a State,
    pub tenant: Tenant,
    pub known: Known,
    indexes: BTreeMap<Kind, Values<'a>>,
    pub budget: Budget,
    speller: Speller,
}

impl<'a> Catalog<'a> {
    pub const fn new(state: &'a State, tenant: Tenant) -> Self {
        Self {
            state,
            tenant,
            known: Known::ALL,
            indexes: BTreeMap::new(),
            budget: Budget::new(limits::CHECK_ADVICE_STEPS_MAX),
            speller: Speller::new(),
        }
    }

    /// Returns a warning if the selector matches nothing that exists.
    pub fn check(&mut self, selector: &Selector) -> Result<Option<Issue<'static>>, OverBudget> {
        if selector.position.is_none() && selector.value.starts_with('!') {
            let message = "! does not negate an entry of a list. Use a condition, such as \
                           !('admins' in person.groups) or agent.owner != 'ops'.";
            return Ok(Some(Issue::warning(&selector.field, message)));
        }
        if !self.known.has_all(selector.kind) || self.knows(selector)? {
            return Ok(None);
        }

        let Selector { field, kind, value, is_pattern, position } = selector;
        let known = self.indexes.get(kind).into_iter().flatten().map(AsRef::as_ref);
        let mut advice = self.speller.hint(value, known);
        // A rule may rightly wait for a flag that no agent has today.
        if *kind == Kind::MetadataKey && advice.is_empty() {
            return Ok(None);
        }

        if !is_pattern && value.contains('*') {
            advice += " Here, * is not a wildcard.";
        } else if *kind == Kind::Scope && self.has_tool(value)? {
            advice += " To select the tool with that name, use tools.";
        } else if advice.is_empty() {
            advice += " Correct it, unless that is yet to be added.";
        }
        let message = format!("{value:?} matches no {}.{advice}", kind.noun());
        let is_deliberate = *kind == Kind::Target && !self.resembles_resource(value)?;
        let level = if is_deliberate { Level::Note } else { Level::Warning };
        Ok(Some(Issue::new(level, field, message).at(*position)))
    }

    fn has_tool(&mut self, name: &str) -> Result<bool, OverBudget> {
        let resources = self.state.resources.list(&self.tenant);
        let tools = resources.flat_map(|resource| resource.tools.iter().flatten());
        self.budget.any(1, tools.map(|tool| tool.name == name))
    }

    /// Whether an unregistered target, which tokens may well have, seems meant for a resource.
    fn resembles_resource(&mut self, target: &str) -> Result<bool, OverBudget> {
        let host = letters(host_of(target));
        for resource in self.state.resources.list(&self.tenant) {
            self.budget.spend(8 * VALUE_STEPS)?;
            let names = [host_of(&resource.key), resource.name.as_str()];
            if is_part(&host, &letters(names[0])) || self.speller.mistyped(&host, names).is_some() {
                return Ok(true);
            }
        }

        let was_registered = self.state.revoked_targets.revokes(self.tenant, target, 0);
        Ok(was_registered || target.contains('*'))
    }

    fn knows(&mut self, selector: &Selector) -> Result<bool, OverBudget> {
        let &Selector { kind, ref value, is_pattern, .. } = selector;
        let glob = Glob::new(value);
        if is_pattern && glob.matches_all() || kind == Kind::Target && self.is_builtin_target(value)
        {
            return Ok(true);
        }
        if !self.indexes.contains_key(&kind) {
            let index = self.index(kind)?;
            self.indexes.insert(kind, index);
        }

        let known = &self.indexes[&kind];
        let stars = if is_pattern { value.matches('*').count() } else { 0 };
        let steps = stars * VALUE_STEPS;
        let is_listed = match (kind, stars) {
            (Kind::Target, 0) => known.contains(&*normalized(value)),
            (_, 0) => known.contains(value.as_str()),
            (Kind::Target, _) => {
                let forms = TargetPattern::forms(value);
                let results = known.iter().map(|url| forms.iter().any(|form| form.overlaps(url)));
                self.budget.any(steps * forms.len(), results)?
            }
            (_, _) => self.budget.any(steps, known.iter().map(|name| glob.matches(name)))?,
        };
        Ok(is_listed || kind == Kind::Scope && self.is_under_wildcard(value)?)
    }

    /// Returns whether one agent matches all `lists`, at `steps` per agent.
    pub fn has_agent(&mut self, lists: &AgentLists, steps: usize) -> Result<bool, OverBudget> {
        let agents = self.agents();
        self.budget.any(steps, agents.map(|agent| lists.matches(agent)))
    }

    fn is_builtin_target(&self, target: &str) -> bool {
        target == ANY_TARGET
            || target.parse().is_ok_and(|id| self.state.agents.tenant_of(id) == Some(self.tenant))
    }

    /// Whether a known wildcard covers `name`. An `allowed_scope` of `db.*` makes `db.write` a
    /// known scope, unless other `db.` scopes are listed explicitly, in which case an unlisted one
    /// is probably a typo.
    fn is_under_wildcard(&mut self, name: &str) -> Result<bool, OverBudget> {
        let known = &self.indexes[&Kind::Scope];
        self.budget.spend(known.len() * VALUE_STEPS)?;
        let wildcard = known.iter().rfind(|it| it.ends_with(".*") && scope::covers(it, name));
        Ok(wildcard.is_some_and(|all| !known.iter().any(|it| it != all && scope::covers(all, it))))
    }

    fn agents(&self) -> impl Iterator<Item = &'a Agent> + use<'a> {
        let list = |status| self.state.agents.list(&(self.tenant, status));
        list(AgentStatus::Active).chain(list(AgentStatus::Paused)).map(AsRef::as_ref)
    }

    pub fn people(&self) -> impl Iterator<Item = &'a Person> + use<'a> {
        let list = |status| self.state.people.list(&(self.tenant.org, status));
        list(PersonStatus::Active).chain(list(PersonStatus::Suspended)).map(AsRef::as_ref)
    }

    fn index(&mut self, kind: Kind) -> Result<Values<'a>, OverBudget> {
        let (agents, people) = (self.agents(), self.people());
        let (resources, budget) = (self.state.resources.list(&self.tenant), &mut self.budget);
        let or_empty = |value: &'a Option<String>| value.as_deref().unwrap_or_default();
        match kind {
            Kind::Agent => collect(
                budget,
                agents.flat_map(|it| [Cow::from(&it.name), it.id.to_string().into()]),
            ),
            Kind::AgentName => collect(budget, agents.map(|it| &it.name)),
            Kind::AgentId => collect(budget, agents.map(|it| it.id.to_string())),
            Kind::Owner => collect(budget, agents.map(|it| &it.owner)),
            Kind::ModelProvider => collect(budget, agents.map(|it| or_empty(&it.model_provider))),
            Kind::ModelName => collect(budget, agents.map(|it| or_empty(&it.model_name))),
            Kind::Framework => collect(budget, agents.map(|it| or_empty(&it.framework))),
            Kind::MetadataKey => collect(budget, agents.flat_map(|agent| agent.metadata.keys())),
            Kind::Scope => {
                let allowed = agents.flat_map(|it| it.client.allowed_scope.iter().flatten());
                collect(
                    budget,
                    resources.flat_map(|it| &it.scopes).map(|it| &it.name).chain(allowed),
                )
            }
            Kind::Target => collect(budget, resources.map(|it| &*it.key)),
            Kind::Group => {
                let providers =
                    self.state.identity_providers.list(&self.tenant.org).map(|it| &it.settings);
                let declared =
                    providers.flat_map(|it| it.groups.iter().chain(it.role_mappings.keys()));
                collect(budget, declared.chain(people.flat_map(|it| &it.groups)))
            }
            Kind::Role => collect(budget, Role::ALL.into_iter().map(Role::as_str)),
            Kind::PersonId => collect(budget, people.map(|it| it.id.to_string())),
            Kind::GrantType => collect(budget, GrantType::ALL.into_iter().map(GrantType::as_str)),
            Kind::ClientAuth => {
                collect(budget, ClientAuth::ALL.into_iter().map(ClientAuth::as_str))
            }
        }
    }
}

/// Returns a URL's host, or the start of any other target.
fn host_of(target: &str) -> &str {
    let rest = target.split_once("://").map_or(target, |(_, rest)| rest);
    rest.split(['/', ':']).next().unwrap_or(rest)
}

fn collect<'a>(
    budget: &mut Budget,
    values: impl Iterator<Item = impl Into<Cow<'a, str>>>,
) -> Result<Values<'a>, OverBudget> {
    // `Iterator::collect` would buffer every duplicate.
    let mut index = Values::new();
    for value in values {
        budget.spend(VALUE_STEPS)?;
        index.insert(value.into());
    }
    Ok(index)
}
