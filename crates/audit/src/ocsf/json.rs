//! Reads and writes JSON objects one level at a time. Building trees of values would take most of
//! an export's time.

use std::{fmt, ops::Range};

use serde::{
    Deserializer, Serialize,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;

/// An object's members, with their values unparsed. Names cannot contain escapes.
#[derive(Default)]
pub struct Members<'a>(pub Vec<(&'a str, &'a RawValue)>);

impl<'a> Members<'a> {
    pub fn parse(text: &'a str) -> serde_json::Result<Self> {
        serde_json::Deserializer::from_str(text).deserialize_map(Self(Vec::with_capacity(MEMBERS)))
    }

    /// Returns a member, unless it is missing or null.
    pub fn get(&self, name: &str) -> Option<&'a RawValue> {
        let (_, value) = self.0.iter().find(|(member, _)| *member == name)?;
        (value.get() != "null").then_some(value)
    }

    /// Returns the members of a member, or none if it is missing.
    pub fn nested(&self, name: &str) -> serde_json::Result<Self> {
        self.get(name).map_or(Ok(Self::default()), |value| Self::parse(value.get()))
    }
}

impl<'a> Visitor<'a> for Members<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(member) = map.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}

/// Capacities that spare most objects a second allocation.
const MEMBERS: usize = 32;
const BYTES: usize = 1_024;

/// An object that is written with its members sorted. Each name is set once, and needs no escapes.
pub struct Object<'a> {
    /// Each member's name, and the position of its value in `values`.
    members: Vec<(&'a str, Range<usize>)>,
    values: Vec<u8>,
}

impl<'a> Object<'a> {
    pub fn new() -> Self {
        Self { members: Vec::with_capacity(MEMBERS), values: Vec::with_capacity(BYTES) }
    }

    /// Adds a member, even if it is null.
    pub fn insert(&mut self, name: &'a str, value: impl Serialize) {
        let start = self.values.len();
        serde_json::to_writer(&mut self.values, &value).expect("the value has a JSON form");
        self.members.push((name, start..self.values.len()));
    }

    /// Adds a nested object, even if it is empty.
    pub fn insert_object(&mut self, name: &'a str, object: Object<'_>) {
        let start = self.values.len();
        object.write(&mut self.values);
        self.members.push((name, start..self.values.len()));
    }

    /// Adds an attribute, unless it is null, which OCSF does not permit.
    pub fn set(&mut self, name: &'a str, value: impl Serialize) {
        self.insert(name, value);
        self.members.pop_if(|(_, value)| self.values[value.clone()] == *b"null");
    }

    /// Adds the object that `fill` builds, unless it is empty, which OCSF does not permit.
    pub fn nest(&mut self, name: &'a str, fill: impl FnOnce(&mut Self)) {
        let mut object = Self::new();
        fill(&mut object);
        if !object.members.is_empty() {
            self.insert_object(name, object);
        }
    }

    pub fn write(mut self, out: &mut Vec<u8>) {
        self.members.sort_by_key(|(name, _)| *name);

        out.push(b'{');
        for (name, value) in self.members {
            out.push(b'"');
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(b"\":");
            out.extend_from_slice(&self.values[value]);
            out.push(b',');
        }
        out.pop_if(|last| *last == b',');
        out.push(b'}');
    }
}
