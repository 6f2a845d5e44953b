//! The users that a reader wants, and which of their attributes (RFC 7644, sections 3.4.2 and 3.4.3).
//!
//! The parameters of a query and the members of a posted search have the same names, so both arrive here as an
//! object. Unknown ones are ignored, because Entra adds its own.

use authrai_core::scim_user::ScimKey;
use serde_json::{Value, json};

use super::{
    change::member,
    error::ScimError,
    filter::Filter,
    path::unqualified,
    schema::{EXTERNAL_ID, USER_NAME},
};
use crate::limits::{admission::PARAMETERS_MAX, scim::PAGE_USERS_MAX};

/// A request for a page of users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search {
    /// The key of the one wanted user; `None` for all users.
    pub key: Option<ScimKey>,
    /// The number of users before the page.
    pub offset: usize,
    /// Most users on the page.
    pub count: usize,
    pub selection: Selection,
}

impl Search {
    /// Reads the parameters. A number outside its range counts as the nearest one inside.
    ///
    /// # Errors
    ///
    /// If the filter is not supported, or a number is none.
    pub fn read(parameters: &Value) -> Result<Self, ScimError> {
        let given = |name| member(parameters, name).filter(|value| !value.is_null());
        let number = |name| given(name).map(|value| whole_number(name, value)).transpose();
        Ok(Self {
            key: given("filter").map(key_of).transpose()?,
            offset: number("startIndex")?.unwrap_or(1).saturating_sub(1),
            count: number("count")?.unwrap_or(PAGE_USERS_MAX).min(PAGE_USERS_MAX),
            selection: Selection::read(parameters),
        })
    }
}

fn whole_number(name: &str, value: &Value) -> Result<usize, ScimError> {
    let number = value.as_i64().or_else(|| value.as_str()?.parse().ok());
    let number = number.ok_or_else(|| ScimError::invalid_value(name, "a whole number"))?;
    Ok(usize::try_from(number).unwrap_or(0))
}

fn key_of(filter: &Value) -> Result<ScimKey, ScimError> {
    let is_about =
        |filter: &Filter, name| unqualified(&filter.attribute).eq_ignore_ascii_case(name);
    match filter.as_str().and_then(Filter::read) {
        Some(filter) if is_about(&filter, USER_NAME) => Ok(ScimKey::user_name(&filter.value)),
        Some(filter) if is_about(&filter, EXTERNAL_ID) => Ok(ScimKey::ExternalId(filter.value)),
        _ => Err(ScimError::new(
            "invalidFilter",
            "The only filters are userName eq \"…\" and externalId eq \"…\". Let the provider match \
             users by one of these attributes.",
        )),
    }
}

/// Returns the answer with one page of `total` resources.
pub fn list(page: Vec<Value>, offset: usize, total: u64) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total,
        "startIndex": offset.saturating_add(1),
        "itemsPerPage": page.len(),
        "Resources": Value::Array(page),
    })
}

/// The attributes that an answer contains (RFC 7644, section 3.9), as paths in lower case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// Empty for all attributes.
    wanted: Vec<String>,
    excluded: Vec<String>,
}

impl Selection {
    /// Reads `attributes` and `excludedAttributes`, each a list or a text with commas.
    pub fn read(parameters: &Value) -> Self {
        let paths = |name| {
            let value = member(parameters, name).unwrap_or(&Value::Null);
            let texts = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let paths = texts.iter().filter_map(Value::as_str).flat_map(|text| text.split(','));
            let paths = paths.map(|path| unqualified(path.trim())).filter(|path| !path.is_empty());
            paths.take(PARAMETERS_MAX).map(str::to_ascii_lowercase).collect()
        };
        Self { wanted: paths("attributes"), excluded: paths("excludedAttributes") }
    }

    /// Returns the resource with the selected attributes, and those that every answer has.
    pub fn of(&self, mut resource: Value) -> Value {
        if let Some(object) = resource.as_object_mut() {
            object.retain(|name, value| {
                matches!(name.as_str(), "id" | "schemas")
                    || self.keeps(&name.to_ascii_lowercase(), value, self.wanted.is_empty())
            });
        }
        resource
    }

    /// Removes the unwanted parts of the value at `path`, and returns whether anything is left.
    fn keeps(&self, path: &str, value: &mut Value, is_in_wanted: bool) -> bool {
        let is_wanted = is_in_wanted || self.wanted.iter().any(|it| it == path);
        match value {
            _ if self.excluded.iter().any(|it| it == path) => false,
            Value::Array(list) => {
                list.retain_mut(|item| self.keeps(path, item, is_wanted));
                !list.is_empty()
            }
            Value::Object(object) => {
                let path_of = |name: &str| format!("{path}.{}", name.to_ascii_lowercase());
                object.retain(|name, part| self.keeps(&path_of(name), part, is_wanted));
                !object.is_empty()
            }
            _ => is_wanted,
        }
    }
}
