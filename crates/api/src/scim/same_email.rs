//! Finds the people whom a deactivation must reach although no `externalId` links them to the user.
//!
//! By default, Entra sends a mail nickname as the `externalId`, which matches no sign-in subject.

use std::collections::BTreeSet;

use authrai_api_base::{
    problem::{ApiResult, internal_error},
    request::client::Client,
};
use authrai_core::{Gate, Since, id::PersonId, limits::SAME_EMAIL_MAX, person::PersonStatus};
use authrai_scheduling::Lane;
use serde_json::Value;

use super::provider::Provider;

/// Returns the provider's active people who have no SCIM user, and who have one of the addresses of
/// the user with this `user_name` and these stored `attributes`.
pub async fn find(
    provider: &Provider,
    user_name: &str,
    attributes: &str,
) -> ApiResult<Since<2, BTreeSet<PersonId>>> {
    let Provider { id, org, .. } = *provider;
    let view = provider.view();
    if !Gate::ScimEmailMatching.is_open(view.state.version) {
        return Ok(Since::default());
    }

    let addresses = addresses_of(user_name, attributes);
    let scan = move || {
        let people = view.state.people.list(&(org, PersonStatus::Active));
        let matches = people.filter(|person| {
            person.email.as_ref().is_some_and(|email| addresses.contains(&email.to_lowercase()))
                && view.state.lacks_scim_user(id, person)
        });
        Since::new(matches.map(|person| person.id).take(SAME_EMAIL_MAX).collect())
    };

    let lane = Lane::Urgent { caller: Some(id.0) };
    provider.app.scheduler.run(lane, Client::Urgent(org), scan).await.map_err(|_| internal_error())
}

/// Returns a user's email addresses in lowercase. Most providers use one as the `userName`.
fn addresses_of(user_name: &str, attributes: &str) -> BTreeSet<String> {
    let attributes: Value = serde_json::from_str(attributes).unwrap_or_default();
    let emails = attributes["emails"].as_array().into_iter().flatten();
    let listed = emails.filter_map(|email| email["value"].as_str());
    listed.chain([user_name]).map(|address| address.trim().to_lowercase()).collect()
}
