//! Sets up a new cluster's first keys and initial settings. Also replaces a lost operator key.
//!
//! No caller can authenticate before the first key exists, so the node proposes these commands
//! itself. To prevent a takeover, the core accepts such keys only while the cluster has nothing
//! that they could give access to.

use std::time::Duration;

use authrai_core::{
    Actor, Gate, Permissions, Role,
    audit::SetAuditSettings,
    billing::{ChangePlan, Plan, SetPlans},
    id::{Environment, OperatorKeyId, OrgId},
    operator_key::{OperatorRole, ReplaceOperatorKey},
    organization::{CreateOrganization, DefaultOrganization, SetDefaultOrganization},
    person::PersonStatus,
};
use authrai_secrets::{KeyHash, KeyKind, Secret};
use authrai_sys::mint;

use crate::{
    actors::{CommandError, ProposalResult, RequestContext},
    requests::{NewApiKey, NewPerson, Requests, new_operator_key},
};

/// How long a new node may take to start accepting writes.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// Creates the first operator key, unless the cluster has one.
///
/// `show` displays the key before it is created. If that fails, no key is created: an operator key
/// that nobody has seen would lock everyone out, since only an operator can create another.
pub async fn first_operator_key(
    requests: &Requests,
    show: impl FnOnce(&Secret) -> Result<(), String>,
) -> Result<Option<Secret>, CommandError> {
    if !requests.views().load().state.operator_keys.is_empty() {
        return Ok(None);
    }

    let secret = Secret::mint(KeyKind::Operator);
    show(&secret).map_err(CommandError::Failed)?;
    hashed_operator_key(requests, &KeyHash::of(&secret)).await?;
    Ok(Some(secret))
}

/// Creates the first operator key from its hash, unless the cluster has one.
pub async fn hashed_operator_key(requests: &Requests, key: &KeyHash) -> Result<(), CommandError> {
    if requests.views().load().state.operator_keys.is_empty() {
        let create = new_operator_key("first operator".into(), OperatorRole::Admin, key.clone());
        when_ready(requests.propose(context(), create)).await?;
    }
    Ok(())
}

/// Replaces the lost operator key with the id `lost`.
///
/// `show` displays the new key before it is created. If that fails, nothing changes.
pub async fn replace_operator_key(
    requests: &Requests,
    lost: OperatorKeyId,
    show: impl FnOnce(&Secret) -> Result<(), String>,
) -> Result<(), CommandError> {
    let secret = Secret::mint(KeyKind::Operator);
    show(&secret).map_err(CommandError::Failed)?;
    let new = new_operator_key(
        "replacement of a lost key".into(),
        OperatorRole::Admin,
        KeyHash::of(&secret),
    );
    when_ready(requests.propose(context(), ReplaceOperatorKey { lost, new })).await?;
    Ok(())
}

/// Applies the configured settings to a new cluster. Does nothing if the cluster is already set up.
pub async fn seed_settings(
    requests: &Requests,
    (audit, plans): (SetAuditSettings, SetPlans),
) -> Result<(), CommandError> {
    if !requests.views().load().state.is_set_up() {
        when_ready(requests.propose(context(), plans)).await?;
        when_ready(requests.propose(context(), audit)).await?;
    }
    Ok(())
}

/// The desired state of a development node.
#[derive(Debug)]
pub struct DevSetup<'a> {
    /// The organization's name, if one is created.
    pub organization: &'a str,
    /// A live API key to create if it does not exist, and its name.
    pub api_key: Option<(&'a str, &'a Secret)>,
    /// The operator key to create if the cluster has none.
    pub operator_key: Option<&'a Secret>,
    /// The initial settings, if the cluster is new.
    pub seed: (SetAuditSettings, SetPlans),
    /// The organization's plan. With `None`, an existing organization keeps its plan.
    pub plan: Option<&'a str>,
}

