//! The credentials that a person or an API key may know besides its own, each with its remedy.

use std::borrow::Cow;

use authrai_core::{
    agent::AgentStatus,
    change_set::Suspension,
    id::{Environment, Tenant},
};
use authrai_http::objects::Object;
use serde::Serialize;
use utoipa::ToSchema;

use super::Footprint;
use crate::{limits::SEEN_SECRETS_MAX, schema};

/// What to rotate or review when a person leaves or a key leaks. Includes what was done through other keys and sign-in links.
#[derive(Debug, Serialize, ToSchema)]
pub struct SeenSecrets {
    /// Keys that keep working on their own, such as adopted ones.
    pub api_keys: Vec<SeenSecret>,
    /// Agents whose secret key, public key, `jwks` or workload identity it set.
    pub agents: Vec<SeenSecret>,
    /// Trusted issuers that it added, set keys for, or broadened.
    pub trusted_issuers: Vec<SeenSecret>,
    /// Identity providers whose issuer, keys, sign-in rules, client secret or SCIM secret it set.
    pub identity_providers: Vec<SeenSecret>,
    /// Webhooks whose URL or signing secret it set.
    pub webhooks: Vec<SeenSecret>,
    /// People whose sign-in link it has seen, or who have a session or grant from such a link.
    pub sessions: Vec<SeenSecret>,
    /// Whether any list was truncated to 100 items. Rotate those, then request the list again.
    pub has_more: bool,
}

/// An object whose credential someone else may hold. It is listed once per remedy.
#[derive(Debug, Serialize, ToSchema)]
pub struct SeenSecret {
    #[serde(flatten)]
    pub object: AffectedObject,
    /// How to fix it.
    pub remedy: &'static str,
    /// Whether the object is already paused or disabled. Apply the remedy before you turn it on again.
    pub contained: bool,
}

/// An object that a person's departure or a leaked key affects.
#[derive(Debug, Serialize, ToSchema)]
pub struct AffectedObject {
    /// The object's ID.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its environment; `live` if both share it.
    pub environment: schema::Environment,
}

impl AffectedObject {
    pub(super) fn new(object: Object<'_>, environment: Environment) -> Self {
        let name = object.label().map_or_else(|| object.id(), Cow::into_owned);
        Self { id: object.id(), name, environment: schema::Environment(environment.as_str()) }
    }
}

/// Collects one list, and sets `has_more` if it is truncated.
pub(super) fn capped<T>(mut items: impl Iterator<Item = T>, has_more: &mut bool) -> Vec<T> {
    let first = items.by_ref().take(SEEN_SECRETS_MAX).collect();
    *has_more |= items.next().is_some();
    first
}

/// A credential that the party may know.
pub(super) struct Exposure<'a> {
    pub(super) object: Object<'a>,
    pub(super) environment: Environment,
    remedy: &'static str,
    is_contained: bool,
    /// What stops the credential from working, unless it is contained or only its owner can.
    pub(super) suspension: Option<Suspension>,
}

