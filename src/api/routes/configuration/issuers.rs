//! Plans the `trusted_issuers` section, with each issuer's identities.

use std::collections::BTreeMap;

use authrai_core::{
    Permission, State,
    change_set::Change,
    id::{AgentId, IdentityId, TrustedIssuerId},
    trust::{
        self, AddIdentity, DeleteTrustedIssuer, Identity, RemoveIdentity, TrustedIssuer,
        UpdateTrustedIssuer,
    },
};
use authrai_http::problem::{ApiResult, Problem};
use authrai_net::outbound::PrivateHosts;
use authrai_protocol::oauth::IssuerTenancy;
use authrai_sys::mint;
use authrai_wire::{
    configuration::{ConfiguredIdentity, ConfiguredIssuer, plan::ConfiguredKind},
    trust::CreateTrustedIssuer,
};

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject, check_unchanged, invalid},
};
use crate::api::routes::trusted_issuers::check_issuer;

const SECTION: &str = "trusted_issuers";

pub(super) fn plan(planner: &mut Planner, entries: Vec<(CreateTrustedIssuer, ConfiguredIssuer)>) {
    let (before, agents) = (planner.before.clone(), planner.agents());
    let existing =
        before.trusted_issuers.list(&planner.tenant).map(|it| (it.id, Some(it.issuer.as_str())));
    let keys: Vec<_> = entries.iter().map(|(it, _)| (None, Some(it.issuer.as_str()))).collect();
    let (matches, unlisted) = Index::new("issuer", existing).assign(&keys);
    for old in planner.pruned(unlisted).iter().filter_map(|id| before.trusted_issuers.get(id)) {
        let subject = Subject::new(ConfiguredKind::TrustedIssuer, &old.name, old.id, SECTION);
        planner.delete(
            subject,
            Phase::Removal,
            Change::DeleteTrustedIssuer(DeleteTrustedIssuer(old.id)),
        );
    }
    planner.each(
        SECTION,
        entries.into_iter().zip(matches),
        |planner, path, ((mut entry, extra), found)| {
            let old = found.map_err(invalid)?.and_then(|id| before.trusted_issuers.get(&id));
            let old = old.map(AsRef::as_ref);
            if let Some(variable) = extra.jwks_uri_env.filter(|_| entry.jwks_uri.is_none()) {
                entry.jwks_uri = Some(kept_jwks_uri(planner, path, &variable, old)?);
            }

            let id = issuer(planner, path, entry, old)?;
            if let Some(issuer) = planner.state().trusted_issuers.get(&id).cloned() {
                identities(planner, path, &agents, &issuer, extra.identities.unwrap_or_default());
            }
            Ok(())
        },
    );
}

/// Returns the URL for an entry whose `jwks_uri_env` names a `variable` that is not set.
fn kept_jwks_uri(
    planner: &mut Planner,
    path: &str,
    variable: &str,
    old: Option<&TrustedIssuer>,
) -> ApiResult<String> {
    // An offline check has no secrets, and fetches no keys.
    if planner.is_offline() {
        return Ok("https://keys.example".to_owned());
    }

    let Some(url) = old.and_then(|old| old.jwks_uri.clone()) else {
        let message =
            format!("names {variable}, which is not set, and there is no jwks_uri to keep");
        return Err(Problem::invalid_field("jwks_uri_env", message));
    };
    planner.skip_url(path, Some(variable), Permission::TrustedIssuersWrite);
    Ok(url)
}

fn issuer(
    planner: &mut Planner,
    path: &str,
    entry: CreateTrustedIssuer,
    old: Option<&TrustedIssuer>,
) -> ApiResult<TrustedIssuerId> {
    let id = old.map_or_else(|| TrustedIssuerId::from_ulid(mint::ulid()), |it| it.id);
    // Offline, it is unknown which private hosts the node allows.
    let allowed = planner.app.as_ref().map(|app| app.trusted_keys.private_hosts());
    let checked = check_issuer(allowed.unwrap_or(&PrivateHosts::All), &entry);
    let enabled = entry.enabled;
    let audience = planner.issuer.clone();
    let new = entry.into_command(id, audience.clone());
    let subject = Subject::new(ConfiguredKind::TrustedIssuer, &new.name, id, path);
    let is_moved = old.is_some_and(|old| old.jwks_uri != new.jwks_uri);
    let change = match old {
        Some(old) => {
            check_unchanged("kind", old.kind, new.kind, "issuer")?;
            Change::UpdateTrustedIssuer(UpdateTrustedIssuer { enabled, ..replacing(old, new) })
        }
        None => Change::CreateTrustedIssuer(new),
    };
    let describe = |state: &State| Some(export::issuer(state.trusted_issuers.get(&id)?, &audience));
    // An unchanged issuer stays valid even if this node's settings would now reject it.
    if planner.make(subject, (Phase::Switch, change), describe)? {
        checked?;
        if is_moved {
            planner.record_hidden("jwks_uri");
        }
    }
    Ok(id)
}