/// Creates an organization, an API key and an operator key for a development node, unless they
/// exist. Returns the organization.
pub async fn development(requests: &Requests, setup: DevSetup<'_>) -> Result<OrgId, CommandError> {
    let DevSetup { organization: name, api_key, operator_key, seed, plan } = setup;
    let (audit, plans) = seed;
    seed_settings(requests, (audit, plans.clone())).await?;
    if let Some(secret) = operator_key {
        hashed_operator_key(requests, &KeyHash::of(secret)).await?;
        if let Some(plan) = plan {
            offer_missing_plan(requests, secret, plan, plans).await?;
        }
    }

    let existing = requests.views().load().state.organizations.values().next().cloned();
    let organization = match existing {
        Some(organization) => organization,
        None => {
            let view = requests.views().load_full();
            let plan = plan.unwrap_or(view.state.plans.default_name()).to_owned();
            let name = name.to_owned();
            let id = view.state.organizations.new_id(mint::ulid());
            let create = CreateOrganization { id, name, plan };
            when_ready(requests.propose(context(), create)).await?
        }
    };

    let view = requests.views().load_full();
    if Gate::DefaultOrganization.is_open(view.state.version)
        && view.state.organizations.needs_default()
    {
        let choose = SetDefaultOrganization(DefaultOrganization::Only(organization.id));
        when_ready(requests.propose(context(), choose)).await?;
    }
    if let Some(plan) = plan
        && organization.plan != plan
    {
        let change = ChangePlan { org: organization.id, plan: plan.to_owned() };
        when_ready(requests.propose(context(), change)).await?;
    }
    if let Some((name, secret)) = api_key {
        development_key(requests, organization.id, name, secret).await?;
    }
    Ok(organization.id)
}

/// Adds any missing `configured` plans if the plan `name` is not offered yet. A development node
/// that first started without `--plan` has none of the sample plans.
async fn offer_missing_plan(
    requests: &Requests,
    operator_key: &Secret,
    name: &str,
    configured: SetPlans,
) -> Result<(), CommandError> {
    let view = requests.views().load_full();
    let current = &view.state.plans;
    if current.offered(name).is_some() {
        return Ok(());
    }

    // Once a cluster is set up, only an operator can change its plans.
    let Some(operator) = view.state.operator_keys.by_secret(&operator_key.hash()) else {
        return Ok(());
    };

    let SetPlans(mut plans) = configured;
    plans.retain(|plan| current.offered(&plan.name).is_none());
    plans.extend(current.all_offered().into_iter().map(|plan| Plan::clone(plan)));
    for (plan, rank) in plans.iter_mut().zip(0..) {
        plan.rank = rank;
    }

    let offer = SetPlans::with_default(&plans, current.default_name());
    when_ready(requests.propose(context_of(Actor::Operator(operator.id)), offer)).await
}

/// Creates a live API key with all permissions and this secret, unless it exists.
pub async fn development_key(
    requests: &Requests,
    org: OrgId,
    name: &str,
    secret: &Secret,
) -> Result<(), CommandError> {
    if requests.views().load().state.api_keys.by_secret(&secret.hash()).is_none() {
        let new = NewApiKey {
            org,
            environment: Environment::Live,
            name: name.into(),
            permissions: Permissions::all(),
            expires_at: None,
        };
        when_ready(requests.propose(context(), new.with_secret(secret))).await?;
    }
    Ok(())
}

/// The name of the person whose sign-in link a development node shows.
const DEV_ADMINISTRATOR: &str = "Development administrator";

/// Returns the secret of a new sign-in link for a development node's local administrator. If that
/// person was erased or suspended, or is no longer an administrator, a new person is created
/// instead. The node never undoes such a change.
pub async fn development_link(requests: &Requests, org: OrgId) -> Result<Secret, CommandError> {
    let view = requests.views().load_full();
    let existing = view.state.people.list(&(org, PersonStatus::Active)).find(|person| {
        person.link.is_none()
            && person.name.as_deref() == Some(DEV_ADMINISTRATOR)
            && person.roles.contains(&Role::Admin)
            && view.state.can_act(person)
    });

    let with_link = match existing.map(|person| person.id) {
        Some(id) => when_ready(requests.create_sign_in_link(context(), id)).await?,
        None => {
            let new = NewPerson {
                org,
                name: DEV_ADMINISTRATOR.into(),
                email: None,
                roles: [Role::Admin].into(),
            };
            when_ready(requests.create_person(context(), new)).await?
        }
    };
    Ok(with_link.secret)
}

/// Returns the context for a setup command, with a new request id.
fn context() -> RequestContext {
    context_of(Actor::Setup)
}

fn context_of(actor: Actor) -> RequestContext {
    RequestContext::new(actor, OrgId::SYSTEM, format!("setup-{:032x}", mint::ulid()))
}

/// Awaits a proposal on a new node, which takes a moment to become the leader.
async fn when_ready<T>(
    proposal: impl Future<Output = ProposalResult<T>>,
) -> Result<T, CommandError> {
    let completed = tokio::time::timeout(READY_WITHIN, proposal)
        .await
        .map_err(|_| CommandError::NoQuorum)??;
    Ok(completed.value)
}
