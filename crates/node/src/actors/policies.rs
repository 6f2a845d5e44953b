//! The policies actor, which caches this node's compiled policies.
//!
//! Compiling is expensive, so the actor caches compiled policies per tenant, up to a total size,
//! and replaces them when they change. Most evaluations are cheap, and the request task runs them
//! inline because switching threads would cost far more. Large rule sets and large arguments can be
//! slow, so they run on the CPU pool and never block request threads (see `scheduling`).
//! That pool also compiles policies and validates new rules. The core makes the final decision,
//! and rejects an evaluation if the policies have since changed.

mod drafts;
pub(super) mod forecast;
pub mod replay;
mod scheduling;
mod scopes;
pub(super) mod turns;

use std::{
    borrow::Cow,
    collections::BTreeMap,
    ops::Bound,
    sync::{Arc, LazyLock},
    time::Duration,
};

use arc_swap::ArcSwap;
use authrai_call::visible::Visible;
use authrai_core::{
    Millis, Rejection, State,
    agent::Agent,
    id::{OrgId, PolicyId, Tenant},
    policy::{ApplyPolicies, Evaluation, Policy, PolicyResult},
    protected_resource::ProtectedResource,
    token::{Parties, Request},
    verify::{View, Views},
};
use authrai_policy::{
    Baseline, CallInput, CompiledPolicy, Explanation, PolicyInput, PolicySet, RequestOrigin,
    RuleError, calendar,
};
use authrai_scheduling::{CpuMeter, Lane, Limiter, Permit, Scheduler};
use authrai_sys::clock;
use imbl::OrdMap;
use parking_lot::Mutex;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::oneshot;

use super::{
    CommandError,
    slot::{Slot, call},
};
use crate::limits;

/// An evaluation, with the rules that matched and the state it used.
#[derive(Debug, Clone)]
pub struct Explained {
    /// The decision if no throttle is exceeded, and the rules that matched.
    pub explanation: Explanation,
    /// The state at evaluation time.
    pub view: Arc<View>,
    /// The agent at evaluation time.
    pub agent: Arc<Agent>,
}

/// Why new rules were not accepted.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// The rules are invalid.
    #[error("the rules are invalid")]
    FieldErrors(Vec<RuleError>),
    /// The rules could not be checked or stored.
    #[error(transparent)]
    Command(#[from] CommandError),
}

static NOTHING_VISIBLE: LazyLock<Arc<Visible>> = LazyLock::new(Arc::default);

/// A token request with the state to evaluate it against.
#[derive(Clone)]
pub(super) struct ResolvedRequest {
    request: Request,
    tenant: Tenant,
    view: Arc<View>,
    pub(super) parties: Parties,
    origin: RequestOrigin,
    /// The original time of a replayed request. Other requests use the evaluation time.
    pub(super) at: Option<Millis>,
    /// The normalized target, if it differs from the requested one.
    normal_target: Option<String>,
    /// The registered resource at the target.
    resource: Option<Arc<ProtectedResource>>,
    baseline: Baseline,
}

impl ResolvedRequest {
    fn new(view: Arc<View>, request: Request, parties: Parties) -> Self {
        let target = request.to_ref().target_service();
        let baseline = Baseline::of(&view.state, request.to_ref(), &parties);
        let origin = RequestOrigin::new(request.to_ref(), &parties);

        let tenant = parties.agent.tenant;
        let resource = view.state.resources.of(tenant, target).cloned();
        let key = resource.as_ref().map(|resource| Cow::Borrowed(&*resource.key));
        let normal = key.unwrap_or_else(|| target.normal());
        let normal_target = (normal != target.as_str()).then(|| normal.into_owned());
        Self { request, tenant, view, parties, origin, at: None, normal_target, resource, baseline }
    }

    /// Looks up the request's parties in `view`.
    pub(super) fn resolve(view: Arc<View>, request: Request) -> Result<Self, CommandError> {
        let parties = request.to_ref().parties(&view.state).map_err(CommandError::Rejected)?;
        Self::new(view, request, parties).check_target_length()
    }

