//! The DTO for a resource's `allowed_people`.

use authrai_api_base::extract::{Checked, fields, request_body, rules};
use authrai_core::{limits, protected_resource::AllowedPeople as StoredPeople};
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
    pub fn of(stored: &StoredPeople) -> Option<Self> {
        match stored {
            StoredPeople::Nobody => None,
            StoredPeople::Everyone => Some(Self::Everyone(schema::Everyone("everyone"))),
            StoredPeople::Groups(groups) => {
                Some(Self::Groups(AllowedGroups { groups: groups.clone() }))
            }
        }
    }

    /// Validates the field in a request.
    pub(super) fn read(value: Value) -> Checked<StoredPeople> {
        if value == "everyone" {
            Ok(StoredPeople::Everyone)
        } else if value.is_object() {
            fields::object(value).map(|AllowedGroups { groups }| StoredPeople::Groups(groups))
        } else {
            Err(r#"must be "everyone", {"groups": ["NAME"]}, or null for nobody"#.into())
        }
    }
}
