//! The token endpoint's grant types. Each submodule converts a form to a [`TokenRequest`].

pub(super) mod consented;
mod jwt_bearer;
mod parameters;
mod rejections;
mod token_exchange;

use authrai_api_base::problem::{ApiResult, Code};
use authrai_core::token::{GrantType, TokenRequest};
use authrai_protocol::oauth::{Form, ID_JAG, Jws};

use consented::Consented;

use super::{
    client_auth::AgentClient,
    error::{as_error, invalid_request},
    request::Request,
};

/// The grant presented in a form.
pub(super) enum PresentedGrant<'a> {
    /// Needs no proof beyond client authentication (RFC 6749, section 4.4).
    ClientCredentials,
    TokenExchange,
    /// Holds the unverified assertion.
    JwtBearer(Box<Jws<'a>>),
    /// A code or a refresh token.
    Consented(Box<Consented>),
}

impl<'a> PresentedGrant<'a> {
    /// Parses the grant type and its assertion or consent.
    pub(super) async fn read(request: &Request<'a>) -> ApiResult<Self> {
        let form = request.form;
        let kind = read_kind(form)?;
        check_nothing_is_ignored(form, kind)?;

        Ok(match kind {
            GrantType::ClientCredentials | GrantType::None => Self::ClientCredentials,
            GrantType::TokenExchange => Self::TokenExchange,
            GrantType::JwtBearer => Self::JwtBearer(Box::new(jwt_bearer::read_assertion(form)?)),
            GrantType::AuthorizationCode | GrantType::RefreshToken => {
                Self::Consented(Box::new(Box::pin(Consented::find(request, kind)).await?))
            }
        })
    }

    /// Authenticates the client. A workload token is both grant and credential, and a consent
    /// records which credential its client needs.
    pub(super) async fn authenticate(&self, request: &Request<'_>) -> ApiResult<AgentClient> {
        match self {
            Self::JwtBearer(jws) if jws.typ.as_deref() != Some(ID_JAG) => {
                request.authenticate_workload(jws).await
            }
            Self::Consented(consented) => Box::pin(consented.authenticate(request)).await,
            Self::ClientCredentials | Self::TokenExchange | Self::JwtBearer(_) => {
                request.authenticate().await
            }
        }
    }

    /// Checks the client's grant and builds the token request.
    pub(super) async fn token_request(
        &self,
        request: &Request<'_>,
        client: &AgentClient,
    ) -> ApiResult<TokenRequest> {
        match self {
            Self::ClientCredentials => {
                let source = parameters::source(request, client, GrantType::ClientCredentials);
                rejections::read_or_record(request, client, source, None).await
            }
            Self::TokenExchange => token_exchange::read(request, client).await,
            Self::JwtBearer(jws) => jwt_bearer::read(request, client, jws).await,
            Self::Consented(consented) => Box::pin(consented.read(request, client)).await,
        }
    }
}

/// Returns whether the form presents a consent-based grant. Its client can be authenticated only
/// through that grant.
pub(super) fn claims_consent(form: &Form) -> bool {
    matches!(read_kind(form), Ok(GrantType::AuthorizationCode | GrantType::RefreshToken))
}

/// Rejects parameters that do not apply to this grant type. Ignoring them would give the client
/// more access than it asked for.
fn check_nothing_is_ignored(form: &Form, kind: GrantType) -> ApiResult<()> {
    for (name, grant) in [
        ("subject_token", GrantType::TokenExchange),
        ("actor_token", GrantType::TokenExchange),
        ("assertion", GrantType::JwtBearer),
    ] {
        if kind != grant && form.get(name).is_some() {
            return Err(invalid_request(format!(
                "{name} requires the grant_type {}.",
                grant.as_str()
            )));
        }
    }

    if form.get("target_service").is_some() {
        return Err(invalid_request(
            "Specify the resource with resource or audience, not target_service.",
        ));
    }
    Ok(())
}

fn read_kind(form: &Form) -> ApiResult<GrantType> {
    let name = form.get("grant_type").ok_or_else(|| invalid_request("grant_type is missing."))?;
    let supported = GrantType::ALL.into_iter().filter(|kind| *kind != GrantType::None);
    if let Some(kind) = supported.clone().find(|kind| kind.as_str() == name) {
        return Ok(kind);
    }

    let names: Vec<&str> = supported.map(GrantType::as_str).collect();
    let detail = format!("grant_type must be one of: {}.", names.join(", "));
    Err(as_error(Code::BAD_REQUEST.problem(detail), 400, "unsupported_grant_type"))
}
