//! Reduces an object to what it permits and what it restricts.

use std::collections::BTreeMap;

use authrai_token::{PublicKey, scope};
use serde::Serialize;

use super::records::{Fingerprint, ObjectKey, ObjectKind, fingerprint};
use crate::{
    State,
    agent::{Agent, AgentStatus},
    organization::{DefaultEffect, Settings},
    policy::{Effect, Policy, Rule},
    protected_resource::{AllowedPeople, ProtectedResource, Tool, folded_name},
    trust::{Identity, TrustedIssuer},
    webhook::{DisabledReason, Webhook},
};

/// The field of the permit that every object has.
pub(super) const EXISTENCE: &str = "name";

/// The field of the restriction that an active policy has, unless it only allows.
pub(super) const IS_ACTIVE: &str = "is_active";

/// An object on one side of a change. Each term maps to its field in the API.
pub(super) struct Terms {
    pub(super) object: ObjectKey,
    pub(super) name: String,
    pub(super) id: Option<String>,
    pub(super) permits: BTreeMap<Fingerprint, &'static str>,
    pub(super) restrictions: BTreeMap<Fingerprint, &'static str>,
    /// The fields that grant no more than on the other side, although their terms may differ.
    pub(super) no_wider: Vec<&'static str>,
}

impl Terms {
    fn new(object: ObjectKey, name: &str, id: Option<String>) -> Self {
        Self {
            object,
            name: name.to_owned(),
            id,
            permits: [([0; 8], EXISTENCE)].into(),
            restrictions: BTreeMap::new(),
            no_wider: Vec::new(),
        }
    }

    fn permit(&mut self, field: &'static str, values: impl IntoIterator<Item = impl Serialize>) {
        for value in values {
            self.permits.insert(fingerprint(&(field, true, value)), field);
        }
    }

    fn permit_if(&mut self, field: &'static str, is_permissive: bool) {
        self.permit(field, is_permissive.then_some(()));
    }

    /// Returns the permit to be neither paused nor disabled. Namesakes share a record, so it includes
    /// the ID.
    pub(super) fn permit_to_be_on(&self) -> Fingerprint {
        fingerprint(&("on", &self.id))
    }

    fn permit_if_on(&mut self, field: &'static str, is_on: bool) {
        if is_on {
            self.permits.insert(self.permit_to_be_on(), field);
        }
    }

    fn permit_if_changed<T: Serialize + Eq>(&mut self, field: &'static str, value: &T, other: &T) {
        self.permit(field, (value != other).then_some(value));
    }

    /// Adds the fields that policies can read. Any value may be what a rule allows, and any metadata
    /// key what it denies.
    fn add_attributes(&mut self, agent: &Agent, other: Option<&Agent>) {
        let Some(other) = other else {
            self.permit("owner", [&agent.owner]);
            return;
        };

        self.permit_if_changed("name", &agent.name, &other.name);
        self.permit_if_changed("owner", &agent.owner, &other.owner);
        self.permit_if_changed("description", &agent.description, &other.description);
        self.permit_if_changed("model_provider", &agent.model_provider, &other.model_provider);
        self.permit_if_changed("model_name", &agent.model_name, &other.model_name);
        self.permit_if_changed("framework", &agent.framework, &other.framework);

        if agent.metadata != other.metadata {
            self.permit("metadata", &agent.metadata);
            self.restrict("metadata", agent.metadata.keys());
        }
    }

    /// Permits each tool's schema, or its lack of one, where the other side has a different schema.
    fn permit_schemas(&mut self, tools: &[Tool], others: &[Tool]) {
        let schemas: BTreeMap<_, _> = others
            .iter()
            .filter(|tool| tool.signature.is_some())
            .map(|tool| (&tool.name, &tool.signature))
            .collect();

        for tool in tools {
            if schemas.get(&tool.name).is_some_and(|schema| **schema != tool.signature) {
                self.permit("input_schema", [(&tool.name, &tool.signature)]);
            }
        }
    }

    /// Permits each item of a list. Having no list is a permit of its own.
    fn permit_list(&mut self, field: &'static str, list: Option<&[String]>) {
        self.permit_if(field, list.is_none());
        self.permit(field, list.unwrap_or_default());
    }

