//! Plans all sections of a configuration.

use authrai_api_types::{configuration::Configuration, policy::references::ResourceNames};

use super::{
    agents, issuers,
    planner::Planner,
    policies::{self, Entry},
    resources::{self, Matched},
    webhooks,
};

/// Plans `configuration`, whose `resources` and `policies` have been taken out and prepared. Later
/// sections refer to earlier ones.
pub(super) fn plan(
    planner: &mut Planner,
    configuration: Configuration,
    resources: Option<Matched>,
    policies: Option<Vec<Entry>>,
    names: &ResourceNames,
) {
    if let Some(settings) = configuration.settings {
        planner.settings(settings.into());
    }
    if let Some(entries) = configuration.agents {
        agents::plan(planner, entries);
    }
    if let Some(entries) = resources {
        resources::plan(planner, entries);
    }
    if let Some(entries) = configuration.trusted_issuers {
        issuers::plan(planner, entries);
    }
    if let Some(entries) = configuration.webhooks {
        webhooks::plan(planner, entries, names);
    }
    if let Some(entries) = policies {
        policies::plan(planner, entries);
    }
    webhooks::check_deleted_resources(planner);
}