/// Whether a remedy applies, its text, and what contains the credential meanwhile.
type Remedy = (bool, &'static str, Option<Suspension>);

/// Lists `object` once per remedy that applies. `works` is false if it is already turned off.
fn exposures<const N: usize>(
    (object, tenant, works): (Object<'_>, Tenant, bool),
    remedies: [Remedy; N],
) -> impl Iterator<Item = Exposure<'_>> {
    remedies.into_iter().filter(|(applies, ..)| *applies).map(move |(_, remedy, suspension)| {
        let (environment, suspension) = (tenant.environment, suspension.filter(|_| works));
        Exposure { object, environment, remedy, is_contained: !works, suspension }
    })
}

impl<'a> Footprint<'a> {
    /// Lists what to rotate or review.
    pub fn secrets_seen(self) -> SeenSecrets {
        let mut has_more = false;
        let [api_keys, agents, trusted_issuers, identity_providers, webhooks, sessions] =
            self.exposures().map(|mut all| {
                // An agent can have several such identities.
                all.dedup_by_key(|it| (it.object.ulid(), it.remedy));
                let described = all.into_iter().map(|it| SeenSecret {
                    object: AffectedObject::new(it.object, it.environment),
                    remedy: it.remedy,
                    contained: it.is_contained,
                });
                capped(described, &mut has_more)
            });
        SeenSecrets {
            api_keys,
            agents,
            trusted_issuers,
            identity_providers,
            webhooks,
            sessions,
            has_more,
        }
    }

    /// Returns one list per field of [`SeenSecrets`].
    pub(super) fn exposures(self) -> [Vec<Exposure<'a>>; 6] {
        [
            self.api_keys().collect(),
            self.agents().collect(),
            self.trusted_issuers().collect(),
            self.identity_providers().collect(),
            self.webhooks().collect(),
            self.sessions().collect(),
        ]
    }

    fn api_keys(self) -> impl Iterator<Item = Exposure<'a>> {
        self.usable_keys().flat_map(move |key| {
            let outlives = self.is_among(&key.secret_set_by) && !self.sponsors(key);
            let disable = Some(Suspension::DisableApiKey(key.id));
            let remedy = (outlives, "Rotate it without a grace period.", disable);
            exposures((Object::ApiKey(key), key.tenant, key.enabled), [remedy])
        })
    }

    fn agents(self) -> impl Iterator<Item = Exposure<'a>> {
        self.tenants().flat_map(move |it| self.state.agents.unrevoked(it)).flat_map(move |agent| {
            let knows = |set_by| self.knows(set_by, agent.updated_at);
            let set_jwks = knows(&agent.keys_set_by) && !agent.client.keys.is_empty();
            let pause = Some(Suspension::PauseAgent(agent.id));
            let remedies = [
                (knows(&agent.secret_set_by), "Rotate its key, and revoke its tokens.", pause),
                (set_jwks, "Replace every key in its jwks, and revoke its tokens.", pause),
            ];
            let identities = self.state.identities.list(&agent.id).flat_map(move |it| {
                let remedy = "Remove any workload identity that you do not recognize or control.";
                let remove = Some(Suspension::RemoveIdentity((agent.id, it.id)));
                let is_known = self.knows(&it.set_by, it.created_at)
                    && self.state.trusted_issuers.contains(&it.issuer);
                exposures((Object::Agent(agent), agent.tenant, true), [(is_known, remedy, remove)])
            });
            let works = agent.status == AgentStatus::Active;
            exposures((Object::Agent(agent), agent.tenant, works), remedies).chain(identities)
        })
    }

    fn trusted_issuers(self) -> impl Iterator<Item = Exposure<'a>> {
        let all = self.tenants().flat_map(move |it| self.state.trusted_issuers.list(&it));
        all.flat_map(move |it| {
            let remedy = "Check that only you control its URLs and keys.";
            let disable = Some(Suspension::DisableIssuer(it.id));
            let is_known = self.knows(&it.set_by, it.updated_at);
            exposures(
                (Object::TrustedIssuer(it), it.tenant, it.enabled),
                [(is_known, remedy, disable)],
            )
        })
    }

    fn identity_providers(self) -> impl Iterator<Item = Exposure<'a>> {
        self.state.identity_providers.list(&self.org).flat_map(move |it| {
            let knows = |set_by| self.knows(set_by, it.updated_at);
            let (object, tenant) = (Object::IdentityProvider(it), Tenant::live(it.org));
            let of_sign_in = [
                (
                    knows(&it.keys_set_by),
                    "Check that only you control its issuer, its keys and the accounts that it admits.",
                    Some(Suspension::DisableProvider(it.id)),
                ),
                (
                    it.settings.sealed_client_secret.is_some() && knows(&it.client_secret_set_by),
                    "Replace its client secret.",
                    None,
                ),
            ];
            // SCIM works even while the provider is disabled.
            let of_scim = (
                it.scim_secret_hash.is_some() && knows(&it.scim_secret_set_by),
                "Replace its SCIM secret.",
                Some(Suspension::RemoveScimSecret(it.id)),
            );
            let sign_in = exposures((object, tenant, it.settings.enabled), of_sign_in);
            sign_in.chain(exposures((object, tenant, true), [of_scim]))
        })
    }

    fn webhooks(self) -> impl Iterator<Item = Exposure<'a>> {
        self.tenants().flat_map(move |it| self.state.webhooks.list(&it)).flat_map(move |it| {
            let knows = |set_by| self.knows(set_by, it.updated_at);
            let (object, is_chat) = (Object::Webhook(it), it.format.is_chat());
            let remedy = match is_chat {
                true => "Replace its URL, and remove the old one in the chat service.",
                false => "Check that only you control its URL.",
            };
            let of_url = (knows(&it.url_set_by), remedy, Some(Suspension::DisableWebhook(it.id)));
            // Disabling the webhook would not stop anyone from forging its messages.
            let remedy = "Rotate its signing secret without a grace period.";
            let of_secret = (!is_chat && knows(&it.secret_set_by), remedy, None);
            let url = exposures((object, it.tenant, it.disabled.is_none()), [of_url]);
            url.chain(exposures((object, it.tenant, true), [of_secret]))
        })
    }

    fn sessions(self) -> impl Iterator<Item = Exposure<'a>> {
        let Self { state, at, .. } = self;
        self.local_people().flat_map(move |other| {
            let sessions = state.sessions.list(&other.id).filter(|it| self.is_among(&it.link_issuers));
            let sessions = sessions.map(|it| (&it.sponsors, state.person_of(it, at).is_some()));
            let grants = state.grants.of_person(other.id).filter(|it| self.is_among(&it.link_issuers));
            let link = other.sign_in_link.iter().filter(|it| {
                self.is_among(&it.issuers) && at < it.expires_at && state.sponsors_hold(&it.sponsors)
            });
            let all = Vec::from_iter(
                link.map(|it| (&it.sponsors, true))
                    .chain(sessions)
                    .chain(grants.map(|it| (&it.sponsors, state.is_live(it, at)))),
            );
            let outlives = all.iter().any(|(sponsors, works)| {
                *works && !sponsors.iter().any(|it| self.backs(it.party))
            });
            let remedy = match outlives {
                true => "Revoke their tokens: their link came from a key whose secret is exposed.",
                false => "Their session ends with whoever issued the link. Send a new one if you know them.",
            };
            let sign_out = outlives.then_some(Suspension::SignOut(other.id));
            let works = all.iter().any(|(_, works)| *works);
            exposures((Object::Person(other), Tenant::live(other.org), works), [(!all.is_empty(), remedy, sign_out)])
        })
    }
}
