//! Describes objects as the entries of a configuration. Exports and a plan's differences both use
//! this, so they always agree.

use authrai_core::{
    State,
    agent::Agent,
    id::{AgentId, Tenant},
    limits,
    organization::Settings,
    origin_only,
    policy::Policy,
    protected_resource::ProtectedResource,
    trust::{Identity, TrustedIssuer},
    webhook::Webhook,
    without_secrets,
};
use authrai_http::{
    extract::pagination::written_bytes,
    problem::{ApiResult, Problem},
};
use authrai_token::Algorithm;
use authrai_wire::configuration::Section;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::matching::{Index, managed_agents};

/// An object's fields, and the values that an entry can omit.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) fields: Map<String, Value>,
    defaults: Value,
}

impl Entry {
    /// Takes the fields of a response, except those that the server sets.
    fn new(response: impl Serialize, omitted: &[&str], defaults: Value) -> Self {
        let Value::Object(mut fields) = json!(response) else { return Self::default() };
        let common = ["id", "environment", "created_at", "updated_at"];
        fields.retain(|name, _| !common.iter().chain(omitted).any(|it| it == name));
        Self { fields, defaults }
    }

    fn with(mut self, field: &str, value: impl Serialize) -> Self {
        self.fields.insert(field.to_owned(), json!(value));
        self
    }

    /// Returns the fields that differ from their defaults.
    pub(super) fn short(mut self) -> Map<String, Value> {
        self.fields.retain(|name, value| *value != self.defaults[name] && !value.is_null());
        self.fields
    }
}

pub(super) fn settings(it: &Settings) -> Entry {
    let (documents, redirects) = (&it.clients.documents, &it.clients.redirects);
    let fields = json!({
        "default_effect": it.default_effect.as_str(),
        "verify_requires_target": it.verify_requires_target,
        "registered_resources_only": it.registered_resources_only,
        "record_client_address": it.record_client_address,
        "clients": {"documents": documents, "dynamic_registration": it.clients.dynamic_registration, "redirects": redirects},
    });
    Entry::new(fields, &[], Value::Null)
}

pub(super) fn agent(state: &State, it: &Agent) -> Entry {
    let defaults = json!({
        "status": "active", "metadata": {}, "require_signature": false, "redirect_uris": [],
        "max_delegation_depth": limits::DELEGATION_DEPTH_DEFAULT,
        "public_client": it.client.metadata_url.is_some() && it.client.keys.is_empty(),
    });
    // A generated public key is of no use without its secret.
    let omitted = [
        "is_host",
        "revoked_at",
        "last_token_at",
        if it.secret_hash.is_some() { "public_key" } else { "" },
    ];
    Entry::new(authrai_wire::agent::Agent::of(it, state), &omitted, defaults)
}

pub(super) fn resource(state: &State, agents: &Index<AgentId>, it: &ProtectedResource) -> Entry {
    let defaults = json!({"token_format": "jwt", "token_ttl": limits::GRANT_TOKEN_TTL_DEFAULT_S, "person_claims": []});
    let scopes = it.scopes.iter().map(|it| Entry::new(it, &[], Value::Null).short());
    let omitted = ["agent_id", "upstream_redirect_uri", "has_gateway_secret"];
    Entry::new(authrai_wire::resource::Resource::new(it, ""), &omitted, defaults)
        .with("agent", it.agent.map(|id| agents.reference(state, id)))
        .with("scopes", Vec::from_iter(scopes))
}

pub(super) fn policy(state: &State, it: &Policy) -> Entry {
    let defaults = json!({"priority": limits::PRIORITY_DEFAULT, "is_active": true});
    Entry::new(authrai_wire::policy::Policy::new(it, state), &["revision", "warnings"], defaults)
}

/// Shows only the URL's origin, because its path may be secret in any format.
pub(super) fn webhook(state: &State, it: &Webhook) -> Entry {
    let url = if has_secret_url(it) { origin_only(&it.url) + "/…" } else { it.url.clone() };
    let fields = json!({
        "name": it.name, "url": url, "format": it.format.as_str(), "events": it.events,
        "resources": authrai_wire::webhook::resource_names(state, it), "approver_groups": it.selector.approver_groups,
        "include_self_confirmations": it.selector.include_self_confirmations,
        "include_arguments": it.include_arguments, "description": it.description, "enabled": it.disabled.is_none(),
    });
    Entry::new(
        fields,
        &[],
        json!({"format": "standard", "include_arguments": false, "include_self_confirmations": false, "enabled": true}),
    )
}

fn has_secret_url(it: &Webhook) -> bool {
    it.format.is_chat() || it.url.trim_end_matches('/') != origin_only(&it.url)
}

/// `audience` is the tenant's own issuer.
pub(super) fn issuer(it: &TrustedIssuer, audience: &str) -> Entry {
    let defaults = json!({
        "audiences": [audience], "algorithms": Algorithm::ALL.map(Algorithm::as_str),
        "max_age_seconds": limits::FOREIGN_TOKEN_AGE_DEFAULT_S, "single_use": false, "enabled": true, "dedicated": false,
    });
    Entry::new(authrai_wire::trust::TrustedIssuer::from(it), &["skipped_keys"], defaults)
        .with("jwks_uri", masked_jwks_uri(it).or_else(|| it.jwks_uri.clone()))
}

/// Returns the `jwks_uri` without its query, if it has one. A query may hold a token.
fn masked_jwks_uri(issuer: &TrustedIssuer) -> Option<String> {
    let url = issuer.jwks_uri.as_ref()?;
    let public = without_secrets(url);
    (public != *url).then(|| public + "?…")
}

