//! Finds the object that a pasted secret belongs to.
//!
//! Secrets are compared by SHA-256, or by MAC in constant time, so search timing does not help to
//! guess one. Another tenant's secret is indistinguishable from one that never existed.

use authrai_api_base::{app::App, objects::Object};
use authrai_api_types::search::{SearchKind, SearchResult};
use authrai_core::{GrantRejection, Hash, agent::AgentStatus, token::TokenFingerprint};
use authrai_protocol::{
    oauth::grant_secrets::{Binding, GrantSecret, REFRESH_PREFIX},
    webhook::{SIGNING_SECRET_PREFIX, SigningSecret},
};
use authrai_secrets::KeyKind;

use super::query::BARE_TOKEN;
use super::results::CallerView;

/// The status of a secret that has been rotated.
const REPLACED: &str = "replaced";

/// Returns the owner of `secret`, if the caller can read it.
pub fn find(app: &App, caller: CallerView<'_>, secret: &str) -> Option<SearchResult> {
    match authrai_secrets::parse(secret) {
        Ok((kind, _)) => find_key(caller, kind, &authrai_token::hash(secret)),
        Err(_) if secret.starts_with(REFRESH_PREFIX) => find_refresh_token(app, caller, secret),
        Err(_) if secret.starts_with(SIGNING_SECRET_PREFIX) => find_webhook(app, caller, secret),
        Err(_) if secret.starts_with(BARE_TOKEN) => {
            // Try the JWT with and without the prefix. The token endpoint issues tokens without
            // one, and a prefixed token may have lost its prefix in a log.
            let prefix = caller.reader.tenant.environment.prefix().as_str();
            find_token(caller, secret).or_else(|| find_token(caller, &format!("{prefix}{secret}")))
        }
        Err(_) => find_token(caller, secret),
    }
}

fn find_key(caller: CallerView<'_>, kind: KeyKind, hash: &Hash) -> Option<SearchResult> {
    let CallerView { state, reader, at } = caller;
    let result = match kind {
        KeyKind::ApiLive | KeyKind::ApiTest => {
            let key = state.api_keys.by_secret(hash)?;
            let result = caller.object(Object::ApiKey(key))?;
            if key.has_secret(hash, at) { result } else { mark_replaced(result) }
        }
        KeyKind::AgentLive | KeyKind::AgentTest => return find_agent(caller, hash),
        KeyKind::Scim => {
            let mut providers = state.identity_providers.list(&reader.tenant.org);
            let provider = providers.find(|provider| provider.scim_secret_hash == Some(*hash))?;
            caller.object(Object::IdentityProvider(provider))?
        }
        KeyKind::Gateway => caller.object(Object::Resource(state.resources.by_secret(hash)?))?,
        KeyKind::Operator | KeyKind::Session | KeyKind::SignInLink => return None,
    };

    Some(result)
}

fn find_agent(caller: CallerView<'_>, hash: &Hash) -> Option<SearchResult> {
    if !caller.can_list(SearchKind::Agent) {
        return None;
    }

    let lists = AgentStatus::ALL.map(|status| (caller.reader.tenant, status));
    let mut agents = lists.iter().flat_map(|list| caller.state.agents.list(list));
    let owner = agents.find(|agent| agent.secret_hash == Some(*hash))?;
    caller.object(Object::Agent(owner))
}

fn find_webhook(app: &App, caller: CallerView<'_>, text: &str) -> Option<SearchResult> {
    let tenant = caller.reader.tenant;
    let hash = authrai_token::hash(text);

    let webhook = caller.state.webhooks.list(&tenant).find(|webhook| {
        webhook
            .secrets_at(caller.at)
            .filter_map(|sealed| {
                SigningSecret::open(&app.key_file, tenant, webhook.id, sealed).ok()
            })
            .any(|secret| authrai_token::hash(&secret.text()) == hash)
    })?;
    caller.object(Object::Webhook(webhook))
}

fn find_refresh_token(app: &App, caller: CallerView<'_>, text: &str) -> Option<SearchResult> {
    let issuer = app.issuer_of(caller.state, caller.reader.tenant);
    let token = GrantSecret::parse(text)?;
    if !token.has_valid_mac(&app.key_file, Binding::to_issuer(&issuer)) {
        return None;
    }

    let used = token.exchanged_for(&token);
    let grant = caller.state.grants.get(&token.grant)?;
    let result = caller.grant(grant)?;
    if !grant.has_issued(&used) {
        return None;
    }

    let is_old = grant.used(&used, caller.at, token.key_version) == Err(GrantRejection::Reused);
    Some(if is_old { mark_replaced(result) } else { result })
}

fn find_token(caller: CallerView<'_>, text: &str) -> Option<SearchResult> {
    let TokenFingerprint { id, hash } = TokenFingerprint::of(text);
    let record = caller.token_record(id).filter(|record| record.hash == hash)?;
    caller.token(record)
}

fn mark_replaced(result: SearchResult) -> SearchResult {
    SearchResult { status: Some(REPLACED), ..result }
}