    fn permit_up_to<T: Serialize + Ord>(&mut self, field: &'static str, max: T, other: Option<T>) {
        self.no_wider_if(field, other.is_some_and(|other| max <= other));
        self.permit(field, [max]);
    }

    fn restrict(&mut self, field: &'static str, values: impl IntoIterator<Item = impl Serialize>) {
        for value in values {
            self.restrictions.insert(fingerprint(&(field, false, value)), field);
        }
    }

    fn no_wider_if(&mut self, field: &'static str, condition: bool) {
        self.no_wider.extend(condition.then_some(field));
    }

    pub(super) fn permit_identity(&mut self, state: &State, identity: &Identity) {
        let issuer = state.trusted_issuers.get(&identity.issuer).map(|issuer| &issuer.issuer);
        self.permit("identities", [(issuer, &identity.claims)]);
    }
}

pub(super) fn bare_agent(agent: &Agent) -> Terms {
    let object = ObjectKey::new(ObjectKind::Agent, &agent.name);
    Terms::new(object, &agent.name, Some(agent.id.to_string()))
}

pub(super) fn agent(state: &State, agent: &Agent, other: Option<&Agent>) -> Terms {
    let client = &agent.client;
    let mut terms = bare_agent(agent);
    terms.add_attributes(agent, other);
    terms.permit_if_on("status", agent.status == AgentStatus::Active);
    terms.permit_if("require_signature", !agent.require_signature);
    terms.permit(
        "jwks",
        agent.secret_hash.is_none().then_some(PublicKey::Ed25519(agent.public_key)),
    );

    // Pausing must stay cheap, so skip what both sides have in common.
    let namesake = other.filter(|other| other.name == agent.name);
    if namesake.is_some_and(|other| other.client == *client) {
        return terms;
    }

    // A leaked key is the same under any `kid`.
    terms.permit("jwks", client.keys.iter().map(|named| &named.key));
    terms.permit("redirect_uris", &client.redirect_uris);
    terms.permit_if("public_client", client.public_client);
    terms.permit_list("allowed_scope", client.allowed_scope.as_deref());
    terms.no_wider_if("allowed_scope", other.is_some_and(|other| has_scopes_of(other, agent)));

    let other_depth = other.map(|other| other.client.max_delegation_depth);
    terms.permit_up_to("max_delegation_depth", client.max_delegation_depth, other_depth);

    if namesake.is_none() {
        for identity in state.identities.list(&agent.id) {
            terms.permit_identity(state, identity);
        }
    }
    terms
}

fn has_scopes_of(agent: &Agent, other: &Agent) -> bool {
    let Some(allowed) = &agent.client.allowed_scope else { return true };
    let Some(wanted) = &other.client.allowed_scope else { return false };
    wanted.iter().all(|wanted| allowed.iter().any(|allowed| scope::covers(allowed, wanted)))
}

pub(super) fn issuer(issuer: &TrustedIssuer, other: Option<&TrustedIssuer>) -> Terms {
    let object = ObjectKey::new(ObjectKind::TrustedIssuer, &issuer.issuer);
    let mut terms = Terms::new(object, &issuer.name, Some(issuer.id.to_string()));

    terms.permit_if_on("enabled", issuer.enabled);
    terms.permit("jwks", issuer.keys.iter().map(|named| &named.key));
    terms.permit("jwks_uri", issuer.keys.is_empty().then_some(&issuer.jwks_uri));
    terms.permit("audiences", &issuer.audiences);
    terms.permit("algorithms", &issuer.algorithms);
    terms.permit_if("single_use", !issuer.single_use);
    terms.permit_if("dedicated", issuer.dedicated);
    terms.permit_up_to("max_age_seconds", issuer.max_age_s, other.map(|other| other.max_age_s));
    terms
}