    /// Rejects the request if its normalized target is too long. The cost estimates for conditions
    /// assume a maximum target length.
    fn check_target_length(self) -> Result<Self, CommandError> {
        let max_bytes = authrai_core::Target::NORMAL_MAX_BYTES;
        if self.normal_target.as_ref().is_some_and(|normal| normal.len() > max_bytes) {
            let message = "is too long when percent-encoded; use a shorter URL".into();
            let rejection = Rejection::Invalid(("target_service".into(), message));
            return Err(CommandError::Rejected(rejection));
        }
        Ok(self)
    }

    /// Returns the ID that the request is queued under: the person's, or else the agent's.
    fn caller(&self) -> [u8; 16] {
        self.parties.person.as_ref().map_or(self.parties.agent.id.0, |person| person.id.0)
    }

    /// Decides the request and lists the matching rules, with no step budget.
    pub(super) fn explain(&self, set: &PolicySet) -> Explanation {
        let mut explanation = set.explain(&self.input(), self.baseline.effect());
        self.baseline.enforce(&mut explanation.result);
        explanation
    }

    /// Completes `result` with calendar budget periods, and with the digests that the core uses to
    /// detect a stale evaluation.
    pub(super) fn evaluation(&self, mut result: PolicyResult, at: Millis) -> Evaluation {
        let state = &self.view.state;
        calendar::add_periods(state, &mut result, at);

        let has_call = self.request.to_ref().call().is_some();
        let delegators =
            if has_call { state.delegators_digest(&self.parties.delegation_chain) } else { None };

        Evaluation {
            result,
            has_unlisted_name: false,
            policy_epoch: state.policies.epoch(self.tenant),
            agent: state.agents.policy_digest_of(&self.parties.agent),
            person: self.parties.person.as_ref().map(|person| person.digest()),
            delegators,
            at,
        }
    }

    pub(super) fn input(&self) -> PolicyInput<'_> {
        let Self { request, parties, origin, at, normal_target, .. } = self;
        let request = request.to_ref();
        let token = request.token();
        let resource = self.resource.as_deref();

        PolicyInput {
            resource,
            agent: &parties.agent,
            scope: request.scope(),
            ttl_s: request.ttl_s().unwrap_or(0),
            target_service: normal_target.as_deref().unwrap_or(request.target_service().as_str()),
            intent: request.intent(),
            signed: token.is_some_and(|token| token.signed.is_some()),
            origin,
            person: parties.person.as_deref(),
            call: request.call().map(|call| CallInput {
                tool: &call.tool,
                listed: resource.and_then(|resource| resource.tool(&call.tool)),
                arguments: call.visible.as_ref().unwrap_or(&NOTHING_VISIBLE),
                delegators: &parties.delegators,
                access: parties.access.as_deref(),
                ancestors: &parties.ancestors,
            }),
            now_ms: at.unwrap_or_else(clock::now_ms),
            version: self.view.state.version,
            is_recheck: false,
        }
    }
}

type ExplanationResult = Result<Explanation, CommandError>;

/// An admitted request.
pub(super) struct PoliciesMessage {
    permit: Permit<OrgId>,
    resolved: ResolvedRequest,
    /// Whether the reply lists the matching rules.
    lists_rules: bool,
    reply: oneshot::Sender<ExplanationResult>,
}

/// A handle to the policies actor. The state it shares with the actor survives restarts.
#[derive(Clone)]
pub struct Policies {
    pub(super) slot: Slot<PoliciesMessage>,
    views: Views,
    /// Limits queued and running evaluations.
    limiter: Limiter<OrgId>,
    /// Limits concurrent replays.
    replays: Limiter<OrgId>,
    /// Runs expensive conditions, so that they never block request threads.
    scheduler: Scheduler,
    /// Meters evaluations per person or agent. An organization's queue is FIFO, so one caller could
    /// otherwise starve the others.
    callers: CpuMeter<[u8; 16]>,
    /// Serializes the writes that require a policy check.
    pub write_turns: turns::WriteTurns,
    /// The cache entries published by the actor.
    published: Arc<ArcSwap<OrdMap<Tenant, CacheEntry>>>,
}

