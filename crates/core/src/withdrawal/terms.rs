//! Reduces an object to what it permits and what it restricts.
//!
//! Each object is destructured without `..`, so adding a field causes a compile error until the
//! field is handled here. A field is ignored only if configuration files cannot change it, or if it
//! is just a label.
//!
//! Terms are stored, so a [`crate::Since`] field must add none unless it is used on one side of the
//! change. Otherwise, an older release would store different terms. `permit_if_changed` is safe.
//!
//! Throughout this module, `other` is the version of the object on the other side of the change.

use std::collections::BTreeMap;

use authrai_token::{PublicKey, scope};
use serde::Serialize;

use super::records::{Fingerprint, ObjectKey, ObjectKind, fingerprint};
use crate::{
    State,
    agent::{Agent, AgentStatus, ClientSettings},
    organization::{Clients, DefaultEffect, Settings},
    policy::{Effect, Policy, Rule},
    protected_resource::{AllowedPeople, ProtectedResource, Tool, folded_name},
    trust::{Identity, TrustedIssuer},
    webhook::{DisabledReason, Selector, Webhook},
};

/// The field name for the permit that represents an object's existence.
pub(super) const EXISTENCE: &str = "name";

/// The field name for a policy's active status. Being active counts as a restriction unless the
/// policy has only allow rules.
pub(super) const IS_ACTIVE: &str = "is_active";

/// An object's terms before or after a change. Each term maps to its API field.
pub(super) struct Terms {
    pub(super) object: ObjectKey,
    pub(super) name: String,
    pub(super) id: Option<String>,
    pub(super) permits: BTreeMap<Fingerprint, &'static str>,
    pub(super) restrictions: BTreeMap<Fingerprint, &'static str>,
    /// The fields that grant no more access than they do in the object's other version, even if
    /// their terms differ.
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

    /// Returns the permit that represents being enabled, as opposed to paused or disabled. The
    /// permit includes the object's ID, because objects with the same name share a record.
    pub(super) fn permit_to_be_on(&self) -> Fingerprint {
        fingerprint(&("on", &self.id))
    }

    fn permit_if_on(&mut self, field: &'static str, is_on: bool) {
        if is_on {
            self.permits.insert(self.permit_to_be_on(), field);
        }
    }

    fn permit_if_changed<T: Serialize + Eq>(&mut self, field: &'static str, value: &T, other: &T) {
        if value != other {
            self.permit(field, [value]);
        }
    }

    /// Adds the agent fields that policies can read. Any value might be matched by an allow rule,
    /// so values count as permits. Any metadata key might be matched by a deny rule, so keys count
    /// as restrictions.
    fn add_attributes(&mut self, agent: &Agent, other: Option<&Agent>) {
        let Agent {
            name,
            owner,
            description,
            model_provider,
            model_name,
            framework,
            metadata,
            // Handled by the `agent` function.
            status: _,
            require_signature: _,
            public_key: _,
            secret_hash: _,
            client: _,
            // Configuration files cannot change these.
            id: _,
            tenant: _,
            token_epoch: _,
            key_epoch: _,
            created_at: _,
            updated_at: _,
            revoked_at: _,
            is_host: _,
            document_redirects: _,
            secret_set_by: _,
            keys_set_by: _,
            redirects_set_by: _,
        } = agent;
        let Some(other) = other else {
            self.permit("owner", [owner]);
            return;
        };

        self.permit_if_changed("name", name, &other.name);
        self.permit_if_changed("owner", owner, &other.owner);
        self.permit_if_changed("description", description, &other.description);
        self.permit_if_changed("model_provider", model_provider, &other.model_provider);
        self.permit_if_changed("model_name", model_name, &other.model_name);
        self.permit_if_changed("framework", framework, &other.framework);

        if *metadata != other.metadata {
            self.permit("metadata", metadata);
            self.restrict("metadata", metadata.keys());
        }
    }

    /// Adds a tool's terms, including the fields that control how rules, reviewers and auditors see
    /// its calls.
    fn add_tool(&mut self, tool: &Tool, other: Option<&Tool>) {
        let Tool { name, scope, hidden, signature, units, summary, audit_arguments, title: _ } =
            tool;
        if !hidden {
            self.permit("tools", [(name, scope)]);
        }

        let Some(other) = other else { return };
        if other.signature.is_some() {
            self.permit_if_changed("input_schema", &(name, signature), &(name, &other.signature));
        }
        self.permit_if_changed("units", &(name, units), &(name, &other.units));
        self.permit_if_changed("summary", &(name, summary), &(name, &other.summary));
        self.permit_if_changed(
            "audit_arguments",
            &(name, audit_arguments),
            &(name, &other.audit_arguments),
        );
    }

