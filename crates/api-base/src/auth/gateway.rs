//! Authenticates a resource's gateway by its secret. The state machine checks the secret again when
//! it applies the gateway's commands.

use authrai_core::{Hash, Rejection, State, id::Tenant};
use authrai_node::actors::{CommandError, Lane, RequestContext};
use authrai_secrets::{KeyKind, Secret};
use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, request::Parts},
};

use super::credential::{bearer, invalid_key};
use crate::{
    admission::notes::Notes,
    app::App,
    freshness::serving::serve,
    problem::{ApiResult, Code, Problem},
    request::{client::Client, context::context_of},
};

/// A gateway that is connected directly to a voter.
pub struct Gateway {
    pub tenant: Tenant,
    pub secret_hash: Hash,
    /// The context for the commands that this node proposes for the gateway.
    pub context: RequestContext,
}

impl FromRequestParts<App> for Gateway {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        if !app.voter || Client::anonymous(&parts.extensions).is_node() {
            return Err(Code::VOTER_REQUIRED.problem(
                "This node is a learner, which never handles upstream tokens. Add a voter's URL to \
                 the gateway's nodes.",
            ));
        }

        let secret_hash = presented_hash(&parts.headers).ok_or_else(wrong_secret)?;
        let tenant = tenant_of(&serve(app)?.view().state, &secret_hash)?;
        let _ = Notes::of(&parts.extensions).client.set(Client::Calls(tenant.org));

        let node = app.requests.node_context().actor;
        let context = RequestContext {
            lane: Lane { is_agent: true, ..Lane::default() },
            ..context_of(node, tenant.org, &parts.extensions)
        };
        Ok(Self { tenant, secret_hash, context })
    }
}

fn presented_hash(headers: &HeaderMap) -> Option<Hash> {
    let text = bearer(headers).ok().filter(|text| text.starts_with(KeyKind::Gateway.prefix()))?;
    Some(Secret::read(text).ok()?.hash())
}

fn tenant_of(state: &State, secret_hash: &Hash) -> ApiResult<Tenant> {
    match state.resource_of_gateway(secret_hash) {
        Ok(resource) => Ok(resource.tenant),
        Err(Rejection::CallerUnknown) => Err(wrong_secret()),
        Err(rejection) => Err(CommandError::Rejected(rejection).into()),
    }
}

fn wrong_secret() -> Problem {
    invalid_key(
        "This route requires a resource's current gateway secret in Authorization: Bearer. Create \
         one with `authrai resource create-gateway-secret RESOURCE`.",
    )
}
