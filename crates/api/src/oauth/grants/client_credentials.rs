//! The client credentials grant (RFC 6749, section 4.4): an agent requests a token for itself.

use authrai_api_base::problem::ApiResult;
use authrai_core::token::{GrantType, TokenRequest};

use super::{parameters, rejections};
use crate::oauth::{client_auth::AgentClient, request::Request};

/// Builds the token request. This grant type needs no proof beyond client authentication.
pub(super) async fn read(request: &Request<'_>, client: &AgentClient) -> ApiResult<TokenRequest> {
    let source = parameters::source(request, client, GrantType::ClientCredentials);
    rejections::read_or_record(request, client, source, None).await
}