pub(super) fn resource(resource: &ProtectedResource, other: Option<&ProtectedResource>) -> Terms {
    let object = ObjectKey::new(ObjectKind::Resource, &folded_name(&resource.name));
    let mut terms = Terms::new(object, &resource.name, Some(resource.id.to_string()));

    terms.permit("identifier", [&resource.key]);
    terms.permit("agent", resource.agent);
    terms.permit("scopes", resource.scopes.iter().map(|scope| &scope.name));
    terms.permit("person_claims", &resource.person_claims);
    terms.permit_up_to("token_ttl", resource.token_ttl_s, other.map(|other| other.token_ttl_s));

    let callable = resource.tools.iter().flatten().filter(|tool| !tool.hidden);
    terms.permit("tools", callable.map(|tool| (&tool.name, &tool.scope)));
    terms.permit_if("tools", resource.tools.is_none());
    terms.no_wider_if("tools", other.is_some_and(|other| other.tools.is_none()));
    if let Some(tools) = &resource.tools
        && let Some(others) = other.and_then(|other| other.tools.as_ref())
    {
        terms.permit_schemas(tools, others);
    }

    match &resource.allowed_people {
        AllowedPeople::Nobody(()) => {}
        AllowedPeople::Everyone(()) => terms.permit_list("allowed_people", None),
        AllowedPeople::Groups(groups) => terms.permit("allowed_people", groups),
    }
    let is_other_open =
        other.is_some_and(|other| other.allowed_people == AllowedPeople::Everyone(()));
    terms.no_wider_if("allowed_people", is_other_open);
    terms
}

pub(super) fn policy(policy: &Policy, other: Option<&Policy>) -> Terms {
    let object = ObjectKey::new(ObjectKind::Policy, &policy.name);
    let mut terms = Terms::new(object, &policy.name, Some(policy.id.to_string()));

    let (allowing, restricting): (Vec<&Rule>, Vec<&Rule>) =
        policy.rules.iter().partition(|rule| matches!(rule.effect, Effect::Allow(_)));
    let allows = policy.is_active && !allowing.is_empty();
    let restricts = policy.is_active && !restricting.is_empty();
    terms.no_wider_if(EXISTENCE, !allows);
    terms.permit_if(IS_ACTIVE, allows);
    terms.restrict(IS_ACTIVE, restricts.then_some(policy.id));

    let is_priority_wider = other
        .is_some_and(|other| if policy.priority > other.priority { allows } else { restricts });
    terms.permit("priority", [policy.priority]);
    terms.no_wider_if("priority", !is_priority_wider);

    // Rules can be large, so hash them only if they change.
    if other.is_none_or(|other| other.rules != policy.rules) {
        terms.permit("rules", allowing);
        terms.restrict("rules", restricting);
    }
    terms
}

pub(super) fn webhook(webhook: &Webhook, other: Option<&Webhook>) -> Terms {
    let id = webhook.id.to_string();
    let name = webhook.name.as_ref().unwrap_or(&id);
    let mut terms = Terms::new(ObjectKey::new(ObjectKind::Webhook, name), name, Some(id.clone()));

    let is_turned_off = matches!(webhook.disabled, Some((DisabledReason::Requested, _)));
    terms.permit_if_on("enabled", !is_turned_off);
    terms.permit_if("include_arguments", webhook.include_arguments);

    if !webhook.format.is_chat() {
        terms.permit("url", [&webhook.url]);
    } else if other.is_some() {
        // The URL is sealed, so an old one cannot be recognized. Protect its replacement instead.
        terms.restrict("url", [webhook.secret.version]);
    }
    terms
}

pub(super) fn settings(settings: &Settings) -> Terms {
    let name = ObjectKind::Settings.as_str();
    let mut terms = Terms::new(ObjectKey::new(ObjectKind::Settings, name), name, None);

    terms.permit_if("default_effect", settings.default_effect == DefaultEffect::Allow);
    terms.permit_if("verify_requires_target", !settings.verify_requires_target);
    terms.permit_if("registered_resources_only", !settings.registered_resources_only);
    terms.permit_if("record_client_address", !settings.record_client_address);
    terms.permit_if("clients.dynamic_registration", settings.clients.dynamic_registration);
    terms.permit_list("clients.documents", settings.clients.documents.as_deref());
    terms.permit_list("clients.redirects", settings.clients.redirects.as_deref());
    terms
}
