//! The grants of the token endpoint. Each has a file, and turns a form into a [`TokenRequest`]. This module
//! must not know how a token is issued.

mod client_credentials;
mod jwt_bearer;
mod parameters;
mod token_exchange;

use authrai_core::token::{GrantType, TokenRequest};

use super::{
    client_auth::AgentClient,
    error::{as_error, invalid_request},
    request::Request,
};
use crate::{
    api::{extract::Answer, problem::Code},
    oauth::{Form, ID_JAG, Jws},
};

/// The grant that a form names.
pub(super) enum PresentedGrant<'a> {
    ClientCredentials,
    TokenExchange,
    /// With its assertion, which is not checked yet.
    JwtBearer(Box<Jws<'a>>),
}

impl<'a> PresentedGrant<'a> {
    /// Reads the kind of the grant, and the assertion if that is the grant.
    pub(super) fn read(form: &'a Form) -> Answer<Self> {
        let kind = read_kind(form)?;
        check_nothing_is_ignored(form, kind)?;
        Ok(match kind {
            GrantType::ClientCredentials | GrantType::None => Self::ClientCredentials,
            GrantType::TokenExchange => Self::TokenExchange,
            GrantType::JwtBearer => Self::JwtBearer(Box::new(jwt_bearer::read_assertion(form)?)),
        })
    }

    /// Returns the token of a workload, if that is the grant. It also authenticates the client.
    pub(super) fn workload(&self) -> Option<&Jws<'a>> {
        match self {
            Self::JwtBearer(jws) => (jws.typ.as_deref() != Some(ID_JAG)).then_some(jws),
            Self::ClientCredentials | Self::TokenExchange => None,
        }
    }

    /// Checks the grant of `client`, and returns the request for its token.
    pub(super) async fn token_request(
        &self,
        request: &Request<'_>,
        client: &AgentClient,
    ) -> Answer<TokenRequest> {
        match self {
            Self::ClientCredentials => client_credentials::read(request, client),
            Self::TokenExchange => token_exchange::read(request, client).await,
            Self::JwtBearer(jws) => jwt_bearer::read(request, client, jws).await,
        }
    }
}

/// Refuses the parameters with which a client asks for less than this grant would give it.
fn check_nothing_is_ignored(form: &Form, kind: GrantType) -> Answer<()> {
    for (name, grant) in [
        ("subject_token", GrantType::TokenExchange),
        ("actor_token", GrantType::TokenExchange),
        ("assertion", GrantType::JwtBearer),
    ] {
        if kind != grant && form.get(name).is_some() {
            return Err(invalid_request(format!(
                "{name} needs the grant_type {}.",
                grant.as_str()
            )));
        }
    }
    if form.get("target_service").is_some() {
        return Err(invalid_request(
            "Name the service with resource or audience, not target_service.",
        ));
    }
    if form.get("authorization_details").is_some() {
        // RFC 9396, section 5.
        let detail = "No type of authorization_details is supported. Use scope and resource.";
        return Err(as_error(
            Code::BAD_REQUEST.problem(detail),
            400,
            "invalid_authorization_details",
        ));
    }
    Ok(())
}

fn read_kind(form: &Form) -> Answer<GrantType> {
    let name = form.get("grant_type").ok_or_else(|| invalid_request("grant_type is missing."))?;
    let mut supported = GrantType::ALL.into_iter().filter(|kind| *kind != GrantType::None);
    supported.clone().find(|kind| kind.as_str() == name).ok_or_else(|| {
        let names: Vec<&str> = supported.by_ref().map(GrantType::as_str).collect();
        let detail = format!("grant_type must be one of: {}.", names.join(", "));
        as_error(Code::BAD_REQUEST.problem(detail), 400, "unsupported_grant_type")
    })
}
