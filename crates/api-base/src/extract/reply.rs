//! Path ID extractors and responses to writes.

use std::str::FromStr;

use authrai_core::{
    ResourceKind,
    id::{
        AgentId, ApiKeyId, ApprovalId, DeliveryId, DomainId, GrantId, IdentityId, OperatorKeyId,
        OrgId, ParseIdError, PersonId, PolicyId, ProviderId, ResourceId, SessionId, SigningKeyId,
        TokenId, TrustedIssuerId, WebhookId,
    },
};
use authrai_node::actors::Completed;
use axum::{
    extract::{FromRequestParts, Path},
    http::{HeaderName, HeaderValue, StatusCode, request::Parts},
    response::{IntoResponse, Response},
};
use serde::Serialize;

use super::{body::Json, idempotency::IDEMPOTENT_REPLAYED};
use crate::problem::{ApiResult, Code, Problem, error::not_found};

/// The log index of a write.
pub static LOG_INDEX: HeaderName = HeaderName::from_static("authrai-log-index");

/// An ID in a path.
pub trait PathId: FromStr<Err = ParseIdError> + Send {
    /// The kind of resource that the ID identifies.
    const KIND: ResourceKind;
}

macro_rules! path_ids {
    ($($id:ident => $kind:ident),+ $(,)?) => {
        $( impl PathId for $id { const KIND: ResourceKind = ResourceKind::$kind; } )+
    };
}

path_ids! {
    AgentId => Agent,
    ApiKeyId => ApiKey,
    ApprovalId => Approval,
    OperatorKeyId => OperatorKey,
    OrgId => Organization,
    PolicyId => Policy,
    SigningKeyId => SigningKey,
    TokenId => Token,
    WebhookId => Webhook,
    DeliveryId => Delivery,
    DomainId => Domain,
    ResourceId => ProtectedResource,
    TrustedIssuerId => TrustedIssuer,
    IdentityId => Identity,
    ProviderId => IdentityProvider,
    PersonId => Person,
    SessionId => Session,
    GrantId => Grant,
}

/// Returns the 404 for a malformed ID. The message must not claim that the resource does not exist,
/// because the caller may have sent an existing resource's secret instead of its ID.
fn not_an_id(error: ParseIdError) -> Problem {
    Code::NOT_FOUND.problem(format!(
        "The path contains a value that is {error}. Use the ID shown in the list, not a name, \
         token or secret key. Nothing was looked up or changed."
    ))
}

/// Extracts the ID in a path. A malformed ID returns 404.
#[derive(Debug)]
pub struct Id<T>(pub T);

impl<S: Send + Sync, T: PathId> FromRequestParts<S> for Id<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let Path(text) = Path::<String>::from_request_parts(parts, state)
            .await
            .map_err(|_| not_found(T::KIND))?;
        text.parse().map(Self).map_err(not_an_id)
    }
}

/// Extracts both IDs in a nested resource's path. A malformed ID returns 404.
#[derive(Debug)]
pub struct Ids<T, U>(pub T, pub U);

impl<S: Send + Sync, T: PathId, U: PathId> FromRequestParts<S> for Ids<T, U> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let Path((outer, inner)) = Path::<(String, String)>::from_request_parts(parts, state)
            .await
            .map_err(|_| not_found(T::KIND))?;
        let outer = outer.parse().map_err(not_an_id)?;
        Ok(Self(outer, inner.parse().map_err(not_an_id)?))
    }
}

/// The response to a successful write.
#[derive(Debug)]
pub struct Reply<T> {
    status: StatusCode,
    completed: Completed<T>,
}

impl<T> Reply<T> {
    /// Returns a 201 for a new resource.
    pub fn created(completed: Completed<T>) -> Self {
        Self { status: StatusCode::CREATED, completed }
    }

    /// Returns a 202 for an operation still in progress.
    pub fn accepted(completed: Completed<T>) -> Self {
        Self { status: StatusCode::ACCEPTED, completed }
    }

    /// Returns a 200.
    pub fn ok(completed: Completed<T>) -> Self {
        Self { status: StatusCode::OK, completed }
    }
}

impl<T: Serialize> IntoResponse for Reply<T> {
    fn into_response(self) -> Response {
        let Completed { index, value, replayed } = self.completed;
        let mut response = (self.status, Json(value)).into_response();
        let headers = response.headers_mut();
        headers.insert(&LOG_INDEX, index.into());
        if replayed {
            headers.insert(&IDEMPOTENT_REPLAYED, HeaderValue::from_static("true"));
        }
        response
    }
}

/// The result of a write handler.
pub type WriteResult<T> = ApiResult<Reply<T>>;
