//! The values of a running condition.
//!
//! They borrow from the request and from the condition, so reading one argument never copies
//! another.

use std::{collections::BTreeMap, ops::Deref, rc::Rc};

use authrai_core::protected_resource::Type;
use authrai_token::json::JSON_INTEGER_MAX;
use chrono::{DateTime, FixedOffset, TimeDelta};
use serde_json::{Number, Value as Json};

use super::arguments::{Members, Object};

/// A value. Cloning one takes constant time.
#[derive(Clone)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Text<'a>),
    Timestamp(DateTime<FixedOffset>),
    Duration(TimeDelta),
    List(List<'a>),
    /// An object in a call's arguments.
    Object(Object<'a>),
    /// An agent's metadata.
    Metadata(&'a BTreeMap<String, String>),
}

#[derive(Clone)]
pub enum Text<'a> {
    Borrowed(&'a str),
    Built(Rc<str>),
}

#[derive(Clone)]
pub enum List<'a> {
    /// A list in a call's arguments, and the declared type of its items.
    Json(&'a [Json], Type<'a>),
    Texts(&'a [String]),
    Built(Rc<[Value<'a>]>),
}

impl<'a> Value<'a> {
    /// Borrows an argument whose tool declares it as `declared`.
    pub fn of_json(json: &'a Json, declared: Type<'a>) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(truth) => Self::Bool(*truth),
            Json::Number(number) => Self::of_number(number),
            Json::String(text) => Self::from(text.as_str()),
            Json::Array(items) => Self::List(List::Json(items, item_type(declared))),
            Json::Object(members) => Self::Object(Object::new(Members::Json(members), declared)),
        }
    }

    /// Takes ownership of a declared default.
    pub fn of_default(json: Json, declared: Type<'a>) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(truth) => Self::Bool(truth),
            Json::Number(number) => Self::of_number(&number),
            Json::String(text) => Self::from(text),
            Json::Array(items) => {
                items.into_iter().map(|item| Self::of_default(item, item_type(declared))).collect()
            }
            Json::Object(members) => Self::Object(Object::of_default(members, declared)),
        }
    }

    /// JSON has one number type, so `5.0` is the integer 5.
    fn of_number(number: &Number) -> Self {
        if let Some(integer) = number.as_i64() {
            return Self::Int(integer);
        }

        match number.as_f64() {
            Some(whole) if whole.fract() == 0.0 && whole.abs() <= JSON_INTEGER_MAX as f64 => {
                Self::Int(whole as i64)
            }
            Some(fraction) => Self::Double(fraction),
            None => Self::Null,
        }
    }

    /// Returns the type's name for an error message, with its article.
    pub const fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a bool",
            Self::Int(_) => "an integer",
            Self::Double(_) => "a fraction",
            Self::Text(_) => "a string",
            Self::Timestamp(_) => "a timestamp",
            Self::Duration(_) => "a duration",
            Self::List(_) => "a list",
            Self::Object(_) => "an object",
            Self::Metadata(_) => "a map",
        }
    }
}

fn item_type(declared: Type<'_>) -> Type<'_> {
    if let Type::Array(array) = declared { array.item().ty() } else { Type::Dyn }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(Text::Borrowed(text))
    }
}

impl From<String> for Value<'_> {
    fn from(text: String) -> Self {
        Self::Text(Text::Built(text.into()))
    }
}

impl FromIterator<Self> for Value<'_> {
    fn from_iter<I: IntoIterator<Item = Self>>(items: I) -> Self {
        Self::List(List::Built(items.into_iter().collect()))
    }
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Borrowed(text) => text,
            Self::Built(text) => text,
        }
    }
}

impl PartialEq for Text<'_> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<'a> List<'a> {
    pub fn len(&self) -> usize {
        match self {
            Self::Json(items, _) => items.len(),
            Self::Texts(items) => items.len(),
            Self::Built(items) => items.len(),
        }
    }

    pub fn get(&self, index: usize) -> Option<Value<'a>> {
        match self {
            Self::Json(items, declared) => Some(Value::of_json(items.get(index)?, *declared)),
            Self::Texts(items) => Some(Value::from(items.get(index)?.as_str())),
            Self::Built(items) => items.get(index).cloned(),
        }
    }

    pub fn items(&self) -> impl Iterator<Item = Value<'a>> {
        (0..self.len()).filter_map(|index| self.get(index))
    }
}