    /// Adds a permit for each list item. An absent list counts as a separate permit.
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
        if condition {
            self.no_wider.push(field);
        }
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
    if agent.secret_hash.is_none() {
        terms.permit("jwks", [PublicKey::Ed25519(agent.public_key)]);
    }

    // Pausing an agent must stay cheap, so skip the client settings if they are unchanged.
    let namesake = other.filter(|other| other.name == agent.name);
    if namesake.is_some_and(|other| other.client == *client) {
        return terms;
    }

    let ClientSettings {
        ref keys,
        ref allowed_scope,
        ref default_scope,
        max_delegation_depth,
        ref redirect_uris,
        public_client,
        ref metadata_url,
    } = *client;

    // Ignore the `kid`, so that a leaked key cannot be added back under a new one.
    terms.permit("jwks", keys.iter().map(|named| &named.key));
    terms.permit("redirect_uris", redirect_uris);
    terms.permit("metadata_url", metadata_url);
    terms.permit_if("public_client", public_client);
    terms.permit_list("allowed_scope", allowed_scope.as_deref());
    terms.no_wider_if("allowed_scope", other.is_some_and(|other| has_scopes_of(other, agent)));

    if let Some(other) = other.map(|other| &other.client) {
        terms.permit_if_changed("default_scope", default_scope, &other.default_scope);
    }

    let other_depth = other.map(|other| other.client.max_delegation_depth);
    terms.permit_up_to("max_delegation_depth", max_delegation_depth, other_depth);

    if namesake.is_none() {
        for identity in state.identities.list(&agent.id) {
            terms.permit_identity(state, identity);
        }
    }
    terms
}

fn has_scopes_of(agent: &Agent, other: &Agent) -> bool {
    let Some(allowed) = &agent.client.allowed_scope else { return true };
    let Some(others) = &other.client.allowed_scope else { return false };
    others.iter().all(|name| allowed.iter().any(|allowed| scope::covers(allowed, name)))
}

pub(super) fn issuer(trusted: &TrustedIssuer, other: Option<&TrustedIssuer>) -> Terms {
    let TrustedIssuer {
        id,
        ref name,
        ref issuer,
        ref audiences,
        ref keys,
        ref jwks_uri,
        ref algorithms,
        max_age_s,
        single_use,
        enabled,
        dedicated,
        tenant: _,
        kind: _,
        epoch: _,
        created_at: _,
        updated_at: _,
        skipped_keys: _,
        set_by: _,
    } = *trusted;
    let object = ObjectKey::new(ObjectKind::TrustedIssuer, issuer);
    let mut terms = Terms::new(object, name, Some(id.to_string()));

    terms.permit_if_on("enabled", enabled);
    terms.permit("jwks", keys.iter().map(|named| &named.key));
    terms.permit("jwks_uri", keys.is_empty().then_some(jwks_uri));
    terms.permit("audiences", audiences);
    terms.permit("algorithms", algorithms);
    terms.permit_if("single_use", !single_use);
    terms.permit_if("dedicated", dedicated);
    terms.permit_up_to("max_age_seconds", max_age_s, other.map(|other| other.max_age_s));
    terms
}

