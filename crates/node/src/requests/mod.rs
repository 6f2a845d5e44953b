//! State-changing requests, with one file per resource type.
//!
//! Each function generates the secrets or runs the checks that its command needs, proposes the
//! command, and returns its reply. Other commands go straight to [`Requests::propose`]. Used by the
//! API, cluster setup and the CLI.

mod domains;
mod keys;
mod people;
pub mod setup;
mod webhooks;

use std::sync::Arc;

use authrai_core::{
    Action, Actor, Decide,
    cluster::{ClusterOperation, RecordClusterOperation},
    id::OrgId,
    verify::Views,
};
use authrai_protocol::webhook::SigningSecret;
use authrai_scheduling::Limiter;
use authrai_secrets::Secret;
use authrai_sys::mint;

use crate::{
    actors::{
        Actors, Agents, CommandError, Completed, ProposalResult, RequestContext,
        key_file::rotation::{self, Rotation, RotationError},
    },
    limits,
};

pub use keys::{NewApiKey, api_key_kind, new_operator_key};
pub use people::{NewPerson, sign_in_url};
pub use webhooks::NewWebhook;

/// Handles requests on this node. Clones share its limits.
#[derive(Clone)]
pub struct Requests {
    actors: Actors,
    /// Limits concurrent calls to [`Requests::check_domain`].
    pub domain_checks: Limiter<OrgId>,
    webhook_tests: Limiter<OrgId>,
}

/// A resource with its new secret.
#[derive(Debug)]
pub struct WithSecret<T, S = Secret> {
    pub value: Arc<T>,
    /// The secret, which is returned only in this reply.
    pub secret: S,
}

/// A webhook endpoint with its new signing secret. A chat has none.
pub type WebhookWithSecret = WithSecret<authrai_core::webhook::Webhook, Option<SigningSecret>>;

impl Requests {
    /// Creates a request handler backed by these actors.
    pub fn new(actors: Actors) -> Self {
        Self {
            actors,
            domain_checks: Limiter::new(limits::DOMAIN_CHECKS),
            webhook_tests: Limiter::new(limits::WEBHOOK_TESTS),
        }
    }

    /// Returns the views that the node publishes.
    pub fn views(&self) -> &Views {
        &self.actors.node.views
    }

    /// Proposes a command, and returns its reply.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose`].
    pub async fn propose<C: Decide + Into<Action>>(
        &self,
        context: RequestContext,
        command: C,
    ) -> ProposalResult<C::Reply> {
        self.actors.node.proposals.propose(context, command).await
    }

    /// Proposes a command, unless a dry run shows that it would be rejected or be a no-op.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose_if_it_changes`].
    pub async fn propose_if_it_changes<C: Decide + Into<Action> + Clone>(
        &self,
        context: RequestContext,
        command: C,
    ) -> Result<C::Reply, CommandError> {
        self.actors.node.proposals.propose_if_it_changes(context, command).await
    }

    /// Rotates the cluster's key file.
    ///
    /// # Errors
    ///
    /// The [`RotationError`] says which key is active.
    pub async fn rotate_key_file(
        &self,
        context: RequestContext,
    ) -> Result<Completed<Rotation>, RotationError> {
        Box::pin(rotation::rotate(&self.actors.node, context)).await
    }

    /// Returns the actor that issues tokens and updates agents.
    pub fn agents(&self) -> &Agents {
        &self.actors.agents
    }

    /// Returns the context for a command initiated by this node itself.
    pub fn node_context(&self) -> RequestContext {
        let request_id = format!("node-{:032x}", mint::ulid());
        RequestContext::new(Actor::Node(self.actors.node.id), OrgId::SYSTEM, request_id)
    }

    /// Records a cluster operation in the cluster's audit chain.
    ///
    /// # Errors
    ///
    /// See [`Requests::propose`]. On failure, the caller must not start the operation.
    pub async fn record_operation(
        &self,
        context: RequestContext,
        operation: ClusterOperation,
    ) -> Result<(), CommandError> {
        let record = RecordClusterOperation { id: mint::ulid().to_be_bytes(), operation };
        self.propose(context, record).await.map(drop)
    }
}
