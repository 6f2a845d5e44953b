//! The values of a running condition.
//!
//! They borrow from the request and from the condition, so reading one argument never copies
//! another.

use std::{collections::BTreeMap, ops::Deref, rc::Rc};

use authrai_call::visible::Visible;
use authrai_core::protected_resource::Property;
use authrai_json::is_in_exact_range;
use jiff::{SignedDuration, civil::DateTime};
use serde_json::{Map, Number, Value as Json};

/// A value. Cloning one takes constant time.
#[derive(Clone)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Double(f64),
    /// An argument beyond 2^53, which the tool may round. Only its presence can be tested.
    LargeNumber,
    Text(Text<'a>),
    /// In UTC. `jiff::Timestamp` ends a day before CEL's timestamps do.
    Timestamp(DateTime),
    Duration(SignedDuration),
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
    /// A list in a call's arguments, and the declaration of its items.
    Json(&'a [Json], Property<'a>),
    Texts(&'a [String]),
    Built(Rc<[Value<'a>]>),
}

/// An object and its declaration. [`super::arguments`] reads its members.
#[derive(Clone)]
pub struct Object<'a> {
    pub members: Members<'a>,
    pub declared: Property<'a>,
}

#[derive(Clone)]
pub enum Members<'a> {
    Json(&'a Map<String, Json>),
    /// The members of a declared default.
    Default(Rc<BTreeMap<String, Value<'a>>>),
    /// The members that an audit event recorded. The original call may have had more.
    Recorded(&'a BTreeMap<String, Visible>),
}

impl<'a> Value<'a> {
    /// Wraps a JSON argument without copying it. `declared` is its entry in the tool's schema.
    pub fn of_json(json: &'a Json, declared: Property<'a>) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(truth) => Self::Bool(*truth),
            Json::Number(number) => Self::of_number(number),
            Json::String(text) => Self::from(text.as_str()),
            Json::Array(items) => Self::List(List::Json(items, declared.item())),
            Json::Object(members) => Self::Object(Object::new(Members::Json(members), declared)),
        }
    }

    /// Takes ownership of a declared default.
    pub fn of_default(json: Json, declared: Property<'a>) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(truth) => Self::Bool(truth),
            Json::Number(number) => Self::of_number(&number),
            Json::String(text) => Self::from(text),
            Json::Array(items) => {
                items.into_iter().map(|item| Self::of_default(item, declared.item())).collect()
            }
            Json::Object(members) => Self::Object(Object::of_default(members, declared)),
        }
    }

    /// JSON has one number type, so `5.0` is the integer 5.
    fn of_number(number: &Number) -> Self {
        if !is_in_exact_range(number) {
            return Self::LargeNumber;
        }

        match number.as_f64() {
            Some(whole) if whole.fract() == 0.0 => Self::Int(whole as i64),
            Some(fraction) => Self::Double(fraction),
            None => Self::LargeNumber,
        }
    }

    /// Returns the type's name for an error message, with its article.
    pub const fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a bool",
            Self::Int(_) => "an integer",
            Self::Double(_) => "a fraction",
            Self::LargeNumber => "a number beyond 2^53 - 1",
            Self::Text(_) => "a string",
            Self::Timestamp(_) => "a timestamp",
            Self::Duration(_) => "a duration",
            Self::List(_) => "a list",
            Self::Object(_) => "an object",
            Self::Metadata(_) => "a map",
        }
    }
}

impl<'a> Object<'a> {
    pub fn new(members: Members<'a>, declared: Property<'a>) -> Self {
        Self { members, declared }
    }

    pub fn of_default(members: Map<String, Json>, declared: Property<'a>) -> Self {
        let mut values = BTreeMap::new();
        for (name, json) in members {
            let property = declared.member(&name);
            values.insert(name, Value::of_default(json, property));
        }

        Self::new(Members::Default(Rc::new(values)), declared)
    }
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
