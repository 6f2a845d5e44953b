//! Lists every kind of snapshot record. A macro generates the code that writes, restores and checks
//! snapshots from this list.
//!
//! Snapshots contain no indexes, since those can be rebuilt from the records.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis, Party, Seconds, State,
    agent::Agent,
    api_key::ApiKey,
    approval::Approval,
    audit::{ChainState, LogKeys, Retention},
    billing::{EventDay, Plan, TokenCount},
    call::{Attempt, AttemptId, ReportedPage},
    capacity::{Capacity, Writer},
    cluster::{Restoration, TrustAnchor},
    codec::stored_enum,
    collections::Record as _,
    dns_domain::{DnsDomain, DomainStatus},
    grant::Grant,
    id::{AgentId, ApiKeyId, OrgId, Tenant, TokenId, WebhookId},
    idempotency::IdempotencyRecord,
    identity_provider::IdentityProvider,
    key_file::KeyVersions,
    mark::Mark,
    operator_key::OperatorKey,
    organization::{
        DefaultOrganization, Deletion, Organization, OrganizationStatus, Removed, Settings,
    },
    person::Person,
    policy::{Policy, ThrottleKey, Window},
    protected_resource::{ProtectedResource, TargetRevocation},
    scim_user::ScimUser,
    session::Session,
    signing_key::SigningKey,
    token::{DenialReason, DenialSeries, RequestId, TokenBlock, TokenContext},
    trust::{Identity, TrustedIssuer},
    webhook::{Delivery, OpenRetry, Outbox, Progress, Webhook},
};

/// A record's sort position in a snapshot: (row, key).
pub(super) type Place = (u8, Vec<u8>);

/// Declares the records in the order in which they are written and restored. A new row can go
/// anywhere, whatever its tag, but existing rows must keep their order.
///
/// Each row has a tag, name and type, followed by:
///
/// 1. an iterator over the state's records of this kind, in key order;
/// 2. the key, as order-preserving bytes;
/// 3. a statement that inserts the record into a state (omitted for tokens, which
///    [`crate::token::RestoredTokens`] bulk-loads);
/// 4. optionally `needs`: a condition on earlier records, and the error if it is false;
/// 5. optionally `unique`: lookups that must find no other record, and the error if they do.
macro_rules! contents {
    (
        $state:ident, $no_other:ident;
        $(
            $tag:literal $( (since $since:literal) )? $name:ident($record:pat => $type:ty):
            $all:expr, $key:expr, $insert:expr
            $(, needs $needs:expr, $missing:literal)?
            $(, unique $unique:expr, $double:literal)?;
        )+
    ) => {
        stored_enum! {
            /// A snapshot record.
            #[derive(Debug, Clone, PartialEq, Eq)]
            pub(super) enum Record {
                $(
                    #[doc = concat!("See the row `", stringify!($name), "`.")]
                    $tag $( (since $since) )? => $name($type),
                )+
                /// The final record. Carries the number of preceding records.
                12 => End(u64),
            }
        }

        /// Numbers the rows.
        enum Row {
            $( $name ),+
        }

        /// Returns all of a state's records in snapshot order.
        pub(super) fn records($state: &State) -> impl Iterator<Item = Record> {
            let all: [Box<dyn Iterator<Item = Record> + '_>; _] =
                [$( Box::new($all.map(Record::$name)) ),+];
            all.into_iter().flatten()
        }

        #[allow(unused_variables, reason = "not every row needs the state or all of the record")]
        impl Record {
            pub(super) fn place(&self, $state: &State) -> Place {
                match self {
                    $( Self::$name($record) => {
                        (Row::$name as u8, AsRef::<[u8]>::as_ref(&$key).to_vec())
                    } )+
                    Self::End(_) => (u8::MAX, Vec::new()),
                }
            }

            /// Checks that `state` contains this record's dependencies and that its unique lookups
            /// find no other record. `no_other` receives each lookup's result: `Some(true)` for
            /// this record, `Some(false)` for another one, and `None` for no match.
            fn check_with(
                &self,
                $state: &State,
                $no_other: fn(Option<bool>) -> bool,
            ) -> Result<(), &'static str> {
                match self {
                    $( Self::$name($record) => {
                        $( ensure($needs, $missing)?; )?
                        $( ensure($unique, $double)?; )?
                    } )+
                    Self::End(_) => {}
                }
                Ok(())
            }

            fn insert(self, $state: &mut State) {
                match self {
                    $( Self::$name($record) => { $insert; } )+
                    Self::End(_) => {}
                }
            }
        }
    };
}

