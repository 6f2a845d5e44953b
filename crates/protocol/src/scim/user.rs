//! A SCIM user: its wire format, its stored form, and how changes are applied.

use authrai_core::{
    rfc3339,
    scim_user::{ScimStatus, ScimUser},
};
use serde_json::{Map, Value, json};

use super::{
    change::{Change, Changes, Operation, flag, text},
    error::ScimError,
    filter::Filter,
    path::Path,
    schema::{self, ACTIVE, Attribute, EXTERNAL_ID, Kind, PRIMARY, USER_NAME},
};
use crate::limits::EMAILS_MAX;

type Object = Map<String, Value>;

/// A user's attributes, keyed by their schema names, with empty values omitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    values: Object,
    /// The last value of `active`. Removing the attribute does not change access.
    is_active: bool,
}

/// The parts of a user that are stored in the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    pub user_name: String,
    pub external_id: Option<String>,
    pub active: bool,
    /// The other attributes, as JSON. Contains `"active":null` if that attribute was removed.
    pub attributes: String,
}

/// A new user, which starts out active.
impl Default for User {
    fn default() -> Self {
        let is_active = true;
        Self::without_attributes(is_active)
    }
}

impl From<&ScimUser> for User {
    fn from(user: &ScimUser) -> Self {
        let is_active = user.status == ScimStatus::Active;
        let mut values: Object = serde_json::from_str(&user.attributes).unwrap_or_default();
        values.entry(ACTIVE).or_insert(is_active.into());
        values.insert(USER_NAME.into(), json!(user.user_name));
        values.insert(EXTERNAL_ID.into(), json!(user.external_id));
        values.retain(|_, value| !value.is_null());
        Self { values, is_active }
    }
}

impl User {
    fn without_attributes(is_active: bool) -> Self {
        Self { values: Object::from_iter([(ACTIVE.into(), is_active.into())]), is_active }
    }

    /// Renders the user as a SCIM resource of the service at `base`.
    pub fn show(user: &ScimUser, base: &str) -> Value {
        let mut resource = Value::Object(Self::from(user).values);
        resource["schemas"] = json!([schema::USER]);
        resource["id"] = json!(user.id.to_string());
        resource["meta"] = json!({
            "resourceType": "User",
            "created": rfc3339::seconds(user.created_at / 1000),
            "lastModified": rfc3339::seconds(user.updated_at / 1000),
            "location": format!("{base}/Users/{}", user.id),
        });
        resource
    }

    /// Applies all changes and returns the result. Only a change to `active` can reactivate the
    /// user.
    ///
    /// # Errors
    ///
    /// Fails if a change is invalid or the result has no `userName`.
    pub fn changed(self, changes: &Changes) -> Result<Stored, ScimError> {
        let mut user =
            if changes.is_whole { Self::without_attributes(self.is_active) } else { self };
        for change in &changes.list {
            apply(&mut user.values, change.as_ref().map_err(Clone::clone)?)?;
            user.is_active = user.values.get(ACTIVE).and_then(flag).unwrap_or(user.is_active);
        }

        user.into_stored().ok_or_else(|| {
            let kind = if changes.is_whole { "invalidValue" } else { "mutability" };
            ScimError::new(kind, "Every user needs a userName.")
        })
    }

    fn into_stored(self) -> Option<Stored> {
        let Self { mut values, is_active: active } = self;
        if values.remove(ACTIVE).is_none() {
            values.insert(ACTIVE.into(), Value::Null);
        }
        let user_name = take_string(&mut values, USER_NAME)?;
        let external_id = take_string(&mut values, EXTERNAL_ID);

        Some(Stored {
            user_name,
            external_id,
            active,
            attributes: Value::Object(values).to_string(),
        })
    }
}

fn take_string(values: &mut Object, name: &str) -> Option<String> {
    values.remove(name)?.as_str().map(str::to_owned)
}

