//! Tries changes on a private copy of the state, and records what they do.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use authrai_api_base::{
    app::App,
    auth::Caller,
    freshness::serving::now_ms,
    problem::{ApiResult, FieldError, Problem},
    schema,
};
use authrai_api_types::configuration::plan::{
    ConfigurationPlan, ConfiguredKind, FieldChange, PlanWarning, PlanWarningLevel, PlannedAction,
    PlannedChange,
};
use authrai_core::{
    Gate, Millis, Permission, Permissions, State,
    agent::{CreateAgent, UpdateAgent},
    change_set::{ApplyChanges, Change, Draft},
    codec,
    id::{AgentId, Tenant},
    limits,
    mark::{ConfigObject, Conflict, Mark},
    organization::{Settings, UpdateSettings},
};
use authrai_text::{units::number, untrusted::quoted};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{
    conflicts::Conflicts,
    entries::{self, Phase, Step},
    export::{self, Entry},
    matching::{Index, Match},
    revocations,
};
use crate::limits::{PLAN_MAX_BYTES, PLAN_WARNINGS_MAX};

/// A plan in progress.
pub(super) struct Planner {
    /// The node, or `None` for [`Planner::offline`].
    pub(super) app: Option<App>,
    pub(super) tenant: Tenant,
    /// The tenant's own issuer.
    pub(super) issuer: String,
    /// The state before any change.
    pub(super) before: State,
    draft: Draft,
    at: Millis,
    prune: bool,
    /// Whether the apply comes from the dashboard. It then sets marks, and clears none.
    is_by_hand: bool,
    /// The names and IDs of the objects to change even if they were last changed by hand.
    pub(super) overwrite: BTreeSet<String>,
    /// The marks of the objects that entries describe in full, by the entry's path.
    adopted: BTreeMap<String, Vec<Mark>>,
    /// The caller's permissions, plus those in `missing`.
    permissions: Permissions,
    missing: Vec<Permission>,
    steps: Vec<Step>,
    /// The size of all steps' audit data.
    bytes: usize,
    pub(super) changes: Vec<PlannedChange>,
    pub(super) policy_changes: Vec<Value>,
    /// The path of each entry for an agent, a resource or a policy, by the object's ID.
    paths: BTreeMap<String, String>,
    pub(super) coverage: Vec<String>,
    warnings: Vec<PlanWarning>,
    errors: Vec<FieldError>,
    unlisted: usize,
    uncompared: usize,
}

/// A valid plan, and the log entries that carry it out.
pub(super) struct Planned {
    pub(super) plan: ConfigurationPlan,
    pub(super) entries: Vec<ApplyChanges>,
    /// The permissions that the plan requires but the caller lacks.
    pub(super) missing: Vec<Permission>,
}

/// The object that a change is about.
pub(super) struct Subject<'a> {
    pub(super) kind: ConfiguredKind,
    pub(super) name: String,
    pub(super) id: Option<String>,
    /// The path of the object's entry. For a deletion, this is the path of its section.
    pub(super) path: &'a str,
}

impl<'a> Subject<'a> {
    pub(super) fn new(
        kind: ConfiguredKind,
        name: &str,
        id: impl ToString + Copy,
        path: &'a str,
    ) -> Self {
        Self { kind, name: name.to_owned(), id: Some(id.to_string()), path }
    }
}

impl Planner {
    pub(super) fn new<P>(
        caller: &Caller<P>,
        state: &State,
        prune: bool,
        overwrite: BTreeSet<String>,
    ) -> Self {
        let at = now_ms(&caller.app, state).max(state.clock);
        Self {
            app: Some(caller.app.clone()),
            draft: Draft::for_apply(state, at),
            at,
            prune,
            is_by_hand: caller.is_in_session() && Gate::ApplyByHand.is_open(state.version),
            overwrite,
            permissions: caller.permissions(),
            ..Self::offline(state, caller.tenant(), caller.issuer())
        }
    }

