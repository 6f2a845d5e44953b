//! User queries and attribute selection (RFC 7644, sections 3.4.2 and 3.4.3).
//!
//! Query parameters and POSTed search fields have the same names, so both arrive here as an object.
//! Unknown ones are ignored, because Entra adds its own.

use authrai_core::scim_user::ScimKey;
use serde_json::{Value, json};

use super::{
    error::ScimError,
    filter::Filter,
    schema::{self, ATTRIBUTES, EXTERNAL_ID, USER_NAME, member, unqualified},
};
use crate::limits::{PAGE_USERS_MAX, PARAMETERS_MAX};

/// A request for a page of users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search {
    filter: Option<Filter>,
    /// The number of users to skip.
    pub offset: usize,
    /// The maximum number of users on the page.
    pub count: usize,
    pub selection: Selection,
}

impl Search {
    /// Parses the parameters. Out-of-range numbers are clamped.
    ///
    /// # Errors
    ///
    /// Fails if the filter is unsupported or a numeric parameter is not a number.
    pub fn read(parameters: &Value) -> Result<Self, ScimError> {
        let filter = parameter(parameters, "filter").map(read_filter).transpose()?;
        let start_index = whole_number(parameters, "startIndex")?.unwrap_or(1);
        let count = whole_number(parameters, "count")?.unwrap_or(PAGE_USERS_MAX);

        let search = Self {
            filter,
            offset: start_index.saturating_sub(1),
            count: count.min(PAGE_USERS_MAX),
            selection: Selection::read(parameters),
        };
        search.check_attributes()
    }

    /// Rejects a filter on an attribute that is not stored, since an empty result would tell the
    /// provider that there is nobody to deactivate. A filter that also requires an `id` is exempt.
    /// Entra sends `id eq "…" and manager eq "…"` only to check whether the manager has changed.
    fn check_attributes(self) -> Result<Self, ScimError> {
        if self.id().is_some() || self.filter.iter().flat_map(Filter::attributes).all(is_stored) {
            return Ok(self);
        }

        Err(ScimError::new(
            "invalidFilter",
            "The filter uses an attribute that is not stored. Have the provider match users by \
             externalId, userName or emails.",
        ))
    }

    /// Returns the `id` that the filter requires.
    pub fn id(&self) -> Option<&str> {
        self.required_value("id")
    }

    /// Returns the indexed attribute that the filter requires.
    pub fn key(&self) -> Option<ScimKey<'_>> {
        let external_id = self.required_value(EXTERNAL_ID).map(ScimKey::ExternalId);
        external_id.or_else(|| self.required_value(USER_NAME).map(ScimKey::UserName))
    }

    /// Returns whether there is a filter.
    pub const fn is_filtered(&self) -> bool {
        self.filter.is_some()
    }

    /// Returns whether a user matches the filter.
    pub fn accepts(&self, user: &Value) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.accepts(user))
    }

    fn required_value(&self, attribute: &str) -> Option<&str> {
        self.filter
            .as_ref()?
            .conjuncts()
            .into_iter()
            .filter_map(Filter::equality)
            .find(|(name, _)| name.eq_ignore_ascii_case(attribute))
            .map(|(_, value)| value)
    }
}

fn is_stored(attribute: &str) -> bool {
    schema::find(ATTRIBUTES, attribute).is_some()
        || attribute.eq_ignore_ascii_case("id")
        || attribute.eq_ignore_ascii_case("meta")
}

/// Returns a parameter, unless it is null or empty.
fn parameter<'a>(parameters: &'a Value, name: &str) -> Option<&'a Value> {
    member(parameters, name).filter(|value| !value.is_null() && *value != "")
}

fn whole_number(parameters: &Value, name: &str) -> Result<Option<usize>, ScimError> {
    let Some(value) = parameter(parameters, name) else { return Ok(None) };
    let number = value
        .as_i64()
        .or_else(|| value.as_str()?.parse().ok())
        .ok_or_else(|| ScimError::invalid_value(name, "a whole number"))?;
    Ok(Some(usize::try_from(number).unwrap_or(0)))
}

fn read_filter(filter: &Value) -> Result<Filter, ScimError> {
    filter.as_str().and_then(Filter::read).ok_or_else(|| {
        ScimError::new(
            "invalidFilter",
            "The filter is malformed or too long. Write it like userName eq \"…\".",
        )
    })
}

/// Builds a list response with one page out of `total` resources.
pub fn list(page: Vec<Value>, offset: usize, total: u64) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total,
        "startIndex": offset.saturating_add(1),
        "itemsPerPage": page.len(),
        "Resources": Value::Array(page),
    })
}

/// The attributes to include in a response (RFC 7644, section 3.9), as lowercase paths.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// Empty means all attributes.
    included: Vec<String>,
    excluded: Vec<String>,
}

impl Selection {
    /// Parses `attributes` and `excludedAttributes`, each an array or a comma-separated string.
    pub fn read(parameters: &Value) -> Self {
        Self {
            included: read_paths(parameters, "attributes"),
            excluded: read_paths(parameters, "excludedAttributes"),
        }
    }

    /// Reduces the resource to the selected attributes, plus those that are always returned.
    pub fn of(&self, mut resource: Value) -> Value {
        if let Some(object) = resource.as_object_mut() {
            object.retain(|name, value| {
                matches!(name.as_str(), "id" | "schemas")
                    || self.prune_value(&name.to_ascii_lowercase(), value, self.included.is_empty())
            });
        }
        resource
    }

    /// Removes the unwanted parts of the value at `path`, and returns whether anything is left.
    fn prune_value(&self, path: &str, value: &mut Value, is_parent_included: bool) -> bool {
        if self.excluded.iter().any(|excluded| excluded == path) {
            return false;
        }

        let is_included =
            is_parent_included || self.included.iter().any(|included| included == path);
        match value {
            Value::Array(list) => {
                list.retain_mut(|item| self.prune_value(path, item, is_included));
                !list.is_empty()
            }
            Value::Object(object) => {
                object.retain(|name, part| {
                    let part_path = format!("{path}.{}", name.to_ascii_lowercase());
                    self.prune_value(&part_path, part, is_included)
                });
                !object.is_empty()
            }
            _ => is_included,
        }
    }
}

fn read_paths(parameters: &Value, name: &str) -> Vec<String> {
    let value = member(parameters, name).unwrap_or(&Value::Null);
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);

    items
        .iter()
        .filter_map(Value::as_str)
        .flat_map(|text| text.split(','))
        .map(|path| unqualified(path.trim()))
        .filter(|path| !path.is_empty())
        .take(PARAMETERS_MAX)
        .map(str::to_ascii_lowercase)
        .collect()
}