impl Policies {
    /// Creates a node's handle.
    pub(super) fn new(views: Views, scheduler: Scheduler) -> Self {
        Self {
            slot: Slot::default(),
            views,
            limiter: Limiter::new(limits::EVALUATIONS),
            replays: Limiter::new(limits::REPLAYS),
            scheduler,
            callers: CpuMeter::new(limits::CALL_EVALUATIONS_MAX, Duration::ZERO),
            write_turns: turns::WriteTurns::default(),
            published: Arc::default(),
        }
    }

    /// Evaluates the tenant's policies against this node's applied state, using `now_ms` as the
    /// clock. Also returns the parties that the policies were evaluated for.
    ///
    /// # Errors
    ///
    /// Fails if the agent does not exist or too many evaluations are queued.
    pub(super) async fn evaluate(
        &self,
        request: Request,
        now_ms: impl Fn() -> Millis,
    ) -> Result<(Evaluation, Parties), CommandError> {
        let resolved = ResolvedRequest::resolve(self.views.load_full(), request)?;
        let result = self.decide(&resolved).await?;

        // Timestamp the result now, so that time spent queued does not count toward its age. This
        // is safe because the core still rejects it if the policy epoch has changed.
        Ok((resolved.evaluation(result, now_ms()), resolved.parties))
    }

    /// Like [`Self::evaluate`], but returns `None` instead of waiting or failing.
    pub(super) fn try_evaluate(
        &self,
        request: Request,
        now_ms: Millis,
    ) -> Option<(Evaluation, Parties)> {
        let resolved = ResolvedRequest::resolve(self.views.load_full(), request).ok()?;
        let result = self.evaluate_inline(&resolved)?;
        Some((resolved.evaluation(result, now_ms), resolved.parties))
    }

    /// Evaluates the tenant's policies for `parties` as if `changes` were applied, lists the
    /// matching rules, and converts the result with `show`. Many rules may match, so `show` also
    /// runs on the CPU pool.
    ///
    /// # Errors
    ///
    /// Fails like `Policies::evaluate`, or if the changes are rejected.
    pub async fn explain<T: Send + 'static>(
        &self,
        request: Request,
        parties: Parties,
        changes: ApplyPolicies,
        show: impl FnOnce(&Explained) -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        let resolved =
            ResolvedRequest::new(self.views.load_full(), request, parties).check_target_length()?;
        let org = resolved.tenant.org;

        let explained = if changes.0.is_empty() {
            let view = Arc::clone(&resolved.view);
            let agent = Arc::clone(&resolved.parties.agent);
            let lists_rules = true;
            let explanation = self.request_evaluation(resolved, lists_rules).await?;
            Explained { explanation, view, agent }
        } else {
            self.explain_draft(resolved, changes).await?
        };

        let _permit = self.limiter.enter(org)?;
        let cost =
            1 + explained.explanation.matched.len() as u64 / authrai_core::limits::RULES_MAX as u64;
        self.run(org, cost, move || show(&explained)).await
    }

    /// Runs `work` in the short lane. Fails if `work` panics.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        org: OrgId,
        cost: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        Ok(self.scheduler.run(Lane::Short { cost }, org, work).await?)
    }

    /// Decides a request inline if that is cheap, and otherwise through the actor.
    async fn decide(&self, resolved: &ResolvedRequest) -> Result<PolicyResult, CommandError> {
        if let Some(result) = self.evaluate_inline(resolved) {
            return Ok(result);
        }
        let lists_rules = false;
        Ok(Box::pin(self.request_evaluation(resolved.clone(), lists_rules)).await?.result)
    }

    async fn request_evaluation(
        &self,
        resolved: ResolvedRequest,
        lists_rules: bool,
    ) -> ExplanationResult {
        let permit = self.limiter.enter(resolved.tenant.org)?;
        call(&self.slot, |reply| PoliciesMessage { permit, resolved, lists_rules, reply }).await?
    }
}

