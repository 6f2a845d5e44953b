//! Rejects a call whose target is not a registered resource, and suggests the nearest one.

use authrai_core::{
    State, id::Tenant, protected_resource::ProtectedResource, spelling::current::folded_name,
};
use authrai_text::{spelling::nearest, untrusted::quoted};
use authrai_token::target::normalized;

use super::{ApiResult, Code};

/// Maximum resources to compare when looking for a suggestion, since any caller can trigger this.
const COMPARED_MAX: usize = 100;

/// Checks that `target` is the identifier of one of `tenant`'s resources.
///
/// # Errors
///
/// [`Code::UNKNOWN_RESOURCE`].
pub fn check(state: &State, tenant: Tenant, target: &str) -> ApiResult<()> {
    if state.resources.at(tenant, target).is_some() {
        return Ok(());
    }

    Err(Code::UNKNOWN_RESOURCE.problem(format!(
        "{} is not the identifier of a registered resource in the {} environment, so no rule can \
         protect its calls. {}",
        quoted(target),
        tenant.environment.as_str(),
        suggest_fix(state, tenant, target)
    )))
}

fn suggest_fix(state: &State, tenant: Tenant, target: &str) -> String {
    if let Some(resource) = state.resources.by_name(tenant, target) {
        return format!("It is a resource's name; use its identifier, {}.", resource.identifier);
    }

    match similar(state, tenant, target) {
        Some(resource) => format!(
            "Did you mean {} ({})? Otherwise, register it with `authrai apply`.",
            resource.identifier,
            quoted(&resource.name)
        ),
        None => "Register it with `authrai apply` or `authrai resource create`.".to_owned(),
    }
}

/// Returns the resource whose name or identifier is spelled most like `target`.
pub fn similar<'a>(
    state: &'a State,
    tenant: Tenant,
    target: &str,
) -> Option<&'a ProtectedResource> {
    let resources: Vec<_> = state.resources.list(&tenant).take(COMPARED_MAX).collect();
    let spellings: Vec<String> = resources
        .iter()
        .flat_map(|resource| [without_scheme(&resource.key), folded_name(&resource.name)])
        .collect();
    let folded = folded_name(&without_scheme(&normalized(target)));
    let nearest = nearest(&folded, spellings.iter().map(String::as_str))?;

    // Each resource has two entries in `spellings`.
    let index = spellings.iter().position(|spelling| spelling == nearest)?;
    Some(resources[index / 2])
}

/// Strips a URL's scheme, since a shared `https://` would make any two URLs look similar.
fn without_scheme(url: &str) -> String {
    url.split_once("://").map_or(url, |(_, rest)| rest).to_owned()
}
