//! Records operations on the cluster in its audit chain. The caller first records an operation, and
//! starts it only if that succeeds.

use authrai_core::{Actor, cluster, id::OrgId};

use super::Requests;
use crate::{
    actors::{CommandError, RequestContext},
    sys::mint,
};

impl Requests {
    /// Records an operation that an operator requested.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose`]. The caller must then not start the operation.
    pub async fn record_operation(
        &self,
        context: RequestContext,
        operation: cluster::ClusterOperation,
    ) -> Result<(), CommandError> {
        let record = cluster::RecordClusterOperation { id: mint::ulid().to_be_bytes(), operation };
        self.propose(context, record).await.map(drop)
    }

    /// Records an operation of this node.
    ///
    /// # Errors
    ///
    /// As [`Requests::record_operation`].
    pub async fn record_own_operation(
        &self,
        operation: cluster::ClusterOperation,
    ) -> Result<(), CommandError> {
        let request_id = format!("node-{:032x}", mint::ulid());
        let actor = Actor::Node(self.actors.node.id);
        let context = RequestContext::new(actor, OrgId::SYSTEM, request_id);
        self.record_operation(context, operation).await
    }
}
