//! The credentials that a person or an API key may know besides its own, each with its remedy.

use std::{borrow::Cow, sync::Arc};

use authrai_core::{
    Sponsor,
    agent::AgentStatus,
    change_set::Suspension,
    cluster::TrustAnchor,
    id::{Environment, Tenant},
    person::{Person, PersonStatus},
};
use authrai_http::objects::Object;
use serde::Serialize;
use utoipa::ToSchema;

use super::Footprint;
use crate::{limits::SEEN_SECRETS_MAX, schema};

/// What to rotate or review when a person leaves or a key leaks. Includes what was done with any credential or role that came from it.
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
    /// Resources whose `upstream` or gateway secret it set.
    pub resources: Vec<SeenSecret>,
    /// People whose sign-in link it has seen, or who have a session or grant from such a link.
    pub sessions: Vec<SeenSecret>,
    /// People whom it assigned a role, reactivated or may have unblocked.
    pub people: Vec<SeenSecret>,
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
    pub(super) is_contained: bool,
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
        let [
            api_keys,
            agents,
            trusted_issuers,
            identity_providers,
            webhooks,
            resources,
            sessions,
            people,
        ] = self.exposures().map(|mut all| {
            // An object can have several such identities, sessions or roles.
            all.dedup_by_key(|exposure| (exposure.object.ulid(), exposure.remedy));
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
            resources,
            sessions,
            people,
            has_more,
        }
    }

    /// Returns whether any credential or live token derives from the party.
    pub fn has_traces(self) -> bool {
        let mut tokens =
            self.tenants().flat_map(|tenant| self.state.live_tokens(tenant, self.at / 1000));
        self.exposures().iter().any(|list| !list.is_empty())
            || tokens.any(|token| self.reaches_token(token))
    }

    /// Returns one list per field of [`SeenSecrets`].
    pub(super) fn exposures(self) -> [Vec<Exposure<'a>>; 8] {
        [
            self.api_keys().collect(),
            self.agents().collect(),
            self.trusted_issuers().collect(),
            self.identity_providers().collect(),
            self.webhooks().collect(),
            self.resources().collect(),
            self.other_people().flat_map(|person| self.sign_ins(person)).collect(),
            self.people(),
        ]
    }

    fn api_keys(self) -> impl Iterator<Item = Exposure<'a>> {
        self.usable_keys().flat_map(move |key| {
            let outlives = self.reaches(&key.secret_set_by) && !self.sponsors(key);
            let disable = Some(Suspension::DisableApiKey(key.id));
            let remedy = (outlives, "Rotate it without a grace period.", disable);
            exposures((Object::ApiKey(key), key.tenant, key.enabled), [remedy])
        })
    }

    fn agents(self) -> impl Iterator<Item = Exposure<'a>> {
        self.tenants().flat_map(move |it| self.state.agents.unrevoked(it)).flat_map(move |agent| {
            let set_jwks = self.reaches(&agent.keys_set_by) && !agent.client.keys.is_empty();
            let pause = Some(Suspension::PauseAgent(agent.id));
            let remedies = [
                (
                    self.reaches(&agent.secret_set_by),
                    "Rotate its key, and revoke its tokens.",
                    pause,
                ),
                (set_jwks, "Replace every key in its jwks, and revoke its tokens.", pause),
                (
                    self.reaches(&agent.redirects_set_by),
                    "Check that only you control its redirect_uris.",
                    pause,
                ),
            ];
            let identities = self.state.identities.list(&agent.id).flat_map(move |it| {
                let remedy = "Remove any workload identity that you do not recognize or control.";
                let remove = Some(Suspension::RemoveIdentity((agent.id, it.id)));
                let is_known =
                    self.reaches(&it.set_by) && self.state.trusted_issuers.contains(&it.issuer);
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
            let is_known = self.reaches(&it.set_by);
            exposures(
                (Object::TrustedIssuer(it), it.tenant, it.enabled),
                [(is_known, remedy, disable)],
            )
        })
    }

    fn identity_providers(self) -> impl Iterator<Item = Exposure<'a>> {
        self.state.identity_providers.list(&self.org).flat_map(move |it| {
            let (object, tenant) = (Object::IdentityProvider(it), Tenant::live(it.org));
            let of_sign_in = [
                (
                    self.reaches(&it.keys_set_by),
                    "Check that only you control its issuer, its keys and the accounts that it admits.",
                    Some(Suspension::DisableProvider(it.id)),
                ),
                (
                    it.settings.sealed_client_secret.is_some() && self.reaches(&it.client_secret_set_by),
                    "Replace its client secret.",
                    None,
                ),
            ];
            // SCIM works even while the provider is disabled.
            let of_scim = (
                it.scim_secret_hash.is_some() && self.reaches(&it.scim_secret_set_by),
                "Replace its SCIM secret.",
                Some(Suspension::RemoveScimSecret(it.id)),
            );
            let sign_in = exposures((object, tenant, it.settings.enabled), of_sign_in);
            sign_in.chain(exposures((object, tenant, true), [of_scim]))
        })
    }

    fn webhooks(self) -> impl Iterator<Item = Exposure<'a>> {
        self.tenants().flat_map(move |it| self.state.webhooks.list(&it)).flat_map(move |it| {
            let (object, is_chat) = (Object::Webhook(it), it.format.is_chat());
            let remedy = match is_chat {
                true => "Replace its URL, and remove the old one in the chat service.",
                false => "Check that only you control its URL.",
            };
            let of_url =
                (self.reaches(&it.url_set_by), remedy, Some(Suspension::DisableWebhook(it.id)));
            // Disabling the webhook would not stop anyone from forging its messages.
            let remedy = "Rotate its signing secret without a grace period.";
            let of_secret = (!is_chat && self.reaches(&it.secret_set_by), remedy, None);
            // Lifting a restore's suspension would turn it back on.
            let works =
                it.disabled.is_none() || self.state.is_suspended(TrustAnchor::Webhook(it.id));
            let url = exposures((object, it.tenant, works), [of_url]);
            url.chain(exposures((object, it.tenant, true), [of_secret]))
        })
    }

    fn resources(self) -> impl Iterator<Item = Exposure<'a>> {
        let all = self.tenants().flat_map(move |tenant| self.state.resources.list(&tenant));
        all.flat_map(move |resource| {
            let secret = resource.gateway_secret.as_ref();
            let of_secret = (
                secret.is_some_and(|secret| self.reaches(&secret.set_by)),
                "Replace its gateway secret.",
                Some(Suspension::RemoveGatewaySecret(resource.id)),
            );
            let of_upstream = (
                self.reaches(&resource.upstream_set_by),
                "Check its upstream's URL and endpoints, and replace any client secret.",
                Some(Suspension::RemoveUpstream(resource.id)),
            );
            exposures((Object::Resource(resource), resource.tenant, true), [of_secret, of_upstream])
        })
    }

    /// Lists a person's link, sessions and grants that derive from the party.
    fn sign_ins(self, person: &'a Arc<Person>) -> Vec<Exposure<'a>> {
        let Self { state, at, .. } = self;

        let mut found = Vec::new();
        if let Some(link) = &person.sign_in_link
            && self.reaches_sign_in(&link.issuers, &link.sponsors)
            && at < link.expires_at
            && (state.sponsors_hold(&link.sponsors) || !self.backs_any(&link.sponsors))
        {
            found.push(SignIn {
                sponsors: &link.sponsors,
                is_current: true,
                environment: Environment::Live,
                end: Suspension::RemoveSignInLink(person.id),
            });
        }
        for session in state.sessions.list(&person.id) {
            if self.reaches_sign_in(&session.link_issuers, &session.sponsors) {
                found.push(SignIn {
                    sponsors: &session.sponsors,
                    is_current: session.epoch == person.epoch && at < session.expires_at,
                    environment: Environment::Live,
                    end: Suspension::EndSession((person.id, session.id)),
                });
            }
        }
        for grant in state.grants.of_person(person.id) {
            if self.reaches_sign_in(&grant.link_issuers, &grant.sponsors) {
                found.push(SignIn {
                    sponsors: &grant.sponsors,
                    is_current: grant.epoch == person.epoch && at < grant.expires_at,
                    environment: grant.tenant.environment,
                    end: Suspension::EndGrant((person.id, grant.id)),
                });
            }
        }

        // This includes sign-ins whose sponsoring key is disabled, since enabling it revives them.
        let lasting =
            found.iter().filter(|sign_in| sign_in.is_current && !self.backs_any(sign_in.sponsors));
        let mut exposures: Vec<_> = lasting
            .map(|sign_in| Exposure {
                object: Object::Person(person),
                environment: sign_in.environment,
                remedy: "Revoke their tokens: their link, role or client came from an exposed credential.",
                is_contained: false,
                suspension: Some(sign_in.end),
            })
            .collect();

        if exposures.is_empty() && !found.is_empty() {
            let works = found
                .iter()
                .any(|sign_in| sign_in.is_current && state.sponsors_hold(sign_in.sponsors));
            exposures.push(Exposure {
                object: Object::Person(person),
                environment: Environment::Live,
                remedy: "Their session ends with whoever issued the link. Send a new one if you know them.",
                is_contained: !works,
                suspension: None,
            });
        }
        exposures
    }

    fn people(self) -> Vec<Exposure<'a>> {
        let tenant = Tenant::live(self.org);
        let statuses = [PersonStatus::Active, PersonStatus::Suspended];
        let people =
            statuses.into_iter().flat_map(|status| self.state.people.list(&(self.org, status)));

        let mut found = Vec::new();
        for person in people {
            let object = Object::Person(person);
            for (role, set_by) in &person.roles_set_by {
                let remove = Some(Suspension::RemoveRole((person.id, *role)));
                let remedy = (self.reaches(set_by), "Review their assigned roles.", remove);
                found.extend(exposures((object, tenant, true), [remedy]));
            }

            // The next sync could lift a suspension by SCIM.
            let works = person.status == PersonStatus::Active || person.is_suspended_by_scim;
            let remedy = (
                self.reaches(&person.readmitted_by),
                "Check that they should have access: they may have been suspended or blocked before.",
                Some(Suspension::SuspendPerson(person.id)),
            );
            found.extend(exposures((object, tenant, works), [remedy]));
        }
        found
    }
}

/// A sign-in link, session or grant.
struct SignIn<'a> {
    sponsors: &'a [Sponsor],
    /// Whether it has neither expired nor been revoked with its person.
    is_current: bool,
    environment: Environment,
    end: Suspension,
}