/// Returns the update that sets every field as `new` would.
fn replacing(old: &TrustedIssuer, new: trust::CreateTrustedIssuer) -> UpdateTrustedIssuer {
    UpdateTrustedIssuer {
        id: old.id,
        name: Some(new.name),
        audiences: Some(new.audiences),
        // An export lacks the keys that were skipped.
        skipped_keys: (new.keys != old.keys).then_some(new.skipped_keys),
        keys: Some(new.keys),
        jwks_uri: Some(new.jwks_uri),
        algorithms: Some(new.algorithms),
        max_age_s: Some(new.max_age_s),
        single_use: Some(new.single_use),
        enabled: Some(new.enabled),
        dedicated: Some(new.dedicated),
    }
}

fn identities(
    planner: &mut Planner,
    path: &str,
    agents: &Index<AgentId>,
    issuer: &TrustedIssuer,
    entries: Vec<ConfiguredIdentity>,
) {
    let state = planner.state().clone();
    let mut wanted = BTreeMap::<AgentId, Vec<_>>::new();
    let section = format!("{path}.identities");
    planner.each(&section, &entries, |_, _, entry| {
        let agent =
            agents.resolve(&entry.agent).map_err(|why| Problem::invalid_field("agent", why))?;
        wanted.entry(agent).or_default().push(&entry.claims);
        Ok(())
    });
    let is_wanted =
        |it: &Identity| wanted.get(&it.agent).is_some_and(|all| all.contains(&&it.claims));
    let stale = export::identities_at(&state, issuer).filter(|it| !is_wanted(it));
    // Narrowing an identity's claims must not leave the wider identity in place.
    let (replaced, unlisted): (Vec<_>, Vec<_>) = stale.partition(|it| {
        let exists = |claims: &BTreeMap<_, _>| {
            state
                .identities
                .list(&it.agent)
                .any(|it| it.issuer == issuer.id && it.claims == *claims)
        };
        wanted.get(&it.agent).is_some_and(|all| !all.iter().copied().all(exists))
    });
    for old in replaced.into_iter().chain(planner.pruned(unlisted)) {
        let (subject, id) = (subject(&state, issuer, old.agent, old.id, path), old.id);
        planner.delete(
            subject,
            Phase::Removal,
            Change::RemoveIdentity(RemoveIdentity { agent: old.agent, id }),
        );
    }
    planner.each(&section, entries, |planner, path, ConfiguredIdentity { agent, claims }| {
        // Unknown agents were reported above.
        let Some(agent) = agents.find(&agent) else { return Ok(()) };
        if planner
            .state()
            .identities
            .list(&agent)
            .any(|it| it.issuer == issuer.id && it.claims == claims)
        {
            return Ok(());
        }
        let tenancy = IssuerTenancy::of(&issuer.issuer, issuer.dedicated);
        tenancy
            .check_specificity(&claims)
            .map_err(|why| Problem::invalid_field("claims", format!("are too wide: {why}")))?;
        let id = IdentityId::from_ulid(mint::ulid());
        let change = Change::AddIdentity(AddIdentity { id, agent, issuer: issuer.id, claims });
        let describe =
            |state: &State| Some(export::identity(state, agents, state.identities.get(&id)?));
        planner
            .make(subject(&state, issuer, agent, id, path), (Phase::Addition, change), describe)
            .map(drop)
    });
}

fn subject<'a>(
    state: &State,
    issuer: &TrustedIssuer,
    agent: AgentId,
    id: IdentityId,
    path: &'a str,
) -> Subject<'a> {
    let agent = state.agents.get(&agent).map_or("", |it| &it.name);
    Subject::new(ConfiguredKind::Identity, &format!("{agent} at {}", issuer.name), id, path)
}
