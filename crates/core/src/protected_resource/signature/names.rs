//! Checks the names in a call's arguments against a signature.

use std::fmt;

use authrai_call::shown_name;
use authrai_text::spelling;
use serde_json::{Map, Value};

use super::{ObjectType, Signature, Type};

/// An argument name that the tool does not declare, in an object that allows only declared names.
/// The `Display` output is an error message for the caller, and contains no argument values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnlistedName {
    /// The argument's path, such as `items[2].cnets`. Each name is escaped and truncated.
    pub path: String,
    /// The closest name declared by the same object, formatted like `path`.
    pub nearest: Option<String>,
}

impl fmt::Display for UnlistedName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "The tool does not declare the argument \"{}\". ", self.path)?;
        if let Some(nearest) = &self.nearest {
            write!(formatter, "Did you mean \"{nearest}\"? ")?;
        }
        formatter.write_str(
            "Send only declared arguments. If the tool has changed, update its input_schema in the \
             resource.",
        )
    }
}

impl UnlistedName {
    fn prefix_with_parent(self, parent: &str) -> Self {
        let separator = if self.path.starts_with('[') { "" } else { "." };
        Self { path: format!("{parent}{separator}{}", self.path), ..self }
    }
}

impl Signature {
    /// Checks that every closed object in `arguments` has only listed names. Types and required
    /// names are left to whoever runs the tool. Takes time linear in the number of values.
    ///
    /// # Errors
    ///
    /// The first unlisted name.
    pub fn check_names(&self, arguments: &Value) -> Result<(), UnlistedName> {
        check(self.root(), arguments)
    }
}

fn check(ty: Type<'_>, value: &Value) -> Result<(), UnlistedName> {
    match (ty, value) {
        (Type::Object(object), Value::Object(members)) => check_members(object, members),
        (Type::Array(array), Value::Array(items)) => check_items(array.item().ty(), items),
        _ => Ok(()),
    }
}

fn check_members(object: ObjectType<'_>, members: &Map<String, Value>) -> Result<(), UnlistedName> {
    for (name, value) in members {
        if let Some(property) = object.get(name) {
            check(property.ty(), value)
                .map_err(|unlisted| unlisted.prefix_with_parent(&shown_name(name)))?;
        } else if !object.is_open() {
            let nearest = object.nearest(name).map(shown_name);
            return Err(UnlistedName { path: shown_name(name), nearest });
        }
    }
    Ok(())
}

fn check_items(ty: Type<'_>, items: &[Value]) -> Result<(), UnlistedName> {
    for (index, item) in items.iter().enumerate() {
        check(ty, item).map_err(|unlisted| unlisted.prefix_with_parent(&format!("[{index}]")))?;
    }
    Ok(())
}

impl<'a> ObjectType<'a> {
    /// Returns the listed name that `name` is most likely a typo of.
    pub fn nearest(self, name: &str) -> Option<&'a str> {
        spelling::nearest(name, self.properties().map(|(listed, _)| listed))
    }
}
