//! Token exchange (RFC 8693, section 2.1): an agent derives a new token from one it received.

use authrai_api_base::{
    freshness::{catch_up::catch_up, serving::serve},
    problem::ApiResult,
};
use authrai_core::{
    id::TokenId,
    token::{
        Basis, EffectiveStatus, Exchange, GrantType, TokenFingerprint, TokenRequest, TokenSource,
    },
};
use authrai_protocol::oauth::Form;

use super::{parameters, rejections};
use crate::oauth::{client_auth::AgentClient, error::invalid_request, request::Request};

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
    let Some(subject) = form.get("subject_token") else {
        return Err(invalid_request("subject_token is missing."));
    };
    check_token_types(form)?;

    // Another node may have just issued either token.
    let subject = TokenFingerprint::of(subject);
    let actor = form.get("actor_token").map(TokenFingerprint::of);
    let is_unknown =
        |token: &TokenFingerprint| client.view(request.app).state.tokens.find(token).is_none();
    if is_unknown(&subject) || actor.as_ref().is_some_and(is_unknown) {
        catch_up(request.app, request.client()).await?;
    }

    if let Some(actor) = &actor {
        check_actor(request, client, actor)?;
    }
    if is_unknown(&subject) {
        return Ok(None);
    }
    Ok(Some(subject.id))
}

fn check_token_types(form: &Form) -> ApiResult<()> {
    if !has_supported_type(form, "subject_token_type") {
        return Err(invalid_request(format!("subject_token_type must be {}.", TYPES[0])));
    }
    if form.get("requested_token_type").is_some()
        && !has_supported_type(form, "requested_token_type")
    {
        return Err(invalid_request(format!("requested_token_type must be {}.", TYPES[0])));
    }
    if form.get("actor_token_type").is_some() && form.get("actor_token").is_none() {
        return Err(invalid_request("actor_token_type requires an actor_token."));
    }
    Ok(())
}

fn check_actor(
    request: &Request<'_>,
    client: &AgentClient,
    actor: &TokenFingerprint,
) -> ApiResult<()> {
    let serving = serve(request.app)?;
    let state = &serving.view().state;
    let now_s = serving.now().latest_ms / 1000;

    let is_valid = state.tokens.find(actor).is_some_and(|token| {
        token.live.agent == client.agent.id
            && u64::from(token.live.expires_at) > now_s
            && state.effective_status(token) == EffectiveStatus::Valid
    });
    if !has_supported_type(request.form, "actor_token_type") || !is_valid {
        return Err(invalid_request(
            "actor_token must be a valid token of the authenticated agent. You can omit it.",
        ));
    }
    Ok(())
}

fn has_supported_type(form: &Form, parameter: &str) -> bool {
    form.get(parameter).is_some_and(|token_type| TYPES.contains(&token_type))
}
