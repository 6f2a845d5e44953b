//! Parameters common to all grant types: access, lifetime, intent and approval.

use authrai_api_base::{
    extract::{fields::FieldErrors, rules},
    freshness::serving::serve,
    problem::{ApiResult, Problem},
};
use authrai_core::{
    limits,
    protected_resource::TokenFormat,
    token::{GrantType, TokenRequest, TokenSource},
};
use authrai_protocol::oauth::{Bounds, Form};

use crate::oauth::{access::read_access, client_auth::AgentClient, request::Request};

/// Returns the part of the token source that is independent of the grant's parameters.
pub(super) fn source(request: &Request<'_>, client: &AgentClient, grant: GrantType) -> TokenSource {
    let workload = client.workload.as_ref().map(|workload| workload.proof.clone());
    TokenSource { workload, ..TokenSource::new(grant, client.auth, request.server.issuer.clone()) }
}

/// Builds the token request. `person_bounds` come from an identity assertion or a consent.
pub(super) fn read(
    request: &Request<'_>,
    client: &AgentClient,
    source: TokenSource,
    person_bounds: Option<&Bounds>,
) -> ApiResult<TokenRequest> {
    let form = request.form;
    let agent = &client.agent;
    let serving = serve(request.app)?;
    let state = &serving.view().state;
    let now_s = serving.now().latest_ms / 1000;

    let exchange = source.basis.parent().map(|id| state.exchange(now_s, agent, &id)).transpose()?;
    let workload_bounds = client.workload.as_ref().map(|workload| &workload.bounds);
    let bounds: Vec<&Bounds> = person_bounds.into_iter().chain(workload_bounds).collect();
    let (target, scope) =
        read_access(state, request.server, form, agent, &bounds, exchange.as_ref())?;

    let token = TokenRequest {
        agent: agent.id,
        scope,
        source: TokenSource { may_act: read_id(form, "may_act", "an agent")?, ..source },
        ttl_s: read_ttl(form.get("ttl"))?,
        intent: form.get("intent").map(read_intent).transpose()?,
        approval: read_id(form, "approval_id", "an approval")?,
        signed: client.signed,
        has_prefix: target
            .resource
            .is_some_and(|resource| resource.token_format == TokenFormat::Prefixed),
        target_service: target.name.into(),
    };

    token.check_size(state)?;
    Ok(token)
}

pub(super) fn read_ttl(text: Option<&str>) -> ApiResult<u64> {
    match text.map(str::parse) {
        None => Ok(limits::TTL_DEFAULT_S),
        Some(Ok(ttl)) if (1..=limits::TTL_MAX_S).contains(&ttl) => Ok(ttl),
        Some(_) => {
            let message = format!("must be between 1 and {} seconds", limits::TTL_MAX_S);
            Err(Problem::invalid_field("ttl", message))
        }
    }
}

pub(super) fn read_intent(text: &str) -> ApiResult<String> {
    rules::lines(0..=limits::INTENT_MAX_CHARS)(text.into()).map_err(|FieldErrors(errors)| {
        Problem::invalid_field("intent", errors.into_iter().map(|(_, why)| why).collect::<String>())
    })
}

fn read_id<T: std::str::FromStr>(
    form: &Form,
    field: &'static str,
    what: &str,
) -> ApiResult<Option<T>> {
    form.get(field)
        .map(str::parse)
        .transpose()
        .map_err(|_| Problem::invalid_field(field, format!("must be the ID of {what}")))
}
