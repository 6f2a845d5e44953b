//! Resolves a target to a resource, and warns about a likely typo. The API accepts any target, so
//! a misspelled one would otherwise yield a token that no service accepts, or an empty list.

use std::time::Duration;

use authrai_core::token::ANY_TARGET;
use authrai_sys::{
    spelling::nearest,
    untrusted::{quoted, word},
};
use authrai_token::{
    scope::{self, covers},
    target::is_same,
};
use clap::ArgMatches;
use serde_json::Value;

use super::values;
use crate::{
    Failure, output, pasted,
    remote::api::{
        client::Client,
        lookup,
        render::{items, text},
        request::Request,
    },
};

/// A node without a quorum cannot list resources, but may still verify tokens.
const LONGEST_WAIT: Duration = Duration::from_secs(10);

/// Returns the URL of the resource whose name or ID is `given`, or else `given` itself. Does not
/// warn if there are no resources or the key cannot read them.
///
/// # Errors
/// If several resources have this name.
pub async fn resolve(flags: &ArgMatches, given: &str) -> Result<String, Failure> {
    // An operator who names an organization does not mean the resources of their own API key.
    let is_foreign = matches!(flags.try_contains_id("organization-id"), Ok(true));
    if is_foreign || given == ANY_TARGET || pasted::is_secret(given) {
        return Ok(given.to_owned());
    }
    let page = resources(flags).await.unwrap_or_default();
    let resources = items(&page["data"]);
    if let Some(resource) = resources.iter().find(|it| is_same(url(it), given)) {
        warn_about_scopes(flags, resource);
        return Ok(given.to_owned());
    }
    let id = match resources.iter().any(|it| it["name"] == given) {
        true => lookup::among("resource", resources, given)?,
        false => given.to_owned(),
    };
    let Some(resource) = resources.iter().find(|it| it["id"] == id) else {
        if !resources.is_empty() {
            let (given, hint) = (quoted(given), suggestion(resources, given));
            output::note(&format!("warning: {given} is not a registered resource. {hint}"));
        }
        return Ok(id);
    };
    output::note(&format!("{} is the resource {}", word(given), word(url(resource))));
    warn_about_scopes(flags, resource);
    Ok(url(resource).to_owned())
}

async fn resources(flags: &ArgMatches) -> Option<Value> {
    let client = Client::new(flags, false).ok()?;
    tokio::time::timeout(LONGEST_WAIT, client.all(Request::get("/v1/resources"))).await.ok()?.ok()
}

fn url(resource: &Value) -> &str {
    resource["identifier"].as_str().unwrap_or_default()
}

fn suggestion(resources: &[Value], given: &str) -> String {
    // A common scheme would make all URLs look alike.
    let form = |name: &str| name.rsplit("://").next().unwrap_or_default().to_lowercase();
    let names = resources.iter().flat_map(|it| [it["name"].as_str().unwrap_or_default(), url(it)]);
    let names: Vec<_> = names.map(|name| (form(name), name)).collect();
    let near = nearest(&form(given), names.iter().map(|(form, _)| form.as_str()));
    match names.iter().find(|(form, _)| Some(form.as_str()) == near) {
        Some((_, name)) => format!("Did you mean {}?", quoted(name)),
        None => "`authrai resource list` shows them".into(),
    }
}

/// Warns about each scope in `--scope` that `resource` does not define.
fn warn_about_scopes(flags: &ArgMatches, resource: &Value) {
    let defined = || items(&resource["scopes"]).iter().filter_map(|it| it["name"].as_str());
    for given in values::scopes_of(flags, "scope") {
        if !defined().any(|it| covers(&given, it)) {
            let hint = nearest(&given, defined()).map(|it| format!(" Did you mean '{it}'?"));
            output::note(&format!(
                "warning: {} does not define the scope {}.{}",
                text(&resource["name"]),
                scope::shown(&given),
                hint.unwrap_or_default()
            ));
        }
    }
}