pub(super) fn resource(resource: &ProtectedResource, other: Option<&ProtectedResource>) -> Terms {
    let ProtectedResource {
        id,
        ref key,
        ref name,
        ref scopes,
        ref default_scope,
        token_format,
        agent,
        token_ttl_s,
        ref person_claims,
        ref tools,
        ref allowed_people,
        ref upstream,
        upstream_set_by: _,
        gateway_secret: _,
        tenant: _,
        identifier: _,
        documentation: _,
        moves: _,
        created_at: _,
        updated_at: _,
    } = *resource;
    let object = ObjectKey::new(ObjectKind::Resource, &folded_name(name));
    let mut terms = Terms::new(object, name, Some(id.to_string()));

    terms.permit("identifier", [key]);
    terms.permit("agent", agent);
    terms.permit("upstream", upstream.iter().map(|upstream| &upstream.settings));
    terms.permit("scopes", scopes.iter().map(|scope| &scope.name));
    terms.permit("person_claims", person_claims);
    terms.permit_up_to("token_ttl", token_ttl_s, other.map(|other| other.token_ttl_s));

    if let Some(other) = other {
        terms.permit_if_changed("default_scope", default_scope, &other.default_scope);
        terms.permit_if_changed("token_format", &token_format, &other.token_format);
    }

    terms.permit_if("tools", tools.is_none());
    terms.no_wider_if("tools", other.is_some_and(|other| other.tools.is_none()));

    let other_tools = other.and_then(|other| other.tools.as_deref()).unwrap_or_default();
    let by_name: BTreeMap<_, _> = other_tools.iter().map(|tool| (&tool.name, tool)).collect();
    for tool in tools.iter().flatten() {
        terms.add_tool(tool, by_name.get(&tool.name).copied());
    }

    match allowed_people {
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
    let Policy {
        id,
        ref name,
        priority,
        ref rules,
        is_active,
        tenant: _,
        description: _,
        steps: _,
        created_at: _,
        updated_at: _,
        revision: _,
    } = *policy;
    let object = ObjectKey::new(ObjectKind::Policy, name);
    let mut terms = Terms::new(object, name, Some(id.to_string()));

    let (allowing, restricting): (Vec<&Rule>, Vec<&Rule>) =
        rules.iter().partition(|rule| matches!(rule.effect, Effect::Allow(_)));
    let allows = is_active && !allowing.is_empty();
    let restricts = is_active && !restricting.is_empty();
    terms.no_wider_if(EXISTENCE, !allows);
    terms.permit_if(IS_ACTIVE, allows);
    terms.restrict(IS_ACTIVE, restricts.then_some(id));

    let is_priority_wider =
        other.is_some_and(|other| if priority > other.priority { allows } else { restricts });
    terms.permit("priority", [priority]);
    terms.no_wider_if("priority", !is_priority_wider);

    // Rules can be large, so hash them only if they change.
    if other.is_none_or(|other| other.rules != *rules) {
        terms.permit("rules", allowing);
        terms.restrict("rules", restricting);
    }
    terms
}

pub(super) fn webhook(webhook: &Webhook, other: Option<&Webhook>) -> Terms {
    let Webhook {
        id,
        ref name,
        ref url,
        format,
        include_arguments,
        ref events,
        ref selector,
        ref secret,
        disabled,
        tenant: _,
        past: _,
        description: _,
        previous: _,
        created_at: _,
        updated_at: _,
        missed: _,
        url_set_by: _,
        secret_set_by: _,
    } = *webhook;
    let id = id.to_string();
    let name = name.as_ref().unwrap_or(&id);
    let mut terms = Terms::new(ObjectKey::new(ObjectKind::Webhook, name), name, Some(id.clone()));

    let is_turned_off = matches!(disabled, Some((DisabledReason::Requested, _)));
    terms.permit_if_on("enabled", !is_turned_off);
    terms.permit_if("include_arguments", include_arguments);

    let Selector { resources, approver_groups, include_self_confirmations } = selector.as_ref();
    terms.permit_if("include_self_confirmations", *include_self_confirmations);

    if let Some(other) = other {
        terms.permit_if_changed("events", events, &other.events);
        terms.permit_if_changed("resources", resources, &other.selector.resources);
        terms.permit_if_changed(
            "approver_groups",
            approver_groups,
            &other.selector.approver_groups,
        );
    }

    if !format.is_chat() {
        terms.permit("url", [url]);
    } else if other.is_some() {
        // A chat URL is encrypted, so we cannot tell whether an apply restores an old one. Treat
        // the current URL as a restriction instead, so that replacing it is a conflict.
        terms.restrict("url", [secret.version]);
    }
    terms
}

pub(super) fn settings(settings: &Settings) -> Terms {
    let Settings {
        default_effect,
        verify_requires_target,
        registered_resources_only,
        ref clients,
        record_client_address,
        clients_set_by: _,
    } = *settings;
    let name = ObjectKind::Settings.as_str();
    let mut terms = Terms::new(ObjectKey::new(ObjectKind::Settings, name), name, None);

    terms.permit_if("default_effect", default_effect == DefaultEffect::Allow);
    terms.permit_if("verify_requires_target", !verify_requires_target);
    terms.permit_if("registered_resources_only", !registered_resources_only);
    terms.permit_if("record_client_address", !record_client_address);

    let Clients { documents, dynamic_registration, redirects } = clients;
    terms.permit_if("clients.dynamic_registration", *dynamic_registration);
    terms.permit_list("clients.documents", documents.as_deref());
    terms.permit_list("clients.redirects", redirects.as_deref());
    terms
}