    /// Creates a planner that only builds the resulting state. `state` must not contain the
    /// configured objects yet. The planner keeps the entries' IDs, and ignores the size limits of
    /// an apply.
    pub(super) fn offline(state: &State, tenant: Tenant, issuer: String) -> Self {
        Self {
            app: None,
            tenant,
            issuer,
            before: state.clone(),
            draft: Draft::new(state, state.clock),
            at: state.clock,
            prune: false,
            is_by_hand: false,
            overwrite: BTreeSet::new(),
            adopted: BTreeMap::new(),
            permissions: Permissions::all(),
            missing: Vec::new(),
            steps: Vec::new(),
            bytes: 0,
            changes: Vec::new(),
            policy_changes: Vec::new(),
            paths: BTreeMap::new(),
            coverage: Vec::new(),
            warnings: Vec::new(),
            errors: Vec::new(),
            unlisted: 0,
            uncompared: 0,
        }
    }

    /// Returns the state with the changes so far.
    pub(super) const fn state(&self) -> &State {
        &self.draft.state
    }

    pub(super) const fn is_offline(&self) -> bool {
        self.app.is_none()
    }

    /// Matches a section's entries with the `existing` objects. See [`Index::assign`].
    pub(super) fn assign<Id: Copy + Ord + Display>(
        &self,
        existing: &Index<Id>,
        entries: &[(Option<Id>, Option<&str>)],
    ) -> (Vec<Match<Id>>, Vec<Id>) {
        let (mut matches, unlisted) = existing.assign(entries);
        if self.is_offline() {
            // An entry's ID refers to the real environment, so an offline plan treats the object as
            // new.
            let mut seen = BTreeSet::new();
            for (matched, (id, _)) in matches.iter_mut().zip(entries) {
                if let Some(id) = id {
                    let listed_twice = ("id", "is listed twice".to_owned());
                    *matched = if seen.insert(id) { Ok(None) } else { Err(listed_twice) };
                }
            }
        }
        (matches, unlisted)
    }

    pub(super) fn can_read_policies(&self) -> bool {
        self.permissions.contains(Permission::PoliciesRead)
    }

    /// Returns the agents that references can name.
    pub(super) fn agents(&self) -> Index<AgentId> {
        Index::of_agents(self.state(), self.tenant)
    }

    /// Returns the objects to delete: all of `unlisted` if the plan prunes, or else none.
    pub(super) fn pruned<T>(&mut self, unlisted: Vec<T>) -> Vec<T> {
        if self.prune {
            return unlisted;
        }
        self.unlisted += unlisted.len();
        Vec::new()
    }

    /// Plans to clear the marks of the existing `object` that the entry at `path` describes in
    /// full, including any pause. Either they are equal, or the apply must overwrite a conflict.
    pub(super) fn adopt(&mut self, path: &str, object: &ConfigObject) {
        self.adopted.insert(path.to_owned(), object.marks(&self.before.marks, self.tenant));
    }

    /// Cancels [`Self::adopt`] for an entry that leaves part of its object as it is, such as a
    /// secret. Such an entry may change nothing, but it is not equal.
    pub(super) fn keep_marks(&mut self, path: &str) {
        self.adopted.remove(path);
    }

    /// Adds a change to the plan, unless it is a no-op. Returns whether it was added.
    pub(super) fn rehearse(&mut self, phase: Phase, change: Change) -> ApiResult<bool> {
        if self.bytes > PLAN_MAX_BYTES {
            return Ok(false);
        }

        let before = Draft::new(self.state(), self.at);
        let action = change.to_action();
        let bytes = self.draft.rehearse(self.tenant, &action)?;

        if bytes > 0 && !self.is_offline() {
            self.missing.extend(before.missing(self.tenant, &action, self.permissions));
            self.permissions =
                self.permissions.iter().chain(self.missing.iter().copied()).collect();
            self.steps.push(Step { phase, change, bytes });
            self.bytes += bytes;
        }
        Ok(bytes > 0)
    }

