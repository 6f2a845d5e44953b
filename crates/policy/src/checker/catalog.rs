//! The values that a tenant's rules can refer to, such as agent names, scopes and groups. Each kind
//! is indexed on first use, and all work counts against one budget.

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
    wording::{Speller, fold_name, is_part},
};
use crate::{
    agents::AgentLists,
    likeness::{fold, is_plain},
    target_pattern::TargetPattern,
};

/// Cost of folding one byte of a name.
const FOLD_STEPS: usize = 2;

type Values<'a> = BTreeSet<Cow<'a, str>>;

pub struct Catalog<'a> {
    pub state: &'a State,
    pub tenant: Tenant,
    pub known: Known,
    indexes: BTreeMap<Kind, Values<'a>>,
    /// The indexed values that are not plain, by their folded form.
    spellings: BTreeMap<(Kind, String), Vec<String>>,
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
            spellings: BTreeMap::new(),
            budget: Budget::new(limits::CHECK_ADVICE_STEPS_MAX),
            speller: Speller::new(),
        }
    }

    /// Returns a warning if the selector matches nothing that exists, or has a look-alike.
    pub fn check(&mut self, selector: &Selector) -> Result<Option<Issue<'static>>, OverBudget> {
        if selector.position.is_none() && selector.value.starts_with('!') {
            let message = "! does not negate an entry of a list. Use a condition, such as \
                           !('admins' in person.groups) or agent.owner != 'ops'.";
            return Ok(Some(Issue::warning(&selector.field, message)));
        }
        if !self.known.has_all(selector.kind) {
            return Ok(None);
        }

        let Selector { field, kind, value, is_pattern, position } = selector;
        let is_known = self.matches_known_value(selector)?;
        if let Some(other) = self.look_alike(*kind, value) {
            let message = format!(
                "\"{}\" looks like the existing \"{}\", but has other characters. Make them the same.",
                value.escape_default(),
                other.escape_default()
            );
            return Ok(Some(Issue::warning(field, message).at(*position)));
        }
        if is_known {
            return Ok(None);
        }

        let candidates = self.indexes.get(kind).into_iter().flatten().map(AsRef::as_ref);
        let mut advice = self.speller.hint(value, candidates);
        // A rule may intentionally test a flag that no agent has yet.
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

    /// Returns an indexed value that looks like `value`, but differs from it.
    fn look_alike(&self, kind: Kind, value: &str) -> Option<&str> {
        let folded = fold(value);
        let plain = self.indexes.get(&kind)?.get(folded.as_str()).map(AsRef::as_ref);
        let others = self.spellings.get(&(kind, folded)).into_iter().flatten().map(String::as_str);
        others.chain(plain).find(|other| *other != value)
    }

    fn has_tool(&mut self, name: &str) -> Result<bool, OverBudget> {
        let resources = self.state.resources.list(&self.tenant);
        let tools = resources.flat_map(|resource| resource.tools.iter().flatten());
        self.budget.any(1, tools.map(|tool| tool.name == name))
    }

    /// Whether an unregistered target looks like a mistaken reference to a resource. Tokens may
    /// legitimately have other targets.
    fn resembles_resource(&mut self, target: &str) -> Result<bool, OverBudget> {
        let host = fold_name(host_of(target));
        for resource in self.state.resources.list(&self.tenant) {
            self.budget.spend(8 * VALUE_STEPS)?;
            let resource_host = host_of(&resource.key);
            let names = [resource_host, resource.name.as_str()];
            if is_part(&host, &fold_name(resource_host))
                || self.speller.correct_typo(&host, names).is_some()
            {
                return Ok(true);
            }
        }

        let was_registered = self.state.revoked_targets.revokes(self.tenant, &target.into(), 0);
        Ok(was_registered || target.contains('*'))
    }

    fn matches_known_value(&mut self, selector: &Selector) -> Result<bool, OverBudget> {
        let &Selector { kind, ref value, is_pattern, .. } = selector;
        let glob = Glob::new(value);
        if is_pattern && glob.matches_all() {
            return Ok(true);
        }
        if kind == Kind::Target && self.is_builtin_target(value) {
            return Ok(true);
        }

        if !self.indexes.contains_key(&kind) {
            let index = self.build_index(kind)?;
            for name in index.iter().filter(|name| !is_plain(name)) {
                self.budget.spend(name.len() * FOLD_STEPS)?;
                self.spellings.entry((kind, fold(name))).or_default().push(name.to_string());
            }
            self.indexes.insert(kind, index);
        }

        let index = &self.indexes[&kind];
        let stars = if is_pattern { value.matches('*').count() } else { 0 };
        let steps = stars * VALUE_STEPS;
        let is_listed = match (kind, stars) {
            (Kind::Target, 0) => index.contains(&*normalized(value)),
            (_, 0) => index.contains(value.as_str()),
            (Kind::Target, _) => {
                let forms = TargetPattern::forms(value);
                let results = index.iter().map(|url| forms.iter().any(|form| form.overlaps(url)));
                self.budget.any(steps * forms.len(), results)?
            }
            (_, _) => self.budget.any(steps, index.iter().map(|name| glob.matches(name)))?,
        };

        Ok(is_listed || kind == Kind::Scope && self.is_under_wildcard(value)?)
    }

    /// Returns whether any single agent matches all `lists`. Charges `steps` per agent examined.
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
        let scopes = &self.indexes[&Kind::Scope];
        self.budget.spend(scopes.len() * VALUE_STEPS)?;

        let wildcard =
            scopes.iter().rfind(|pattern| pattern.ends_with(".*") && scope::covers(pattern, name));
        let Some(wildcard) = wildcard else { return Ok(false) };

        let has_explicit_scopes =
            scopes.iter().any(|other| other != wildcard && scope::covers(wildcard, other));
        Ok(!has_explicit_scopes)
    }

    fn agents(&self) -> impl Iterator<Item = &'a Agent> + use<'a> {
        let active = self.state.agents.list(&(self.tenant, AgentStatus::Active));
        let paused = self.state.agents.list(&(self.tenant, AgentStatus::Paused));
        active.chain(paused).map(AsRef::as_ref)
    }

    pub fn people(&self) -> impl Iterator<Item = &'a Person> + use<'a> {
        let active = self.state.people.list(&(self.tenant.org, PersonStatus::Active));
        let suspended = self.state.people.list(&(self.tenant.org, PersonStatus::Suspended));
        active.chain(suspended).map(AsRef::as_ref)
    }

    fn build_index(&mut self, kind: Kind) -> Result<Values<'a>, OverBudget> {
        let agents = self.agents();
        let people = self.people();
        let resources = self.state.resources.list(&self.tenant);
        let budget = &mut self.budget;

        match kind {
            Kind::Agent => collect(
                budget,
                agents.flat_map(|agent| [Cow::from(&agent.name), agent.id.to_string().into()]),
            ),
            Kind::AgentName => collect(budget, agents.map(|agent| &agent.name)),
            Kind::AgentId => collect(budget, agents.map(|agent| agent.id.to_string())),
            Kind::Owner => collect(budget, agents.map(|agent| &agent.owner)),
            Kind::ModelProvider => {
                collect(budget, agents.map(|agent| or_empty(&agent.model_provider)))
            }
            Kind::ModelName => collect(budget, agents.map(|agent| or_empty(&agent.model_name))),
            Kind::Framework => collect(budget, agents.map(|agent| or_empty(&agent.framework))),
            Kind::MetadataKey => collect(budget, agents.flat_map(|agent| agent.metadata.keys())),
            Kind::Scope => {
                let allowed = agents.flat_map(|agent| agent.client.allowed_scope.iter().flatten());
                let declared =
                    resources.flat_map(|resource| &resource.scopes).map(|scope| &scope.name);
                collect(budget, declared.chain(allowed))
            }
            Kind::Target => collect(budget, resources.map(|resource| &*resource.key)),
            Kind::Group => {
                let declared = self
                    .state
                    .identity_providers
                    .list(&self.tenant.org)
                    .map(|provider| &provider.settings)
                    .flat_map(|settings| {
                        settings.groups.iter().chain(settings.role_mappings.keys())
                    });
                collect(budget, declared.chain(people.flat_map(|person| &person.groups)))
            }
            Kind::Role => collect(budget, Role::ALL.into_iter().map(Role::as_str)),
            Kind::PersonId => collect(budget, people.map(|person| person.id.to_string())),
            Kind::GrantType => collect(budget, GrantType::ALL.into_iter().map(GrantType::as_str)),
            Kind::ClientAuth => {
                collect(budget, ClientAuth::ALL.into_iter().map(ClientAuth::as_str))
            }
        }
    }
}

fn or_empty(value: &Option<String>) -> &str {
    value.as_deref().unwrap_or_default()
}

/// Returns a URL's host. If `target` is not a URL, returns the text before its first `/` or `:`.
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