fn apply(values: &mut Object, change: &Change) -> Result<(), ScimError> {
    let Path { attribute, part, .. } = change.path;
    let value = match part {
        Some(part) => json!({ part.name: change.value }),
        None => change.value.clone(),
    };
    let Kind::List(_) = attribute.kind else { return set(values, attribute, &value) };

    let old = values.get(attribute.name).and_then(Value::as_array).cloned().unwrap_or_default();
    let mut list = match (&change.path.filter, part, change.operation) {
        (None, None, Operation::Add) => append_items(old.clone(), attribute, &value)?,
        (None, None, Operation::Replace) => append_items(Vec::new(), attribute, &value)?,
        _ => change_selected_items(&old, change, &value)?,
    };

    list.retain(|item| !is_empty(item));
    list.truncate(EMAILS_MAX);
    keep_one_primary(&mut list, &old);
    put(values, attribute, list.into());
    Ok(())
}

/// Sets a single-valued attribute. An object keeps any sub-attributes that `value` omits.
fn set(values: &mut Object, attribute: &Attribute, value: &Value) -> Result<(), ScimError> {
    let new = match attribute.kind {
        _ if value.is_null() => Value::Null,
        // Providers' mapping templates render a missing value as an empty string.
        Kind::Flag if value == "" && attribute.name != ACTIVE => Value::Null,
        Kind::Text => {
            text(value).ok_or_else(|| ScimError::invalid_value(attribute.name, "a string"))?.into()
        }
        Kind::Flag => flag(value)
            .ok_or_else(|| ScimError::invalid_value(attribute.name, "true or false"))?
            .into(),
        Kind::Object(_) | Kind::List(_) => {
            merge_parts(values.get(attribute.name), attribute, value)?
        }
    };
    put(values, attribute, new);
    Ok(())
}

/// Merges `value`'s sub-attributes into `old`. Returns null if `value` is null.
fn merge_parts(
    old: Option<&Value>,
    attribute: &Attribute,
    value: &Value,
) -> Result<Value, ScimError> {
    if value.is_null() {
        return Ok(Value::Null);
    }
    // A bare string sets the main sub-attribute: the full name, or the address.
    if value.is_string()
        && let Some(main) = attribute.parts().first()
    {
        return merge_parts(old, attribute, &json!({ main.name: value }));
    }
    let Some(fields) = value.as_object() else {
        return Err(ScimError::invalid_value(attribute.name, "an object with its sub-attributes"));
    };

    let mut object = old.and_then(Value::as_object).cloned().unwrap_or_default();
    for (name, value) in fields {
        if let Some(part) = schema::find(attribute.parts(), name) {
            set(&mut object, part, value)?;
        }
    }
    Ok(object.into())
}

/// Appends the objects in `value` that the list does not already contain.
fn append_items(
    mut list: Vec<Value>,
    attribute: &Attribute,
    value: &Value,
) -> Result<Vec<Value>, ScimError> {
    for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
        let item = merge_parts(None, attribute, item)?;
        if list.len() < EMAILS_MAX && !list.contains(&item) {
            list.push(item);
        }
    }
    Ok(list)
}

/// Applies a change to the list items that its path selects. If no item matches, a new one is
/// added, because Entra sets a user's first email address this way.
fn change_selected_items(
    old: &[Value],
    change: &Change,
    value: &Value,
) -> Result<Vec<Value>, ScimError> {
    let Path { attribute, filter, .. } = &change.path;
    let mut list = old.to_vec();
    if !list.iter().any(|item| change.path.selects(item)) && !is_empty(&change.value) {
        let selected =
            filter.iter().flat_map(Filter::conjuncts).filter_map(Filter::equality).collect();
        list.push(merge_parts(None, attribute, &selected)?);
    }

    for item in list.iter_mut().filter(|item| change.path.selects(item)) {
        *item = merge_parts(Some(item), attribute, value)?;
    }
    Ok(list)
}

/// If an item became primary, clears the flag on all others (RFC 7644, section 3.5.2).
fn keep_one_primary(list: &mut [Value], old: &[Value]) {
    let mut primary: Vec<_> = list.iter_mut().filter(|item| item[PRIMARY] == true).collect();
    // Sort new and changed items first, so that one of them keeps the flag.
    primary.sort_by_key(|item| old.contains(item));
    for item in primary.into_iter().skip(1) {
        item[PRIMARY] = false.into();
    }
}

fn put(values: &mut Object, attribute: &Attribute, value: Value) {
    if is_empty(&value) {
        values.remove(attribute.name);
    } else {
        values.insert(attribute.name.into(), value);
    }
}

/// Returns whether a value means "unassigned" (RFC 7643, section 2.5).
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::Object(object) => object.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}