/// The state's singleton values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Singles {
    pub(super) clock: Millis,
    pub(super) next_signing_key: u32,
    pub(super) expired_through: (u32, TokenId),
}

contents! { state, no_other;
    1 Singles(singles => Singles):
        std::iter::once(Singles {
            clock: state.clock,
            next_signing_key: state.signing_keys.next_number,
            expired_through: state.tokens.expired_through,
        }),
        [], {
            state.clock = singles.clock;
            state.signing_keys.next_number = singles.next_signing_key;
            state.tokens.expired_through = singles.expired_through;
        };
    2 Organization(org => Arc<Organization>): state.organizations.values().cloned(),
        org.id.0, state.organizations.insert(org);
    3 ApiKey(key => Arc<ApiKey>): state.api_keys.values().cloned(),
        key.id.0, state.api_keys.insert(key),
        needs state.organizations.contains(&key.tenant.org),
        "an API key of an unknown organization",
        unique key.secrets().iter().flatten().all(|secret| {
            no_other(state.api_keys.by_secret(secret).map(|other| other.id == key.id))
        }), "two API keys with the same secret";
    4 OperatorKey(key => Arc<OperatorKey>): state.operator_keys.values().cloned(),
        key.id.0, state.operator_keys.insert(key),
        unique no_other(state.operator_keys.by_secret(&key.secret_hash).map(|op| op.id == key.id)),
        "two operator keys with the same secret";
    5 RetiredSecret((hash, org, until) => (Hash, OrgId, Millis)):
        state.retired_secrets.secrets.iter().map(|(hash, (org, until))| (*hash, *org, *until)),
        hash, state.retired_secrets.insert(hash, org, until);
    6 Agent(agent => Arc<Agent>): state.agents.values().cloned(),
        agent.id.0, state.agents.insert(agent),
        needs state.organizations.contains(&agent.tenant.org),
        "an agent of an unknown organization";
    7 SigningKey(key => Arc<SigningKey>): state.signing_keys.values().cloned(),
        key.number.to_be_bytes(), state.signing_keys.insert(key),
        needs key.number < state.signing_keys.next_number,
        "a signing key with a number that was not assigned yet",
        unique no_other(state.signing_keys.by_id(key.id).map(|other| other.number == key.number)),
        "two signing keys with the same id";
    8 Tokens(block => TokenBlock): state.token_blocks(),
        block.fingerprints().next().map_or([0; 16], |first| first.id.0), {},
        needs block.fits(state), "a token of an unknown agent, or a listed one that cannot be valid";
    9 TokenRevokedAt((id, at) => (TokenId, Millis)):
        state.tokens.revoked_at.iter().map(|(id, at)| (*id, *at)),
        id.0, state.tokens.revoked_at.insert(id, at),
        needs state.tokens.get(id).is_some_and(|token| token.live.revoked),
        "the revocation time of a token that is unknown or not revoked";
    11 Chain((tenant, chain) => (Tenant, Arc<ChainState>)):
        state.chains.iter().map(|(tenant, chain)| (*tenant, Arc::clone(chain))),
        tenant.chain_key(), state.chains.insert(tenant, chain),
        needs chain.is_well_formed(), "an audit chain whose positions or edges do not fit";
    13 TokenOrigin((id, context) => (TokenId, Arc<TokenContext>)): state.listed_contexts(),
        id.0, state.restore_context(id, context),
        needs state.tokens.get(id).is_some_and(|token| state.tokens.lists.contains(&token.live)),
        "the context of a token that is not listed";
    15 LastToken((id, at) => (AgentId, Seconds)):
        state.agents.last_token.iter().copied(),
        id.0, state.agents.note_token(id, at),
        needs state.agents.contains(id), "the last token of an unknown agent";
    20 Policy(policy => Arc<Policy>): state.policies.values().cloned(),
        policy.id.0, state.policies.insert(policy),
        needs state.organizations.contains(&policy.tenant.org),
        "a policy of an unknown organization";
    21 PolicyEpoch((tenant, epoch) => (Tenant, u64)):
        state.policies.epochs.iter().map(|(tenant, epoch)| (*tenant, *epoch)),
        tenant.chain_key(), state.policies.epochs.insert(tenant, epoch);
    22 ThrottleWindow((key, window) => (ThrottleKey, Window)):
        state.policies.windows().map(|(key, window)| (key.clone(), *window)),
        key.to_sorted_bytes(), state.policies.insert_window(&key, window);
    23 Approval(approval => Arc<Approval>): state.approvals.values().cloned(),
        approval.id.0, state.approvals.insert(approval),
        needs state.agents.contains(&approval.agent), "an approval for an unknown agent";
    24 Nonce((agent, nonce, until) => (AgentId, Hash, Millis)):
        state.nonces.used.iter().map(|((agent, nonce), until)| (*agent, *nonce, *until)),
        [agent.0.as_slice(), nonce].concat(),
        if let Some(tenant) = state.agents.tenant_of(agent) {
            state.nonces.insert(tenant, agent, nonce, until);
        },
        needs state.agents.contains(agent), "a nonce of an unknown agent";
    25 Denied((id, reason, tenant, writer, until) => (RequestId, DenialReason, Tenant, Writer, Millis)):
        state.denials.reasons.iter()
            .map(|(id, ((why, of, writer), until))| (*id, *why, *of, *writer, *until)),
        id, state.denials.insert(id, reason, tenant, writer, until);
    26 DenialSeries(series => Arc<DenialSeries>):
        state.denials.series.iter().map(|(_, series)| Arc::clone(series)),
        [series.tenant.chain_key().as_slice(), &series.key].concat(),
        state.denials.insert_series(series);
    27 DenialBudget((writer, drained_at) => (Writer, Millis)):
        state.denials.budgets.iter().map(|(writer, drained_at)| (*writer, *drained_at)),
        sort_key(writer), state.denials.budgets.insert(writer, drained_at);
    28 Attempt((id, attempt) => (AttemptId, Attempt)):
        state.attempts.admitted.iter().map(|(id, attempt)| (*id, *attempt)),
        id, state.attempts.insert(id, attempt);
    29 (since 2) ReportedPage((tenant, number, page) => (Tenant, u64, Arc<ReportedPage>)):
        state.reported.pages.iter()
            .map(|((tenant, number), page)| (*tenant, *number, Arc::clone(page))),
        [tenant.chain_key().as_slice(), &number.to_be_bytes()].concat(),
        state.reported.insert((tenant, number), page);
    30 Webhook(webhook => Arc<Webhook>): state.webhooks.values().cloned(),
        webhook.id.0, state.webhooks.insert(webhook),
        needs state.organizations.contains(&webhook.tenant.org),
        "a webhook of an unknown organization";
    31 OutboxProgress((id, progress) => (WebhookId, Progress)):
        state.webhooks.outboxes.iter().map(|(id, outbox)| (*id, outbox.progress.clone())),
        id.0, {
            let outbox = Outbox { progress, ..Outbox::default() };
            state.webhooks.insert_outbox(id, Arc::new(outbox));
        },
        needs state.webhooks.contains(id), "the progress of an unknown webhook";
    32 OpenRetry((id, seq, retry) => (WebhookId, u64, OpenRetry)):
        state.webhooks.outboxes.iter().flat_map(|(id, outbox)| {
            outbox.open.iter().map(move |(seq, retry)| (*id, *seq, *retry))
        }),
        [id.0.as_slice(), &seq.to_be_bytes()].concat(),
        change_outbox(state, id, |outbox| {
            outbox.open.insert(seq, retry);
        }),
        needs state.webhooks.outbox(id).is_some(), "a retry for an unknown webhook";
    33 Delivery((id, place, delivery) => (WebhookId, u32, Arc<Delivery>)):
        state.webhooks.outboxes.iter().flat_map(|(id, outbox)| {
            (0u32..).zip(outbox.log.iter())
                .map(move |(place, delivery)| (*id, place, Arc::clone(delivery)))
        }),
        [id.0.as_slice(), &place.to_be_bytes()].concat(),
        change_outbox(state, id, |outbox| outbox.log.push_back(delivery)),
        needs state.webhooks.outbox(id).is_some(), "a delivery to an unknown webhook";
    40 Domain(domain => Arc<DnsDomain>): state.domains.values().cloned(),
        domain.id.0, state.domains.insert(domain),
        needs state.organizations.contains(&domain.org), "a domain of an unknown organization",
        unique domain.status != DomainStatus::Verified
            || no_other(state.domains.holders.get(&domain.name).map(|other| *other == domain.id)),
        "a domain verified by two organizations";
    45 Plan(plan => Arc<Plan>): state.plans.by_name.values().cloned(),
        plan.name, state.plans.by_name.insert(plan.name.clone(), plan);
    46 TokenCount((org, count) => (OrgId, TokenCount)):
        state.usage.tokens.iter().map(|(org, count)| (*org, *count)),
        org.0, state.usage.tokens.insert(org, count),
        needs state.organizations.contains(org), "the token count of an unknown organization";
    47 StoredReply(record => Arc<IdempotencyRecord>): state.replies.iter().cloned(),
        [record.expires_at.to_be_bytes().as_slice(), &record.stored_at.to_be_bytes(), &record.id]
            .concat(),
        state.replies.insert(record);
    60 Restoration(restoration => Arc<Restoration>): state.restored.iter().cloned(),
        [], state.restored = Some(restoration);
    61 SuspendedApiKey(id => ApiKeyId): state.api_keys.suspended.iter().copied(),
        id.0, state.api_keys.suspended.insert(id),
        needs state.restored.is_some() && state.api_keys.contains(id),
        "the suspension of an unknown API key";
    62 SuspendedAgent(id => AgentId): state.agents.suspended.iter().copied(),
        id.0, state.agents.suspended.insert(id),
        needs state.restored.is_some() && state.agents.contains(id),
        "the suspension of an unknown agent";
    71 ProtectedResource(resource => Arc<ProtectedResource>): state.resources.values().cloned(),
        resource.id.0, state.resources.insert(resource),
        needs state.organizations.contains(&resource.tenant.org),
        "a resource of an unknown organization",
        unique no_other(
            state.resources.with_identifier(resource.tenant, &resource.key)
                .map(|other| other.id == resource.id)
        ),
        "two resources with the same identifier";
    72 TrustedIssuer(issuer => Arc<TrustedIssuer>): state.trusted_issuers.values().cloned(),
        issuer.id.0, state.trusted_issuers.insert(issuer),
        needs state.organizations.contains(&issuer.tenant.org),
        "a trusted issuer of an unknown organization";
    73 Identity(identity => Arc<Identity>): state.identities.values().cloned(),
        identity.id.0, state.identities.insert(identity),
        needs state.agents.tenant_of(identity.agent) == Some(identity.tenant),
        "an identity of an unknown agent";
    74 RevokedTarget((tenant, key, revocation) => (Tenant, Arc<str>, TargetRevocation)):
        state.revoked_targets.all.iter()
            .map(|((tenant, key), revocation)| (*tenant, Arc::clone(key), *revocation)),
        [tenant.chain_key().as_slice(), key.as_bytes()].concat(),
        state.revoked_targets.insert(tenant, key, revocation);
    75 Mark((tenant, mark) => (Tenant, Mark)): state.marks.iter(),
        [tenant.chain_key().as_slice(), &sort_key(&mark.key)].concat(),
        state.marks.insert(tenant, mark),
        needs state.organizations.contains(&tenant.org), "a mark of an unknown organization";
    76 Settings((tenant, settings) => (Tenant, Settings)):
        state.organizations.configured.iter().map(|(tenant, settings)| (*tenant, settings.clone())),
        tenant.chain_key(), state.organizations.configure(tenant, settings),
        needs state.organizations.contains(&tenant.org) && *settings != Settings::default(),
        "settings of an unknown organization, or the default ones";
    77 Deletion((org, deletion) => (OrgId, Deletion)): state.organizations.deletions.iter(),
        org.0, state.organizations.deletions.insert(org, deletion),
        needs state.organizations.status(*org) == OrganizationStatus::Deleted,
        "the deletion of an organization that is not deleted";
    78 RemovedOrganizations(removed => Removed): state.organizations.deletions.removed.into_iter(),
        [], state.organizations.deletions.removed = Some(removed);
    79 OrphanedKeys((party, due_at) => (Party, Millis)):
        state.api_keys.dependents.due.iter().map(|(party, due_at)| (*party, *due_at)),
        sort_key(party), state.api_keys.dependents.due.insert(party, due_at);
    80 IdentityProvider(provider => Arc<IdentityProvider>): state.identity_providers.values().cloned(),
        provider.id.0, state.identity_providers.insert(provider),
        needs state.organizations.contains(&provider.org),
        "an identity provider of an unknown organization";
    81 Person(person => Arc<Person>): state.people.values().cloned(),
        person.id.0, state.people.insert(person),
        needs state.organizations.contains(&person.org), "a person of an unknown organization",
        unique person.secrets().iter().flatten().all(|secret| {
            no_other(state.people.by_secret(secret).map(|other| other.id == person.id))
        }), "two people with the same link";
    82 Session(session => Arc<Session>): state.sessions.values().cloned(),
        session.id.0, state.sessions.insert(session),
        needs state.organizations.contains(&session.org), "a session of an unknown organization",
        unique no_other(
            state.sessions.by_secret(&session.secret_hash).map(|other| other.id == session.id)
        ),
        "two sessions with the same secret";
    83 Grant(grant => Arc<Grant>): state.grants.values().cloned(),
        grant.id.0, state.grants.insert(grant),
        needs state.organizations.contains(&grant.tenant.org), "a grant of an unknown organization";
    84 ScimUser(user => Arc<ScimUser>): state.scim_users.values().cloned(),
        user.id.0, {
            let provider = user.provider;
            state.scim_users.insert(user);
            if !state.identity_providers.contains(&provider) {
                state.scim_users.orphan(provider);
            }
        },
        needs state.organizations.contains(&user.org), "a SCIM user of an unknown organization",
        // Names that share a key can both be stored: see `NameIndex`.
        unique user.link.iter().map(|link| state.scim_users.by_secret(link))
            .chain(state.scim_users.namesakes(user).map(Some).filter(|other| other.is_some_and(|other| {
                other.user_name.eq_ignore_ascii_case(&user.user_name)
                    || other.external_id.is_some() && other.external_id == user.external_id
            })))
            .all(|other| no_other(other.map(|other| other.id == user.id))),
        "two SCIM users with the same name or link";
    190 SuspendedAnchor(anchor => TrustAnchor): state.suspended_anchors.iter().copied(),
        sort_key(anchor), state.suspended_anchors.insert(anchor),
        needs state.restored.is_some(), "a suspended trust anchor without a restoration";
    200 EventDay((org, day) => (OrgId, EventDay)):
        state.usage.events.iter().map(|(org, day)| (*org, *day)),
        org.0, state.usage.events.insert(org, day),
        needs state.organizations.contains(org), "the event count of an unknown organization";
    201 ClusterEventDay(day => EventDay): state.usage.all_events.into_iter(),
        [], state.usage.all_events = Some(day);
    202 WriterEventDay((writer, day) => (Writer, EventDay)):
        state.usage.writer_events.iter().map(|(writer, day)| (*writer, *day)),
        sort_key(writer), state.usage.writer_events.insert(writer, day),
        needs state.usage.all_events.is_some(), "a writer's event count without the cluster's";
    210 Capacity(capacity => Arc<Capacity>):
        Some(Arc::clone(&state.capacity)).into_iter()
            .filter(|capacity| **capacity != Capacity::default()),
        [], state.capacity = capacity,
        needs **capacity != Capacity::default(), "an unknown capacity";
    220 RecentOperation((place, id) => (u8, [u8; 16])):
        (0u8..).zip(state.recent_operations.iter().copied()),
        [*place], state.note_operation(id),
        needs usize::from(*place) <= state.recent_operations.len(),
        "a recent operation in the wrong position";
    230 LogKeys(keys => Arc<LogKeys>):
        Some(Arc::clone(&state.log_keys)).into_iter().filter(|log| !log.keys.is_empty()),
        [], state.log_keys = keys,
        needs !keys.keys.is_empty(), "an empty list of log keys";
    231 AuditSettings(settings => (Option<String>, Retention)):
        Some((state.audit.archive_url.clone(), state.audit.retention))
            .into_iter().filter(|settings| *settings != Default::default()),
        [], (state.audit.archive_url, state.audit.retention) = settings,
        needs *settings != Default::default(), "the default settings of the audit log";
    232 Retention((org, retention) => (OrgId, Retention)):
        state.audit.retention_of.iter().map(|(org, retention)| (*org, *retention)),
        org.0, state.audit.retention_of.insert(org, retention),
        needs state.organizations.contains(org), "the retention of an unknown organization";
    240 KeyVersions(versions => KeyVersions):
        Some(state.key_versions).into_iter().filter(|versions| *versions != KeyVersions::default()),
        [], state.key_versions = versions,
        needs *versions != KeyVersions::default(), "the initial key versions";
    241 (since 2) DefaultOrganization(default => DefaultOrganization):
        state.organizations.default.into_iter(),
        [], state.organizations.default = Some(default);
}

