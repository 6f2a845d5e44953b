//! Node components shared by all actors.

use std::{sync::Arc, time::Duration};

use authrai_cluster::Handle;
use authrai_core::{Action, Decide, verify::Views};
use authrai_net::dns::Resolver;
use authrai_scheduling::Scheduler;
use authrai_secrets::KeyFile;

use super::{KeyStore, ProposalResult, Proposals, RequestContext};
use crate::{
    audit::{AuditLog, Signer},
    delivery::Deliverer,
    host::Host,
    machine::AuthMachine,
};

/// The components and configuration shared by a node's actors.
pub struct NodeContext {
    pub id: u64,
    /// Whether the node is configured as a voter. Other nodes neither sign tokens nor write.
    pub voter: bool,
    /// The connection to the cluster.
    pub handle: Handle<AuthMachine>,
    /// The applied state.
    pub views: Views,
    /// Measures this machine's memory and disk.
    pub host: Host,
    /// Runs CPU-heavy work.
    pub scheduler: Scheduler,
    /// Proposes commands.
    pub proposals: Proposals,
    /// On-disk storage for private signing keys.
    pub key_store: KeyStore,
    /// The age at which a signing key is replaced.
    pub rotate_keys_every: Duration,
    /// The audit log, which is also the source of webhook events.
    pub audit: AuditLog,
    /// Audit archive settings.
    pub archive: ArchiveConfig,
    /// Signs audit log checkpoints.
    pub log_signer: Signer,
    /// Encrypts webhook signing secrets.
    pub key_file: Arc<KeyFile>,
    /// Sends messages to webhooks.
    pub deliverer: Deliverer,
    /// The delay before each webhook retry, in seconds.
    pub retry_schedule: Arc<[u64]>,
    /// The minimum interval between checkpoints sent to a webhook.
    pub send_checkpoints_every: Duration,
    /// Looks up DNS records.
    pub resolver: Resolver,
    /// How often a verified domain is rechecked.
    pub recheck_domains_every: Duration,
    /// The cluster's public URL.
    pub public_url: Arc<str>,
}

/// A node's archive configuration.
pub struct ArchiveConfig {
    /// The maximum time an event waits to be uploaded.
    pub every: Duration,
    /// The HTTP client for S3 requests.
    pub client: reqwest::Client,
}

impl NodeContext {
    /// Returns whether this node can sign tokens and write.
    pub(super) fn can_serve(&self) -> bool {
        self.voter && self.handle.may_serve()
    }

    /// Proposes a command as this node, with a new request id.
    pub(super) async fn propose<C: Decide + Into<Action>>(
        &self,
        command: C,
    ) -> ProposalResult<C::Reply> {
        self.proposals.propose(RequestContext::of_node(self.id), command).await
    }
}
