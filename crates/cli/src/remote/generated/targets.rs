//! Resolves `--resource` and `--target-service` to a resource's URL.
//!
//! The API accepts any target, so a misspelled one would otherwise yield a token that no service
//! accepts.

use std::time::Duration;

use authrai_core::token::ANY_TARGET;
use authrai_text::{
    spelling::nearest,
    untrusted::{quoted, word},
};
use authrai_token::{
    scope::{self, covers},
    target::is_same,
};
use clap::ArgMatches;
use url::Url;

use super::values;
use crate::{
    Exit, Failure,
    model::{self, Items, Resource},
    output, pasted,
    remote::api::{access::Access, client::Client, request::Request},
};

/// Timeout for listing resources. A node without a quorum cannot list them, but may still verify
/// tokens, so the lookup must not block the command for long.
const LONGEST_WAIT: Duration = Duration::from_secs(10);

/// What to do with a value that is neither a URL nor a registered resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unknown {
    /// For `--resource`.
    Reject,
    /// For `--target-service`, since a plain token's target can be any string.
    Warn,
}

/// Returns the URL for the `--resource` of an agent's command. Only a name or ID needs an API key.
///
/// # Errors
/// As [`resolve`].
pub async fn url_of(flags: &ArgMatches, given: &str) -> Result<String, Failure> {
    if is_url(given) {
        return Ok(given.to_owned());
    }

    resolve(flags, given, Unknown::Reject).await
}

/// Returns the URL of the resource whose name or ID is `given`. Returns any other URL as it is, and
/// warns if it is not registered.
///
/// # Errors
/// If `unknown` is [`Unknown::Reject`], and the name is not registered or cannot be looked up.
pub async fn resolve(flags: &ArgMatches, given: &str, unknown: Unknown) -> Result<String, Failure> {
    if given == ANY_TARGET || pasted::is_secret(given) {
        return Ok(given.to_owned());
    }

    let must_resolve = unknown == Unknown::Reject && !is_url(given);
    let page = match resources(flags).await {
        Ok(page) => page,
        Err(failure) if must_resolve => {
            let message = format!(
                "--resource {} is not a URL, and cannot be looked up as a name: {}\nPass the \
                 resource's full URL instead, which `authrai resource list` shows",
                quoted(given),
                failure.message
            );
            return Err(Failure::new(failure.exit, message));
        }
        Err(_) => return Ok(given.to_owned()),
    };

    let resources = &page.data;
    if let Some(resource) = resources.iter().find(|resource| is_same(&resource.identifier, given)) {
        warn_about_scopes(flags, resource);
        return Ok(given.to_owned());
    }
    if let Some(resource) = resources.iter().find(|resource| is_named(resource, given)) {
        output::note(&format!("{} is the resource {}", word(given), word(&resource.identifier)));
        warn_about_scopes(flags, resource);
        return Ok(resource.identifier.clone());
    }

    let problem =
        format!("{} is not a registered resource. {}", quoted(given), suggestion(resources, given));
    if must_resolve {
        let has_literal_flag = flags.try_contains_id("target-service").is_ok();
        let hint = "\nTo pass a name that is not registered, use --target-service";
        let message = if has_literal_flag { problem + hint } else { problem };
        return Err(Failure::new(Exit::Usage, message));
    }
    if !resources.is_empty() {
        output::note(&format!("warning: {problem}"));
    }
    Ok(given.to_owned())
}

async fn resources(flags: &ArgMatches) -> Result<Items<Resource>, Failure> {
    if Access::of(flags, false)?.key().is_err() {
        return Err(Failure::new(Exit::Usage, "that needs an API key"));
    }

    let client = Client::new(flags, false)?;
    let lookup = async {
        // The API key lists only its own organization's resources. Those are the wrong ones if an
        // operator has selected a different organization.
        if let Ok(Some(organization)) = flags.try_get_one::<String>("organization-id") {
            let identity = client.identity().await?;
            if identity.organization_id.as_ref() != Some(organization) {
                return Err(Failure::new(Exit::Usage, "that needs a key of that organization"));
            }
        }
        model::parse(&client.all(Request::get("/v1/resources")).await?)
    };

    tokio::time::timeout(LONGEST_WAIT, lookup)
        .await
        .map_err(|_| Failure::new(Exit::Unavailable, "no node responded in time"))?
}

fn is_url(given: &str) -> bool {
    !given.contains(char::is_whitespace) && Url::parse(given).is_ok()
}

/// Returns whether `given` is the resource's ID or name. Case can be ignored, because no two names
/// in an environment differ only in case.
fn is_named(resource: &Resource, given: &str) -> bool {
    resource.id == given || resource.name.to_lowercase() == given.to_lowercase()
}

/// Lowercases a name and drops any URL scheme. The shared scheme would make all URLs look similar.
fn comparable(name: &str) -> String {
    name.rsplit("://").next().unwrap_or_default().to_lowercase()
}

fn suggestion(resources: &[Resource], given: &str) -> String {
    let names: Vec<_> = resources
        .iter()
        .flat_map(|resource| [&resource.name, &resource.identifier])
        .map(|name| (comparable(name), name))
        .collect();

    let near = nearest(&comparable(given), names.iter().map(|(form, _)| form.as_str()));
    match names.iter().find(|(form, _)| Some(form.as_str()) == near) {
        Some((_, name)) => format!("Did you mean {}?", quoted(name)),
        None => "`authrai resource list` shows them".into(),
    }
}

/// Warns about each scope in `--scope` that `resource` does not define.
fn warn_about_scopes(flags: &ArgMatches, resource: &Resource) {
    let defined = resource.scopes.iter().map(|scope| scope.name.as_str());
    for given in values::scopes_of(flags, "scope") {
        if !defined.clone().any(|scope| covers(&given, scope)) {
            let hint =
                nearest(&given, defined.clone()).map(|scope| format!(" Did you mean '{scope}'?"));
            output::note(&format!(
                "warning: {} does not define the scope {}.{}",
                word(&resource.name),
                scope::shown(&given),
                hint.unwrap_or_default()
            ));
        }
    }
}