    /// Rehearses a change and records it. `describe` returns the object in a state, if it exists.
    pub(super) fn make(
        &mut self,
        subject: Subject<'_>,
        phase: Phase,
        change: Change,
        describe: impl Fn(&State) -> Option<Entry>,
    ) -> ApiResult<bool> {
        if let Some(id) = &subject.id {
            self.locate(id, subject.path);
        }

        let is_change = self.rehearse(phase, change)?;
        if is_change && !self.is_offline() {
            self.record(subject, describe(&self.before), describe(self.state()));
        }
        Ok(is_change)
    }

    /// Rehearses a deletion and records it.
    pub(super) fn delete(&mut self, subject: Subject<'_>, phase: Phase, change: Change) {
        match self.rehearse(phase, change) {
            Ok(_) => self.record(subject, None, None),
            Err(problem) => self.fail(subject.path, problem),
        }
    }

    /// Adds the difference between two descriptions of an object.
    pub(super) fn record(&mut self, subject: Subject<'_>, old: Option<Entry>, new: Option<Entry>) {
        let (action, mut old, new) = match (old, new) {
            (Some(old), Some(new)) => (PlannedAction::Update, old.fields, new.fields),
            (None, Some(new)) => (PlannedAction::Create, Default::default(), new.short()),
            (_, None) => (PlannedAction::Delete, Default::default(), Default::default()),
        };
        let fields = new
            .into_iter()
            .map(|(field, new)| FieldChange {
                old: old.remove(&field).unwrap_or_default(),
                field,
                new,
            })
            .filter(|change| change.old != change.new)
            .collect();

        let Subject { kind, name, id, path } = subject;
        let path = (action != PlannedAction::Delete).then(|| path.to_owned());
        self.changes.push(PlannedChange { action, kind, name, id, path, fields, revokes: None });
    }

    /// Marks a secret `field` as changed in the last recorded change. Its old and new values may
    /// look the same once they are masked.
    pub(super) fn record_hidden(&mut self, field: &str) {
        if let Some(change) = self.changes.last_mut()
            && change.fields.iter().all(|shown| shown.field != field)
        {
            change.fields.push(FieldChange {
                field: field.into(),
                old: "(hidden)".into(),
                new: "(hidden, changed)".into(),
            });
        }
    }

    /// Moves an agent's creation into [`Phase::Switch`], because a change in that phase refers to
    /// the agent.
    pub(super) fn create_early(&mut self, agent: AgentId) {
        for step in &mut self.steps {
            if let Change::CreateAgent(CreateAgent { id, .. })
            | Change::UpdateAgent(UpdateAgent { id, .. }) = &step.change
                && *id == agent
                && step.phase == Phase::Addition
            {
                step.phase = Phase::Switch;
            }
        }
    }

    /// Plans each entry of a section with `plan`, and records its errors.
    pub(super) fn each<T>(
        &mut self,
        section: &str,
        entries: impl IntoIterator<Item = T>,
        mut plan: impl FnMut(&mut Self, &str, T) -> ApiResult<()>,
    ) {
        for (index, entry) in entries.into_iter().enumerate() {
            let path = format!("{section}[{index}]");
            if self.errors.len() < limits::FIELD_ERRORS_MAX
                && let Err(problem) = plan(self, &path, entry)
            {
                self.fail(&path, problem);
            }
        }
    }

    /// Records `problem`, whose fields are relative to `path`.
    pub(super) fn fail(&mut self, path: &str, problem: Problem) {
        self.errors.extend(errors_at(path, problem));
    }

    /// Records an error whose field is a path in the request.
    pub(super) fn reject(&mut self, error: FieldError) {
        self.errors.push(error);
    }

    pub(super) const fn has_errors(&self) -> bool {
        !self.errors.is_empty()
    }

    pub(super) fn warn(&mut self, path: String, message: String) {
        self.remark(PlanWarningLevel::Warning, path, message);
    }

