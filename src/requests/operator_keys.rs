//! Requests that create operator keys.

use authrai_core::{
    id::OperatorKeyId,
    operator_key::{CreateOperatorKey, OperatorKey},
};

use super::{Requests, WithSecret};
use crate::{
    actors::{ProposalResult, RequestContext},
    secrets::{KeyKind, Secret},
    sys::mint,
};

/// Returns the command that creates an operator key with this secret.
pub fn new_operator_key(name: String, secret: &Secret) -> CreateOperatorKey {
    CreateOperatorKey {
        id: OperatorKeyId::from_ulid(mint::ulid()),
        name,
        secret_hash: secret.hash(),
        last_four: secret.last_four().to_owned(),
    }
}

impl Requests {
    /// Creates an operator key with a new secret.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose_with_secret`].
    pub async fn create_operator_key(
        &self,
        context: RequestContext,
        name: String,
    ) -> ProposalResult<WithSecret<OperatorKey>> {
        let secret = Secret::mint(KeyKind::Operator);
        self.propose_with_secret(context, new_operator_key(name, &secret), &secret).await
    }
}