pub(super) fn identity(state: &State, agents: &Index<AgentId>, it: &Identity) -> Entry {
    let identity = authrai_wire::trust::identity::AgentIdentity::from(it);
    Entry::new(identity, &["agent_id", "trusted_issuer_id"], Value::Null)
        .with("agent", agents.reference(state, it.agent))
}

/// Returns an issuer's identities, except those of revoked agents.
pub(super) fn identities_at<'a>(
    state: &'a State,
    issuer: &TrustedIssuer,
) -> impl Iterator<Item = &'a Identity> + use<'a> {
    let is_live =
        |it: &&Identity| state.agents.get(&it.agent).is_some_and(|it| it.revoked_at.is_none());
    state.identities.at(issuer.id).map(AsRef::as_ref).filter(is_live)
}

/// Returns the `sections` of `tenant`'s configuration. `audience` is its issuer.
///
/// # Errors
///
/// If it is too large to be applied.
pub(super) fn document(
    state: &State,
    tenant: Tenant,
    audience: &str,
    sections: &[Section],
) -> ApiResult<Value> {
    let agents = Index::of_agents(state, tenant);
    let (mut document, mut room) = (json!({}), authrai_node::limits::CONFIGURATION_MAX_BYTES);
    for section in sections {
        let mut list = |entries: &mut dyn Iterator<Item = Entry>| sorted(entries, &mut room);
        document[section.as_str()] = match section {
            Section::Settings => settings(state.organizations.settings(tenant)).short().into(),
            Section::Agents => list(&mut managed_agents(state, tenant).map(|it| {
                agent(state, it)
                    .with("id", (!agents.is_unique(&it.name)).then(|| it.id.to_string()))
            }))?,
            Section::Resources => list(
                &mut state
                    .resources
                    .list(&tenant)
                    .map(|stored| exported_resource(state, &agents, stored)),
            )?,
            Section::Policies => {
                let all = || state.policies.list(&tenant);
                let names = Index::new("name", all().map(|it| (it.id, Some(it.name.as_str()))));
                list(&mut all().map(|it| {
                    policy(state, it)
                        .with("id", (!names.is_unique(&it.name)).then(|| it.id.to_string()))
                }))?
            }
            Section::Webhooks => {
                list(&mut state.webhooks.list(&tenant).map(|it| exported_webhook(state, it)))?
            }
            Section::TrustedIssuers => list(&mut state.trusted_issuers.list(&tenant).map(|it| {
                let identities =
                    identities_at(state, it).map(|it| identity(state, &agents, it).short());
                exported_issuer(state, it, audience).with("identities", Vec::from_iter(identities))
            }))?,
        };
    }
    Ok(document)
}

/// Converts a name to a part of an environment variable's name.
fn variable(name: &str) -> String {
    name.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

fn exported_resource(state: &State, agents: &Index<AgentId>, stored: &ProtectedResource) -> Entry {
    let mut entry = resource(state, agents, stored);
    if stored.upstream.as_ref().is_none_or(|upstream| upstream.client_secret.is_none()) {
        return entry;
    }

    let mut name = variable(&stored.name);
    let mut resources = state.resources.list(&stored.tenant);
    if resources.any(|other| other.id != stored.id && variable(&other.name) == name) {
        name = variable(&stored.id.to_string());
    }

    entry.fields["upstream"]["client_secret_env"] = format!("UPSTREAM_{name}_CLIENT_SECRET").into();
    entry
}

fn exported_issuer(state: &State, trusted: &TrustedIssuer, audience: &str) -> Entry {
    let entry = issuer(trusted, audience);
    if masked_jwks_uri(trusted).is_none() {
        return entry;
    }

    let mut name = variable(&trusted.name);
    let mut issuers = state.trusted_issuers.list(&trusted.tenant);
    if issuers.any(|other| other.id != trusted.id && variable(&other.name) == name) {
        name = variable(&trusted.id.to_string());
    }
    entry.with("jwks_uri", ()).with("jwks_uri_env", format!("ISSUER_{name}_JWKS_URI"))
}

fn exported_webhook(state: &State, it: &Webhook) -> Entry {
    let others = || {
        state.webhooks.list(&it.tenant).filter(|other| other.id != it.id).flat_map(|it| &it.name)
    };
    let name = it.name.as_ref().filter(|name| others().all(|other| other != *name));
    let entry = webhook(state, it).with("id", name.is_none().then(|| it.id.to_string()));
    if !has_secret_url(it) {
        return entry;
    }
    let own =
        name.map(|it| variable(it)).filter(|own| others().all(|other| variable(other) != *own));
    let own = own.unwrap_or_else(|| variable(&it.id.to_string()));
    entry.with("url", ()).with("url_env", format!("WEBHOOK_{own}_URL"))
}

/// Lists entries by name, so that exports are stable. Subtracts their size from `room`.
fn sorted(entries: &mut dyn Iterator<Item = Entry>, room: &mut usize) -> ApiResult<Value> {
    let mut all = Vec::new();
    for entry in entries.map(Entry::short).map(Value::from) {
        let too_large = || {
            Problem::invalid_field(
                "only",
                "must select less, because this export would exceed 4 MiB",
            )
        };
        *room = room.checked_sub(written_bytes(&entry)).ok_or_else(too_large)?;
        all.push(entry);
    }
    all.sort_by(|a, b| {
        (a["name"].as_str(), a["id"].as_str()).cmp(&(b["name"].as_str(), b["id"].as_str()))
    });
    Ok(all.into())
}
