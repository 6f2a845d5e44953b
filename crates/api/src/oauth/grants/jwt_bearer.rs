//! The JWT bearer grant (RFC 7523, section 2.1). The assertion is either a token from the agent's
//! platform or an identity provider's assertion about the person that the agent acts for.

use authrai_api_base::{limits, problem::ApiResult};
use authrai_core::token::{Basis, GrantType, TokenRequest, TokenSource};
use authrai_protocol::oauth::{Form, ID_JAG, Jws};

use super::{parameters, rejections};
use crate::oauth::{
    asserted::identify_person,
    client_auth::AgentClient,
    error::{invalid_grant, invalid_request},
    request::Request,
};

/// Builds the token request. A platform token was already verified when it authenticated `client`.
pub(super) async fn read(
    request: &Request<'_>,
    client: &AgentClient,
    jws: &Jws<'_>,
) -> ApiResult<TokenRequest> {
    let source = parameters::source(request, client, GrantType::JwtBearer);
    if jws.typ.as_deref() != Some(ID_JAG) {
        return rejections::read_or_record(request, client, source, None).await;
    }

    let (bounds, proof) = Box::pin(identify_person(request, jws, client)).await?;
    let has_asserted_scope = bounds.scope.is_some();
    let basis = Basis::Assertion(Box::new(proof));
    let source = TokenSource { basis, has_asserted_scope, ..source };
    rejections::read_or_record(request, client, source, Some(&bounds)).await
}

/// Parses the `assertion` parameter without verifying it.
pub(super) fn read_assertion(form: &Form) -> ApiResult<Jws<'_>> {
    let text = form.get("assertion").ok_or_else(|| invalid_request("assertion is missing."))?;
    Jws::read(text, limits::ASSERTION_MAX_BYTES)
        .ok_or_else(|| invalid_grant("The assertion is not a signed JWT."))
}
