//! Parses the target and scopes of a token request.
//!
//! Many OAuth clients request every scope that a server advertises. Scopes that the agent or
//! resource does not allow are therefore dropped, and the response lists those granted.

use std::sync::Arc;

use authrai_core::{
    State,
    agent::{Agent, ClientSettings},
    id::OrgId,
    limits,
    protected_resource::ProtectedResource,
    token::{ANY_TARGET, Exchange},
};
use authrai_http::{extract::rules::check_line, problem::Problem};
use authrai_protocol::oauth::{Bounds, Form, read_scope_list, resource_key, within};
use authrai_token::{scope::shown, target::is_same};
use authrai_wire::token::check_scope;

use super::server::Server;

/// Reads the target and scopes that `agent` requests, within the `bounds` of its assertions and of
/// any token being exchanged.
///
/// # Errors
///
/// `invalid_target` or `invalid_scope`, describing the violated rule.
pub fn read_access(
    state: &State,
    server: &Server,
    form: &Form,
    agent: &Agent,
    bounds: &[&Bounds],
    exchange: Option<&Exchange<'_>>,
) -> Result<(Target, Vec<String>), Problem> {
    let services = || bounds.iter().filter_map(|it| it.resources.as_deref());
    let only = services().find_map(|all| if let [one] = all { Some(&**one) } else { None });
    let of_parent = exchange.map(|exchange| &*exchange.access.target_service);
    let target = Target::read(state, server, form, of_parent, only)?;
    if !services().all(|all| all.iter().any(|one| is_same(one, &target.name))) {
        return Err(refused("must be one that the assertion or consent specifies"));
    }
    let allowed: Vec<&[String]> = bounds.iter().filter_map(|it| it.scope.as_deref()).collect();
    let of_parent = exchange.map(|exchange| &*exchange.access.scope);
    let default = of_parent.or(allowed.first().copied());
    let requested = requested_scopes(form, &agent.client, &target, default)?;
    if let Some(exchange) = exchange {
        exchange.check(&requested, &target.name)?;
    }
    let scope = granted_scopes(requested, &agent.client, &target, &allowed)?;
    Ok((target, scope))
}

/// A token's intended audience.
pub struct Target {
    /// Its name in the token.
    pub name: String,
    /// The registered resource, if there is one.
    pub resource: Option<Arc<ProtectedResource>>,
}

impl Target {
    /// Reads the request's target. Defaults to the exchanged token's (`of_parent`) or the
    /// assertion's (`claimed`).
    ///
    /// # Errors
    ///
    /// `invalid_target`, describing the violated rule.
    fn read(
        state: &State,
        server: &Server,
        form: &Form,
        of_parent: Option<&str>,
        claimed: Option<&str>,
    ) -> Result<Self, Problem> {
        let (name, is_url) = match (form.get("resource"), form.get("audience")) {
            (Some(_), Some(_)) => return Err(refused("and audience are mutually exclusive")),
            (Some(resource), None) => (resource, true),
            (None, Some(audience)) => (audience, audience.contains("://")),
            (None, None) => match (of_parent, claimed) {
                (Some(of_parent), _) => (of_parent, false),
                (None, Some(claimed)) => (claimed, true),
                (None, None) => (ANY_TARGET, false),
            },
        };
        check_line(name, &(1..=limits::TARGET_SERVICE_MAX_CHARS)).map_err(refused)?;
        let key = resource_key(name);
        if is_url && key.is_none() {
            let most = limits::TARGET_SERVICE_MAX_CHARS;
            let message =
                format!("must be an absolute URI without a fragment, of at most {most} characters");
            return Err(refused(message));
        }
        let tenant = server.tenant;
        if is_of_another(state, tenant.org, key.as_deref().unwrap_or(name)) {
            return Err(refused("belongs to another organization's verified domain"));
        }
        let known = state.resources.with_identifier(tenant, key.as_deref().unwrap_or(name));
        if known.is_none() && state.organizations.settings(tenant).registered_resources_only {
            return Err(refused("must be a registered resource in this environment"));
        }
        let name = match (of_parent.filter(|of_parent| is_same(of_parent, name)), known) {
            // An exchange keeps the parent token's spelling, because the core compares bytes.
            (Some(of_parent), _) => of_parent.to_owned(),
            (None, Some(resource)) => resource.identifier.as_ref().to_owned(),
            (None, None) => {
                key.and_then(|key| spelled(name, key)).unwrap_or_else(|| name.to_owned())
            }
        };
        Ok(Self { name, resource: known.cloned() })
    }
}

