//! Token exchange (RFC 8693, section 2.1): an agent derives a new token from one it received.

use authrai_core::{
    id::TokenId,
    token::{
        Basis, EffectiveStatus, Exchange, GrantType, TokenFingerprint, TokenRequest, TokenSource,
    },
};
use authrai_http::{
    freshness::{catch_up::catch_up, serving::serve},
    problem::ApiResult,
};

use super::{parameters, rejections};
use crate::api::oauth::{client_auth::AgentClient, error::invalid_request, request::Request};

/// The token types accepted for exchange. Every AuthRAI token qualifies as both.
const TYPES: [&str; 2] =
    ["urn:ietf:params:oauth:token-type:access_token", "urn:ietf:params:oauth:token-type:jwt"];

/// Builds the request for the new token.
pub(super) async fn read(request: &Request<'_>, client: &AgentClient) -> ApiResult<TokenRequest> {
    let parent = read_subject(request, client).await?;
    let source = parameters::source(request, client, GrantType::TokenExchange);
    let Some(parent) = parent else {
        Box::pin(rejections::record_unknown_subject(request, client, source)).await;
        return Err(Exchange::not_valid().into());
    };

    let source = TokenSource { basis: Basis::Exchange(parent), ..source };
    rejections::read_or_record(request, client, source, None).await
}

/// Returns the subject token's ID, or `None` if it is unknown.
async fn read_subject(request: &Request<'_>, client: &AgentClient) -> ApiResult<Option<TokenId>> {
    let form = request.form;
    let is_type = |name| form.get(name).is_some_and(|given| TYPES.contains(&given));
    let Some(subject) = form.get("subject_token") else {
        return Err(invalid_request("subject_token is missing."));
    };
    if !is_type("subject_token_type") {
        return Err(invalid_request(format!("subject_token_type must be {}.", TYPES[0])));
    }
    if form.get("requested_token_type").is_some() && !is_type("requested_token_type") {
        return Err(invalid_request(format!("requested_token_type must be {}.", TYPES[0])));
    }
    if form.get("actor_token_type").is_some() && form.get("actor_token").is_none() {
        return Err(invalid_request("actor_token_type requires an actor_token."));
    }
    let subject = TokenFingerprint::of(subject);
    let actor = form.get("actor_token").map(TokenFingerprint::of);
    // Another node may have just issued either token.
    let is_unknown =
        |it: &TokenFingerprint| client.view(request.app).state.tokens.find(it).is_none();
    if is_unknown(&subject) || actor.as_ref().is_some_and(is_unknown) {
        catch_up(request.app, request.client()).await?;
    }
    if let Some(actor) = actor {
        let serving = serve(request.app)?;
        let (state, now_s) = (&serving.view().state, serving.now().latest_ms / 1000);
        let known = state.tokens.find(&actor);
        let is_own = known.is_some_and(|known| {
            known.live.agent == client.agent.id
                && !known.is_single_use()
                && u64::from(known.live.expires_at) > now_s
                && state.effective_status(known) == EffectiveStatus::Valid
        });
        if !is_type("actor_token_type") || !is_own {
            return Err(invalid_request(
                "actor_token must be a valid token of the authenticated agent that is not \
                 single-use. You can omit it.",
            ));
        }
    }
    Ok((!is_unknown(&subject)).then_some(subject.id))
}