    /// Reports that the entry at `path` does not supply its secret URL. A caller without the
    /// `write` permission is not expected to know the URL, and gets only a note.
    pub(super) fn skip_url(&mut self, path: &str, variable: Option<&str>, write: Permission) {
        self.skip_secret(path, "URL", variable, [write].into_iter().collect());
    }

    /// Like [`Self::skip_url`], for any secret, which the message calls `noun`.
    pub(super) fn skip_secret(
        &mut self,
        path: &str,
        noun: &str,
        variable: Option<&str>,
        write: Permissions,
    ) {
        let can_write = self.permissions.covers(write)
            && !self.missing.iter().any(|missing| write.contains(*missing));
        let level = if can_write && variable.is_some() {
            PlanWarningLevel::Warning
        } else {
            PlanWarningLevel::Note
        };

        let cause = match variable {
            Some(variable) => format!("{} is not set", quoted(variable)),
            None => "The entry has neither url nor url_env".to_owned(),
        };
        let message = format!("{cause}, so the {noun} was not compared, and stays as it is.");
        self.remark(level, path.to_owned(), message);
        self.uncompared += 1;
        self.keep_marks(path);
    }

    /// Adds a warning or a note. Each level has its own limit, so that notes cannot crowd out a
    /// warning.
    pub(super) fn remark(&mut self, level: PlanWarningLevel, path: String, message: String) {
        let count = self.warnings.iter().filter(|warning| warning.level == level).count();
        if count < PLAN_WARNINGS_MAX {
            self.warnings.push(PlanWarning { level, path, message });
        }
    }

    /// Remembers that the entry at `path` describes the object `id`.
    pub(super) fn locate(&mut self, id: &impl ToString, path: &str) {
        self.paths.insert(id.to_string(), path.to_owned());
    }

    /// Returns the path of the entry that describes a finding's subject.
    pub(super) fn path_of(&self, subject: authrai_policy::Subject) -> Option<&str> {
        let id = match subject {
            authrai_policy::Subject::Policy(id) => id.to_string(),
            authrai_policy::Subject::Resource(id) => id.to_string(),
            authrai_policy::Subject::Agent(id) => id.to_string(),
        };
        self.paths.get(&id).map(String::as_str)
    }

    /// Returns the agents that the plan creates, updates or revokes.
    pub(super) fn changed_agents(&self) -> Vec<AgentId> {
        self.changes
            .iter()
            .filter(|change| change.kind == ConfiguredKind::Agent)
            .filter_map(|change| change.id.as_ref()?.parse().ok())
            .collect()
    }

    pub(super) fn settings(&mut self, update: UpdateSettings) {
        let tenant = self.tenant;
        let path = "settings";
        let subject = Subject {
            kind: ConfiguredKind::Settings,
            name: tenant.environment.as_str().into(),
            id: None,
            path,
        };

        // Omitted settings keep their values, so the entry is equal only if those are the defaults.
        let mut described = Settings::default();
        update.change_fields(&mut described);
        let current = self.before.organizations.settings(tenant);
        if export::settings(&described).fields == export::settings(current).fields {
            self.adopt(path, &ConfigObject::settings());
        }

        let result = self.make(subject, Phase::Switch, Change::UpdateSettings(update), |state| {
            Some(export::settings(state.organizations.settings(tenant)))
        });
        if let Err(problem) = result {
            self.fail(path, problem);
        }
    }

    /// Takes the warnings, most serious first. If any errors were recorded, returns those instead.
    pub(super) fn conclude(&mut self) -> ApiResult<Vec<PlanWarning>> {
        if !self.errors.is_empty() {
            self.errors.truncate(limits::FIELD_ERRORS_MAX);
            return Err(Problem::invalid(std::mem::take(&mut self.errors)));
        }

        self.warnings.sort_by_key(|warning| warning.level);
        self.warnings.truncate(PLAN_WARNINGS_MAX);
        Ok(std::mem::take(&mut self.warnings))
    }