/// Normalizes an unregistered URL for use in the token and its approval. A path of just `/` is kept
/// if the client sent it, because services compare the URL with their own. Returns `None` if the
/// name is not a URL.
fn spelled(name: &str, key: String) -> Option<String> {
    let has_lone_slash = name.ends_with('/') && !key.ends_with('/');
    key.contains("://").then(|| if has_lone_slash { key + "/" } else { key })
}

fn refused(message: impl Into<String>) -> Problem {
    Problem::invalid_field("resource", message)
}

/// Returns whether an organization other than `org` has verified the URL's domain or a parent
/// domain.
pub fn is_of_another(state: &State, org: OrgId, url: &str) -> bool {
    let Ok(url) = url::Url::parse(url) else { return false };
    let host = url.domain().unwrap_or_default().to_ascii_lowercase();
    let mut name = host.trim_end_matches('.');
    loop {
        let holder = state.domains.holders.get(name).and_then(|id| state.domains.get(id));
        if let Some(holder) = holder {
            return holder.org != org;
        }
        match name.split_once('.') {
            Some((_, above)) => name = above,
            None => return false,
        }
    }
}

/// Returns the requested scopes, falling back to `default`, then the agent's default, then the
/// resource's.
///
/// # Errors
///
/// `invalid_scope` if there are none, or one is malformed.
fn requested_scopes(
    form: &Form,
    settings: &ClientSettings,
    target: &Target,
    default: Option<&[String]>,
) -> Result<Vec<String>, Problem> {
    let refused = |message: String| Problem::invalid_field("scope", message);
    let mut scope = match form.get("scope") {
        Some(text) => {
            let named = read_scope_list(text).map_err(refused)?;
            named.iter().try_for_each(|one| check_scope(one)).map_err(refused)?;
            named
        }
        None => {
            let of_resource = target.resource.as_ref().and_then(|it| it.default_scope.as_deref());
            let chosen = default.or(settings.default_scope.as_deref()).or(of_resource);
            chosen.ok_or_else(|| refused(NO_SCOPE.into()))?.to_vec()
        }
    };
    // Clients add `offline_access` to get a refresh token. It has no effect here: consent-based
    // grants always return one, and other grants never do.
    scope.retain(|one| one != "offline_access");
    Ok(scope)
}

/// Returns the subset of `scope` that the agent, the resource and every assertion allow. `given`
/// holds the assertions' scopes.
///
/// # Errors
///
/// `invalid_scope` if no scope remains.
fn granted_scopes(
    mut scope: Vec<String>,
    settings: &ClientSettings,
    target: &Target,
    given: &[&[String]],
) -> Result<Vec<String>, Problem> {
    let names = |it: &ProtectedResource| it.scopes.iter().map(|it| it.name.clone()).collect();
    let of_resource: Option<Vec<String>> = target.resource.as_deref().map(names);
    let given = given.iter().map(|it| (Some(*it), "the scopes of the assertion or consent"));
    let own = [
        (settings.allowed_scope.as_deref(), "the agent's allowed_scope"),
        (of_resource.as_deref(), "the resource's scopes"),
    ];
    for (bound, name) in given.chain(own) {
        let Some(kept) = bound.map(|bound| within(&scope, bound)) else { continue };
        if let Some(dropped) = scope.first().filter(|_| kept.is_empty()) {
            let message = format!("includes {}, which is outside {name}", shown(dropped));
            return Err(Problem::invalid_field("scope", message));
        }
        scope = kept;
    }
    let none = || Problem::invalid_field("scope", "must name a scope other than offline_access");
    if scope.len() > limits::SCOPES_MAX {
        let (most, got) = (limits::SCOPES_MAX, scope.len());
        return Err(Problem::invalid_field(
            "scope",
            format!("can have at most {most} scopes; got {got}"),
        ));
    }
    if scope.is_empty() { Err(none()) } else { Ok(scope) }
}

const NO_SCOPE: &str = "is required because neither the agent nor the resource has a default_scope";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unregistered_urls_are_normalized_except_for_a_lone_slash() {
        for (name, expected) in [
            ("HTTPS://Bank.example:443/x", Some("https://bank.example/x")),
            ("https://BANK.example/", Some("https://bank.example/")),
            ("https://bank.example", Some("https://bank.example")),
            ("urn:Bank", None),
        ] {
            assert_eq!(spelled(name, resource_key(name).unwrap()).as_deref(), expected);
        }
    }
}
