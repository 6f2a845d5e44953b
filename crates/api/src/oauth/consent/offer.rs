//! Determines which requested scopes a person can consent to: those that the resource defines, the
//! agent may use, and policies do not deny.

use std::{collections::BTreeSet, sync::Arc};

use authrai_api_base::{app::App, problem::Problem};
use authrai_core::{
    State,
    grant::ClientProof,
    limits::SCOPES_MAX,
    person::{Person, UnknownGroups},
    policy::{PolicyDecision, Rule},
    protected_resource::ProtectedResource,
    token::{ClientAuth, GrantType, Parties, SignedRequest, TokenRequest, TokenSource},
};
use authrai_protocol::oauth::within;
use authrai_token::scope::covers;
use maud::html;

use super::{client::Client, parameters::Parameters};
use crate::{
    oauth::{
        consent::error::{ConsentError, shell_word},
        server::Server,
    },
    pages::layout::untrusted,
};

/// A scope on the page.
pub struct OfferedScope {
    pub name: String,
    pub description: Option<String>,
    pub terms: ScopeAvailability,
    /// Why the person's groups are unknown. Set if that might be the reason that the scope is
    /// restricted.
    pub unknown_groups: Option<UnknownGroups>,
    /// The tools that the scope lets the client call. Those that may need approval come first.
    pub tools: Vec<OfferedTool>,
}

/// A tool on the page.
pub struct OfferedTool {
    pub name: String,
    pub title: Option<String>,
    pub may_need_approval: bool,
}

/// The policy decision for a scope.
#[derive(PartialEq, Eq)]
pub enum ScopeAvailability {
    Allowed,
    /// Each use needs an approval.
    OnApproval,
    /// The named policy denies the scope. `None` means that no policy allows it.
    Unavailable(Option<String>),
}

impl ScopeAvailability {
    fn of(state: &State, decision: PolicyDecision) -> Self {
        match decision {
            PolicyDecision::Allow(_) => Self::Allowed,
            PolicyDecision::RequireApproval(_) => Self::OnApproval,
            PolicyDecision::Deny(rule) => {
                let policy = rule.and_then(|rule| state.policies.get(&rule.policy));
                Self::Unavailable(policy.map(|policy| policy.name.clone()))
            }
        }
    }
}

/// Returns the scopes to show, in request order.
///
/// # Errors
///
/// If the resource does not allow the person, or there are no scopes or too many.
pub async fn scopes(
    app: &App,
    state: &State,
    server: &Server,
    person: &Person,
    request: &Parameters,
    client: &Client,
) -> Result<Vec<OfferedScope>, ConsentError> {
    let resource = &request.resource;
    let person = state.facts_of(person);
    if let Some(why) = resource.allowed_people.excludes(&person) {
        return Err(ConsentError::excluded(resource, why));
    }

    let unknown_groups = person.groups.as_ref().err().copied();
    let token = first_token(server, resource, client, known_scopes(request, client)?);
    let parties = Parties::of_consent(Arc::clone(&client.agent), person);
    let gated = Box::pin(app.policies.tools_that_may_need_approval(&token, &parties))
        .await
        .map_err(Problem::from)?;

    let decisions = Box::pin(app.policies.decide_each_scope(&token, &parties)).await;
    let mut offered = Vec::new();
    for (name, result) in decisions.map_err(Problem::from)? {
        let rule = result.decision.rule().and_then(|rule| state.policies.rule_at(rule));
        let terms = ScopeAvailability::of(state, result.decision);
        let may_need_groups =
            terms != ScopeAvailability::Allowed && rule.is_none_or(Rule::reads_groups);
        let definition = resource.scopes.iter().find(|scope| scope.name == name);

        offered.push(OfferedScope {
            description: definition.and_then(|scope| scope.description.clone()),
            tools: tools_of(resource, &name, &gated),
            name,
            terms,
            unknown_groups: if may_need_groups { unknown_groups } else { None },
        });
    }
    Ok(offered)
}

/// Returns the callable tools under `scope`. `gated` names those that may need approval.
fn tools_of(
    resource: &ProtectedResource,
    scope: &str,
    gated: &BTreeSet<String>,
) -> Vec<OfferedTool> {
    let mut tools: Vec<_> = resource
        .tools
        .iter()
        .flatten()
        .filter(|tool| !tool.hidden && covers(scope, &tool.scope))
        .map(|tool| OfferedTool {
            name: tool.name.clone(),
            title: tool.title.clone(),
            may_need_approval: gated.contains(&tool.name),
        })
        .collect();

    tools.sort_by_key(|tool| !tool.may_need_approval);
    tools
}

/// Returns the requested or default scopes that the resource defines and the agent may use.
fn known_scopes(request: &Parameters, client: &Client) -> Result<Vec<String>, ConsentError> {
    let settings = &client.agent.client;
    let resource = &request.resource;
    let default = settings.default_scope.as_ref().or(resource.default_scope.as_ref());
    let requested = if request.scope.is_empty() { default } else { Some(&request.scope) };
    let requested = requested.ok_or_else(|| {
        let cause = html! { "It asks for no scope, and " (untrusted(&resource.name)) " has no default_scope." };
        let command = format!("authrai resource update {} --default-scope SCOPES", resource.id);
        invalid_scope(cause).with_command("set one", &command)
    })?;

    let defined: Vec<String> = resource.scopes.iter().map(|scope| scope.name.clone()).collect();
    let supported = within(requested, &defined);
    let scope = match &settings.allowed_scope {
        Some(allowed) => within(&supported, allowed),
        None => supported.clone(),
    };

    match scope.len() {
        0 if supported.is_empty() => Err(invalid_scope(html! {
            (untrusted(&resource.name)) " has none of the requested scopes: "
            code { (untrusted(&requested.join(" "))) }
        })),
        0 => {
            let cause = html! {
                "Its agent's allowed_scope includes none of the requested scopes: "
                code { (untrusted(&supported.join(" "))) }
            };
            let scopes = shell_word(&supported.join(","));
            let command = format!("authrai agent update {} --add-scope={scopes}", client.agent.id);
            Err(invalid_scope(cause).with_command("add them", &command))
        }
        1..=SCOPES_MAX => Ok(scope),
        count => Err(invalid_scope(
            html! { "It asks for " (count) " scopes, and a token can have at most " (SCOPES_MAX) "." },
        )),
    }
}

fn invalid_scope(cause: maud::Html) -> ConsentError {
    ConsentError::invalid("invalid_scope", cause)
}

/// Returns the token request that policies will see when the client redeems its code.
fn first_token(
    server: &Server,
    resource: &ProtectedResource,
    client: &Client,
    scope: Vec<String>,
) -> TokenRequest {
    let agent = &client.agent;
    let auth = match client.record.proof {
        ClientProof::None => ClientAuth::None,
        ClientProof::Agent if agent.secret_hash.is_some() && !agent.require_signature => {
            ClientAuth::Secret
        }
        ClientProof::Agent | ClientProof::Keys(_) | ClientProof::KeysAt(_) => ClientAuth::Key,
    };

    TokenRequest {
        agent: agent.id,
        scope,
        ttl_s: resource.token_ttl_s,
        target_service: resource.identifier.as_ref().into(),
        intent: None,
        approval: None,
        signed: (auth == ClientAuth::Key).then_some(SignedRequest::ANY),
        has_prefix: false,
        source: TokenSource::new(GrantType::AuthorizationCode, auth, server.issuer.clone()),
    }
}