    /// Returns the plan, or all errors.
    pub(super) fn finish(mut self) -> ApiResult<Planned> {
        if self.bytes > PLAN_MAX_BYTES {
            let message = format!(
                "changes too much at once. Its first {} changes reach the limit of {} MiB of audit \
                 events per apply. Apply the agents separately, or add fewer objects at a time",
                number(self.steps.len() as u64),
                PLAN_MAX_BYTES >> 20
            );
            return Err(Problem::invalid_field("configuration", message));
        }

        let conflicts =
            Conflicts::new(&self.draft.conflicts, &self.overwrite, &self.paths, &self.changes);
        for name in &conflicts.unused_names {
            self.warn("overwrite".into(), format!("{} has no conflict. Remove it.", quoted(name)));
        }
        let warnings = self.conclude()?;

        revocations::count(
            &mut self.changes,
            &self.before,
            &self.draft.state,
            self.tenant,
            self.at,
        );

        let mut clear = conflicts.overwritten.clone();
        clear.extend(self.adopted.into_values().flatten());
        let clear: Vec<_> = clear
            .into_iter()
            .filter(|_| !self.is_by_hand)
            .filter(|mark| self.permissions.contains(mark.key.kind.write_permission()))
            .collect();

        let draft = Draft::for_apply(&self.before, self.at);
        let entries = entries::pack(
            draft,
            self.tenant,
            self.steps,
            &conflicts.overwritten,
            &clear,
            self.is_by_hand,
        )?;

        // Giving a new resource its tools in a later entry is an update, which needs more.
        let defers_tools = entries.iter().flat_map(|entry| &entry.changes).any(|change| {
            matches!(change, Change::UpdateResource(update) if !self.before.resources.contains(&update.id))
        });
        if defers_tools && !self.permissions.contains(Permission::PoliciesWrite) {
            self.missing.push(Permission::PoliciesWrite);
        }

        let names: BTreeSet<_> =
            self.missing.iter().map(|permission| permission.as_str()).collect();
        let plan = ConfigurationPlan {
            digest: schema::PlanDigest(digest(&self.changes, &self.draft.conflicts)),
            changes: self.changes,
            coverage: self.coverage,
            warnings,
            conflicts: conflicts.open,
            unlisted: self.unlisted,
            uncompared: self.uncompared,
            missing_permissions: names.into_iter().map(schema::Permission).collect(),
            policy_changes: self.policy_changes,
        };
        Ok(Planned { plan, entries, missing: self.missing })
    }
}

/// Converts `problem` to errors in the request's `configuration` at `path`.
pub(super) fn errors_at(path: &str, problem: Problem) -> Vec<FieldError> {
    let field = format!("configuration.{path}");
    if problem.errors.is_empty() {
        return vec![FieldError {
            field,
            message: format!("cannot be applied: {}", problem.detail.trim_end_matches('.')),
        }];
    }

    problem
        .errors
        .into_iter()
        .map(|error| FieldError { field: format!("{field}.{}", error.field), ..error })
        .collect()
}

/// Hashes the changes, except for the IDs of new objects, and the marks that they would overwrite.
fn digest(changes: &[PlannedChange], conflicts: &[Conflict]) -> String {
    let mut hash = Sha256::new();
    for change in changes {
        let id = if change.action == PlannedAction::Create { None } else { change.id.as_ref() };
        hash.update(
            json!([change.action, change.kind, change.name, id, change.fields]).to_string(),
        );
    }
    for conflict in conflicts {
        hash.update(codec::encode(&conflict.marks));
    }
    hex::encode(hash.finalize())
}

/// Converts a field and a message to an error.
pub(super) fn invalid((field, message): (&'static str, String)) -> Problem {
    Problem::invalid_field(field, message)
}

/// Rejects a new value for a field that is set only at creation.
pub(super) fn check_unchanged<T: PartialEq + Copy>(
    field: &str,
    old: T,
    new: T,
    noun: &str,
) -> ApiResult<()> {
    if old == new {
        return Ok(());
    }

    let message = format!(
        "differs from that of the existing {noun}, and cannot be changed; replace the {noun} \
         instead"
    );
    Err(Problem::invalid_field(field, message))
}
