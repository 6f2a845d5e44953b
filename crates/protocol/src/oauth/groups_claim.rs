//! Parses an identity provider's groups claim. A list that may be incomplete is marked as unknown.

use std::collections::BTreeSet;

use authrai_core::{
    identity_provider::ProviderSettings,
    limits::{GROUP_MAX_CHARS, GROUPS_PER_PERSON_MAX},
    person::UnknownGroups,
};
use serde_json::Value;

/// The groups that a provider sent for a person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupsClaim {
    /// The group names. If `unknown` is set, only groups that grant a role are kept.
    pub names: BTreeSet<String>,
    /// Set if the person may be in other groups too.
    pub unknown: Option<UnknownGroups>,
}

impl GroupsClaim {
    /// Returns a claim without any usable group.
    pub const fn missing(reason: UnknownGroups) -> Self {
        Self { names: BTreeSet::new(), unknown: Some(reason) }
    }

    /// Parses an array of names, or a single name.
    pub(super) fn parse(claim: &Value, settings: &ProviderSettings) -> Self {
        let items = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
        let mut names: BTreeSet<_> = items.iter().filter_map(name).map(str::to_owned).collect();
        let is_readable = items.iter().all(|item| name(item).is_some())
            && !claim.as_str().is_some_and(is_flattened_list);

        let unknown = if !is_readable {
            Some(UnknownGroups::Unreadable)
        } else if names.len() > GROUPS_PER_PERSON_MAX {
            Some(UnknownGroups::TooMany)
        } else {
            None
        };
        if unknown.is_some() {
            names.retain(|name| settings.role_mappings.contains_key(name));
        }

        Self { names, unknown }
    }
}

fn name(item: &Value) -> Option<&str> {
    item.as_str().filter(|name| {
        !name.trim().is_empty()
            && name.chars().count() <= GROUP_MAX_CHARS
            && !name.contains(char::is_control)
    })
}

/// Returns whether a claim looks like several group names joined into one string. Some providers
/// send groups this way, and such a string cannot be split reliably.
fn is_flattened_list(claim: &str) -> bool {
    claim.contains([',', ';', '|', ' ', '['])
}
