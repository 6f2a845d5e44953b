//! Finds the object that a pasted secret belongs to.
//!
//! Secrets are compared by SHA-256, or by MAC in constant time, so search timing does not help to
//! guess one. Another tenant's secret is indistinguishable from one that never existed.

use authrai_core::{
    GrantRejection, Hash,
    agent::AgentStatus,
    limits::SEARCHED_MAX_ITEMS,
    token::TokenFingerprint,
    verify::{self, Reason, Verdict, VerifyRequest, View},
};
use authrai_http::{app::App, objects::Object};
use authrai_protocol::{
    oauth::grant_secrets::{Binding, GrantSecret, REFRESH_PREFIX},
    webhook::{SIGNING_SECRET_PREFIX, SigningSecret},
};
use authrai_sys::secrets::{self, KeyKind};
use authrai_wire::search::{SearchKind, SearchResult};

use super::results::CallerView;
use crate::query::BARE_TOKEN;

/// The status of a secret that has been rotated.
const REPLACED: &str = "replaced";

/// What the state knows about a secret.
pub enum SecretMatch {
    /// The secret belongs to this object.
    Found(SearchResult),
    /// The object is no longer in the state, but the secret contains this ID, which may be in the
    /// audit log.
    Gone(String),
    /// No object that the caller can read has this secret.
    Unknown,
    /// Like `Unknown`, but there were too many agents to scan them all.
    Uncertain,
}

/// Returns the owner of `secret`. `view` must hold the same state as `sight`.
pub fn find(app: &App, view: &View, sight: CallerView<'_>, secret: &str) -> SecretMatch {
    let found = match secrets::parse(secret) {
        Ok((kind, _)) => of_key(sight, kind, &authrai_token::hash(secret)),
        Err(_) if secret.starts_with(REFRESH_PREFIX) => of_refresh_token(app, sight, secret),
        Err(_) if secret.starts_with(SIGNING_SECRET_PREFIX) => of_webhook(app, sight, secret),
        Err(_) if secret.starts_with(BARE_TOKEN) => {
            // The token endpoint issues plain JWTs, and logs may contain a prefixed token's bare
            // JWT.
            let prefix = sight.reader.tenant.environment.prefix().as_str();
            of_token(app, view, sight, secret)
                .or_else(|| of_token(app, view, sight, &format!("{prefix}{secret}")))
        }
        Err(_) => of_token(app, view, sight, secret),
    };
    found.unwrap_or(SecretMatch::Unknown)
}

fn of_key(sight: CallerView<'_>, kind: KeyKind, hash: &Hash) -> Option<SecretMatch> {
    let CallerView { state, reader, at } = sight;
    let found = match kind {
        KeyKind::ApiLive | KeyKind::ApiTest => {
            let key = state.api_keys.by_secret(hash)?;
            let result = sight.object(Object::ApiKey(key))?;
            if key.has_secret(hash, at) { result } else { replaced(result) }
        }
        KeyKind::AgentLive | KeyKind::AgentTest => return of_agent(sight, hash),
        KeyKind::Scim => {
            let mut providers = state.identity_providers.list(&reader.tenant.org);
            let provider = providers.find(|it| it.scim_secret_hash == Some(*hash))?;
            sight.object(Object::IdentityProvider(provider))?
        }
        KeyKind::Gateway => sight.object(Object::Resource(state.resources.by_secret(hash)?))?,
        KeyKind::Operator | KeyKind::Session | KeyKind::SignInLink => return None,
    };
    Some(SecretMatch::Found(found))
}

fn of_agent(sight: CallerView<'_>, hash: &Hash) -> Option<SecretMatch> {
    // Check first, because `Uncertain` would reveal the number of agents to a caller who cannot
    // list them.
    sight.can_list(SearchKind::Agent).then_some(())?;
    let (agents, lists) =
        (&sight.state.agents, AgentStatus::ALL.map(|it| (sight.reader.tenant, it)));
    let mut newest = lists.iter().flat_map(|it| agents.list(it).rev().take(SEARCHED_MAX_ITEMS));
    match newest.find(|agent| agent.secret_hash == Some(*hash)) {
        Some(agent) => sight.object(Object::Agent(agent)).map(SecretMatch::Found),
        None => lists
            .iter()
            .any(|it| agents.count(it) > SEARCHED_MAX_ITEMS)
            .then_some(SecretMatch::Uncertain),
    }
}

fn of_webhook(app: &App, sight: CallerView<'_>, text: &str) -> Option<SecretMatch> {
    let (tenant, hash) = (sight.reader.tenant, authrai_token::hash(text));
    let webhook = sight.state.webhooks.list(&tenant).find(|webhook| {
        let open = |sealed| SigningSecret::open(&app.key_file, tenant, webhook.id, sealed).ok();
        let mut secrets = webhook.secrets_at(sight.at).filter_map(open);
        secrets.any(|secret| authrai_token::hash(&secret.text()) == hash)
    })?;
    sight.object(Object::Webhook(webhook)).map(SecretMatch::Found)
}

fn of_refresh_token(app: &App, sight: CallerView<'_>, text: &str) -> Option<SecretMatch> {
    let issuer = app.issuer_of(sight.state, sight.reader.tenant);
    let token = GrantSecret::parse(text)
        .filter(|it| it.has_valid_mac(&app.key_file, Binding::to_issuer(&issuer)))?;
    let (id, used) = (token.grant, token.exchanged_for(&token));
    let Some(grant) = sight.state.grants.get(&id) else {
        return Some(SecretMatch::Gone(id.to_string()));
    };
    let result = sight.grant(grant).filter(|_| grant.has_issued(&used))?;
    let is_old = grant.used(&used, sight.at, token.key_version) == Err(GrantRejection::Reused);
    Some(SecretMatch::Found(if is_old { replaced(result) } else { result }))
}

fn of_token(app: &App, view: &View, sight: CallerView<'_>, text: &str) -> Option<SecretMatch> {
    let TokenFingerprint { id, hash } = TokenFingerprint::of(text);
    if let Some(record) = sight.token_record(id) {
        return sight.token(record).filter(|_| record.hash == hash).map(SecretMatch::Found);
    }
    // A signing key is removed after its last token expires, so a very old token is matched only by
    // ID.
    let verdict = verify::decide(view, &app.issuer, sight.at, &VerifyRequest::of(text));
    let is_forged = matches!(verdict, Verdict::Invalid(Reason::Malformed | Reason::BadSignature));
    (!is_forged).then(|| SecretMatch::Gone(id.to_string()))
}

fn replaced(result: SearchResult) -> SearchResult {
    SearchResult { status: Some(REPLACED), ..result }
}