/// Converts evaluation steps to cost units of the short lane.
const fn cost_of(steps: u64) -> u64 {
    1 + steps / limits::POLICY_STEPS_PER_COST_UNIT
}

/// A tenant's active policies, compiled.
#[derive(Debug)]
struct CompiledPolicies {
    /// The policy epoch, incremented on each change.
    epoch: u64,
    set: PolicySet,
    by_id: BTreeMap<PolicyId, CompiledPolicy>,
}

/// A tenant's latest compiled policies. All its requests share one copy, so frequent changes cannot
/// exhaust memory.
type LatestPolicies = Arc<Mutex<Option<Arc<CompiledPolicies>>>>;

/// One tenant's cache entry.
#[derive(Debug, Clone)]
struct CacheEntry {
    epoch: u64,
    /// The steps needed to evaluate all rules, assuming that a call's arguments have the nominal
    /// size.
    steps: u64,
    latest: LatestPolicies,
}

impl CacheEntry {
    /// Returns the compiled policies if they match `epoch`.
    fn compiled_at(&self, epoch: u64) -> Option<Arc<CompiledPolicies>> {
        // If the lock is held, another thread is compiling the policies.
        let latest = self.latest.try_lock()?;
        latest.as_ref().filter(|policies| policies.epoch == epoch).cloned()
    }

    const fn size(&self) -> u64 {
        self.steps + limits::COMPILED_TENANT_STEPS
    }
}

pub(super) struct PoliciesActor;

pub(super) struct PoliciesState {
    handle: Policies,
    entries: OrdMap<Tenant, CacheEntry>,
    /// The total size of all entries in steps, which bounds their memory use.
    size: u64,
    /// The most recently evicted tenant.
    evicted: Option<Tenant>,
    /// How many deleted organizations have already been purged from the cache.
    deleted: u64,
}

impl Actor for PoliciesActor {
    type Msg = PoliciesMessage;
    type State = PoliciesState;
    type Arguments = Policies;

    async fn pre_start(
        &self,
        _myself: ActorRef<PoliciesMessage>,
        handle: Policies,
    ) -> Result<PoliciesState, ActorProcessingErr> {
        Ok(PoliciesState { handle, entries: OrdMap::new(), size: 0, evicted: None, deleted: 0 })
    }

    async fn handle(
        &self,
        _myself: ActorRef<PoliciesMessage>,
        PoliciesMessage { permit, resolved, lists_rules, mut reply }: PoliciesMessage,
        state: &mut PoliciesState,
    ) -> Result<(), ActorProcessingErr> {
        let entry = state.entry(&resolved);
        let handle = state.handle.clone();

        tokio::spawn(async move {
            tokio::select! {
                explanation = handle.evaluate_queued(entry, resolved, lists_rules) => {
                    // Fails if the caller has just stopped waiting.
                    let _ = reply.send(explanation);
                }
                // A caller that disconnects must not leave its work in the queue.
                () = reply.closed() => {}
            }
            drop(permit);
        });
        Ok(())
    }
}

impl PoliciesState {
    /// Returns the request's cache entry, which may not be compiled yet.
    fn entry(&mut self, resolved: &ResolvedRequest) -> CacheEntry {
        let tenant = resolved.tenant;
        let state = &resolved.view.state;
        let epoch = state.policies.epoch(tenant);
        let cached = self.entries.get(&tenant);
        if let Some(entry) = cached
            && entry.epoch == epoch
        {
            return entry.clone();
        }

        let latest = cached.map(|entry| Arc::clone(&entry.latest));
        let steps = state
            .policies
            .list(&tenant)
            .filter(|policy| policy.is_active)
            .map(|policy| policy.steps)
            .sum();
        let entry = CacheEntry { epoch, steps, latest: latest.unwrap_or_default() };

        self.evict_deleted(state);
        self.insert(tenant, entry.clone());
        entry
    }

