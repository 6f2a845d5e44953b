//! The DTO for a resource's `allowed_people`.

use authrai_api_base::extract::{Checked, fields, request_body, rules};
use authrai_core::{limits, protected_resource};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::schema;

request_body! {
    /// The groups whose members can use a resource.
    #[derive(Serialize)]
    pub struct AllowedGroups {
        /// Group names, in which `*` matches any characters. A person whose groups are unknown matches none.
        required groups: Vec<String> as schema::GroupPatterns =
            rules::set(1..=limits::PATTERNS_MAX, rules::text(1..=limits::GROUP_MAX_CHARS)),
    }
}

/// The people on whose behalf agents can get tokens for a resource. Policies can only narrow this
/// set.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum AllowedPeople {
    /// Every person in the organization.
    Everyone(schema::Everyone),
    /// Members of specific groups.
    Groups(AllowedGroups),
}

impl AllowedPeople {
    /// Converts the stored value. Returns `None` if the resource is closed to people.
    pub fn of(stored: &protected_resource::AllowedPeople) -> Option<Self> {
        match stored {
            protected_resource::AllowedPeople::Nobody => None,
            protected_resource::AllowedPeople::Everyone => {
                Some(Self::Everyone(schema::Everyone("everyone")))
            }
            protected_resource::AllowedPeople::Groups(groups) => {
                Some(Self::Groups(AllowedGroups { groups: groups.clone() }))
            }
        }
    }

    /// Converts a request's value. `None` closes the resource to people.
    pub fn stored(value: Option<Self>) -> protected_resource::AllowedPeople {
        match value {
            None => protected_resource::AllowedPeople::Nobody,
            Some(Self::Everyone(_)) => protected_resource::AllowedPeople::Everyone,
            Some(Self::Groups(allowed)) => {
                protected_resource::AllowedPeople::Groups(allowed.groups)
            }
        }
    }

    /// Validates the field in a request.
    pub(super) fn read(value: Value) -> Checked<Self> {
        if value == "everyone" {
            Ok(Self::Everyone(schema::Everyone("everyone")))
        } else if value.is_object() {
            fields::object(value).map(Self::Groups)
        } else {
            Err(r#"must be "everyone", {"groups": ["NAME"]}, or null for nobody"#.into())
        }
    }
}
