//! Shared state for request handlers.

pub mod rounds;
pub mod views;

use std::{borrow::Borrow, ops::Deref, sync::Arc};

use authrai_cluster::Handle;
use authrai_core::{RootOrganization, State, id::Tenant};
use authrai_node::{
    actors::{ArchiveReports, FetchCache, KeyUse, Keys, Policies, TrustedKeys},
    audit::{AuditLog, Signer},
    host::Host,
    machine::AuthMachine,
    requests::Requests,
};
use authrai_protocol::oauth::clients::ClientDocument;
use authrai_scheduling::Scheduler;
use authrai_secrets::KeyFile;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::admission::{
    auth_failures::AuthFailures,
    budget::Budgets,
    page_renderer::PageRenderer,
    rate::{AddressRates, KeyRates},
    signature_checks::SignatureChecks,
};
use crate::{
    admission::{cpu_queue::CpuQueue, tarpit::Tarpit, upstreams::UpstreamRequests},
    app::{rounds::ReadRounds, views::PublishedViews},
    peers::{failure_log::FailureLog, wrong_secrets::WrongSecrets},
};

/// Shared state for request handlers. Cheap to clone.
///
/// The parts are behind a trait object. Otherwise the compiler proves `Send` and `Sync` for every
/// type in a node, several times per handler, which takes a third of the API's compile time.
#[derive(Clone)]
pub struct App(Arc<dyn Borrow<Parts> + Send + Sync>);

impl App {
    /// Returns the `iss` of a tenant's tokens.
    pub fn issuer_of(&self, state: &State, tenant: Tenant) -> String {
        self.root.issuer(state, tenant, &self.issuer)
    }
}

impl From<Parts> for App {
    fn from(parts: Parts) -> Self {
        Self(Arc::new(parts))
    }
}

impl Deref for App {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        (*self.0).borrow()
    }
}

/// See [`App`].
#[derive(Clone)]
pub struct Parts {
    /// The replicated state machine.
    pub handle: Handle<AuthMachine>,
    /// Whether this node is configured as a voter. Other nodes forward writes.
    pub voter: bool,
    /// The latest view of the state.
    pub views: PublishedViews,
    /// Executes commands.
    pub requests: Requests,
    /// The actor that evaluates policies.
    pub policies: Policies,
    /// The signing keys of this node.
    pub keys: Keys,
    /// Records when API keys were last used.
    pub key_use: KeyUse,
    /// The audit log of this node.
    pub audit: AuditLog,
    /// Signs audit checkpoints, if this node is a voter.
    pub log_signer: Signer,
    /// The audit archive's status, as known to this node.
    pub archive: ArchiveReports,
    /// The `iss` claim of every token.
    pub issuer: Arc<str>,
    /// The organization that uses `issuer` without a path suffix.
    pub root: RootOrganization,
    /// Trusted issuers' keys.
    pub trusted_keys: TrustedKeys,
    /// Requests to upstreams' authorization servers.
    pub upstreams: UpstreamRequests,
    /// Recent sign-in and SCIM failures on this node.
    pub provider_failures: FailureLog,
    /// Cached client ID metadata documents.
    pub client_documents: FetchCache<ClientDocument>,
    /// Whether tenants without an allowlist accept any client ID metadata document.
    pub any_client_document: bool,
    /// The lifetime of a new grant.
    pub grant_ttl_days: u64,
    /// Failed authentications per address.
    pub auth_failures: AuthFailures,
    /// Failed authentications per agent.
    pub wrong_secrets: WrongSecrets,
    /// The URL at which clients reach the API.
    pub public_url: Arc<str>,
    /// Read-index rounds shared between requests.
    pub rounds: Arc<ReadRounds>,
    /// The queue for signature checks of unknown tokens.
    pub signature_checks: SignatureChecks,
    /// The thread pool for CPU-heavy work.
    pub scheduler: Scheduler,
    /// The queue for expensive input, such as large bodies.
    pub input_queue: CpuQueue,
    /// The queue for configuration plans.
    pub plan_queue: CpuQueue,
    /// The queue for applying configurations. It is separate from `plan_queue`, because an apply
    /// can revoke access and must not wait behind plans.
    pub apply_queue: CpuQueue,
    /// Slows down clients that ignore errors.
    pub tarpit: Tarpit,
    /// Canceled when shutdown begins. Ends open streams.
    pub stopping: CancellationToken,
    /// Canceled when shutdown stops waiting for in-flight requests.
    pub aborting: CancellationToken,
    /// Per-key rate limits.
    pub key_rates: Arc<KeyRates>,
    /// Per-address rate limits for verification, if enabled.
    pub address_rates: Option<Arc<AddressRates>>,
    /// Memory budgets for request and response bodies.
    pub budgets: Budgets,
    /// Renders list pages.
    pub pages: PageRenderer,
    /// Limits concurrent backups.
    pub backups: Arc<Semaphore>,
    /// Encrypts dashboard sessions.
    pub key_file: Arc<KeyFile>,
    /// The machine this node runs on.
    pub host: Host,
}