    /// Replaces the tenant's entry, evicting others to stay within the size limit.
    fn insert(&mut self, tenant: Tenant, entry: CacheEntry) {
        self.remove(tenant);
        while !self.entries.is_empty()
            && self.size + entry.size() > limits::COMPILED_POLICIES_MAX_STEPS
        {
            self.evict();
        }

        self.size += entry.size();
        self.entries.insert(tenant, entry);
        self.handle.published.store(Arc::new(self.entries.clone()));
    }

    fn evict_deleted(&mut self, state: &State) {
        let deleted = state.organizations.deletions.deleted_count();
        if deleted <= self.deleted {
            return;
        }
        self.deleted = deleted;

        for tenant in self.entries.clone().keys() {
            if !state.organizations.is_open(tenant.org) {
                self.remove(*tenant);
            }
        }
    }

    fn remove(&mut self, tenant: Tenant) {
        if let Some(entry) = self.entries.remove(&tenant) {
            self.size -= entry.size();
        }
    }

    /// Evicts the next entry in tenant order (round-robin). If that tenant is still active, its
    /// policies are recompiled on demand.
    fn evict(&mut self) {
        let after = self.evicted.map_or(Bound::Unbounded, Bound::Excluded);
        self.evicted = self
            .entries
            .range((after, Bound::Unbounded))
            .next()
            .or_else(|| self.entries.iter().next())
            .map(|(tenant, _)| *tenant);

        if let Some(tenant) = self.evicted {
            self.remove(tenant);
        }
    }
}

/// Returns the tenant's policies in `view`, compiling them if the cached ones differ. Only one
/// thread compiles a tenant's policies at a time; the others wait for its result.
fn get_or_compile(latest: &LatestPolicies, view: &View, tenant: Tenant) -> Arc<CompiledPolicies> {
    let epoch = view.state.policies.epoch(tenant);
    let mut latest = latest.lock();
    if let Some(cached) = &*latest
        && cached.epoch == epoch
    {
        return Arc::clone(cached);
    }

    let new = CompiledPolicies::new(epoch, view.state.policies.list(&tenant), latest.as_deref());
    Arc::clone(latest.insert(Arc::new(new)))
}

/// Compiles a tenant's policies on the calling thread, bypassing the cache.
pub(super) fn compile_uncached(state: &State, tenant: Tenant) -> PolicySet {
    CompiledPolicies::new(state.policies.epoch(tenant), state.policies.list(&tenant), None).set
}

impl CompiledPolicies {
    /// Compiles the active policies. A policy that has not changed is reused from `older`.
    fn new<'a>(
        epoch: u64,
        policies: impl Iterator<Item = &'a Arc<Policy>>,
        older: Option<&Self>,
    ) -> Self {
        let active: Vec<_> = policies.filter(|policy| policy.is_active).collect();
        let compile_all =
            || active.iter().map(|policy| (policy.id, reuse_or_compile(policy, older))).collect();
        // Share one parser thread among all the conditions. If that fails, compile from this
        // thread.
        let by_id: BTreeMap<_, _> =
            authrai_policy::on_parser_stack(compile_all).unwrap_or_else(compile_all);

        Self { epoch, set: PolicySet::new(by_id.values()), by_id }
    }
}

fn reuse_or_compile(policy: &Arc<Policy>, older: Option<&CompiledPolicies>) -> CompiledPolicy {
    match older.and_then(|older| older.by_id.get(&policy.id)) {
        Some(compiled) if compiled.source == *policy => compiled.clone(),
        _ => CompiledPolicy::new(policy),
    }
}

#[cfg(test)]
mod tests;