/// Encodes a key without its version byte, which would move newer variants out of order.
fn sort_key(key: &impl Serialize) -> Vec<u8> {
    crate::codec::encode(key).split_off(1)
}

fn change_outbox(state: &mut State, id: WebhookId, change: impl FnOnce(&mut Outbox)) {
    if let Some(outbox) = state.webhooks.outboxes.get_mut(&id) {
        change(Arc::make_mut(outbox));
    }
}

fn ensure(condition: bool, error: &'static str) -> Result<(), &'static str> {
    if condition { Ok(()) } else { Err(error) }
}

impl Record {
    /// Inserts the record into a state that is being restored.
    ///
    /// # Errors
    ///
    /// If a dependency is missing, or another record has the same unique field.
    pub(super) fn restore(self, state: &mut State) -> Result<(), &'static str> {
        self.check_with(state, |is_this| is_this.is_none())?;
        self.insert(state);
        Ok(())
    }

    /// Checks a record against the complete `state` that contains it.
    ///
    /// # Errors
    ///
    /// If the record could not be restored.
    pub(super) fn check(&self, state: &State) -> Result<(), &'static str> {
        self.check_with(state, |is_this| is_this == Some(true))
    }
}

/// Checks cross-record invariants. `revoked` is the number of tokens marked as revoked in their
/// blocks.
pub(super) fn check_whole(state: &State, revoked: usize) -> Result<(), &'static str> {
    // Descendants look up their ancestors in `revoked_at`. If a revoked token were missing there,
    // its descendants would become valid again.
    ensure(state.tokens.revoked_at.len() == revoked, "a revoked token without its time")?;

    let have_plans = state.organizations.values().all(|org| state.plans.get(&org.plan).is_some());
    ensure(have_plans, "an organization with an unknown plan")
}
