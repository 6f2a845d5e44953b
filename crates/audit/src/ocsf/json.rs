//! Reads and writes JSON objects one level at a time. Building trees of values would take most of
//! an export's time.

use std::{fmt, mem, ops::Range};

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
const BYTES: usize = 4_096;

/// An object that is written with its members sorted. Each name is set once, and needs no escapes.
pub struct Object<'a> {
    /// Each member's name, and the position of its name, value and comma in `text`.
    members: Vec<(&'a str, Range<usize>)>,
    /// The members in the order that they were set, after those of the enclosing objects.
    text: Vec<u8>,
}

impl<'a> Object<'a> {
    pub fn new() -> Self {
        Self { members: Vec::with_capacity(MEMBERS), text: Vec::with_capacity(BYTES) }
    }

    /// Adds a member, even if it is null.
    pub fn insert(&mut self, name: &'a str, value: impl Serialize) {
        let start = self.begin(name);
        serde_json::to_writer(&mut self.text, &value).expect("the value has a JSON form");
        self.end(name, start);
    }

    /// Adds the object that `fill` builds, even if it is empty.
    pub fn insert_object<T>(&mut self, name: &'a str, fill: impl FnOnce(&mut Self) -> T) -> T {
        let start = self.begin(name);
        self.text.push(b'{');
        let first = self.text.len();

        let mut object = Self { members: Vec::new(), text: mem::take(&mut self.text) };
        let result = fill(&mut object);
        let Self { mut members, text } = object;
        self.text = text;

        if !members.is_sorted_by_key(|(name, _)| *name) {
            let unsorted = first..self.text.len();
            members.sort_unstable_by_key(|(name, _)| *name);
            for (_, member) in members {
                self.text.extend_from_within(member);
            }
            self.text.drain(unsorted);
        }

        close(&mut self.text);
        self.end(name, start);
        result
    }

    /// Adds an attribute, unless it is null, which OCSF does not permit.
    pub fn set(&mut self, name: &'a str, value: impl Serialize) {
        self.insert(name, value);
        self.remove_last_if(b":null,");
    }

    /// Adds the object that `fill` builds, unless it is empty, which OCSF does not permit.
    pub fn nest(&mut self, name: &'a str, fill: impl FnOnce(&mut Self)) {
        self.insert_object(name, fill);
        self.remove_last_if(b":{},");
    }

    pub fn write(mut self, out: &mut Vec<u8>) {
        self.members.sort_by_key(|(name, _)| *name);

        out.push(b'{');
        for (_, member) in self.members {
            out.extend_from_slice(&self.text[member]);
        }
        close(out);
    }

    /// Writes a member's name, and returns where it starts.
    fn begin(&mut self, name: &str) -> usize {
        let start = self.text.len();
        self.text.push(b'"');
        self.text.extend_from_slice(name.as_bytes());
        self.text.extend_from_slice(b"\":");
        start
    }

    fn end(&mut self, name: &'a str, start: usize) {
        self.text.push(b',');
        self.members.push((name, start..self.text.len()));
    }

    fn remove_last_if<const N: usize>(&mut self, ending: &[u8; N]) {
        if let Some((_, member)) = self.members.pop_if(|_| self.text.last_chunk() == Some(ending)) {
            self.text.truncate(member.start);
        }
    }
}

fn close(text: &mut Vec<u8>) {
    text.pop_if(|last| *last == b',');
    text.push(b'}');
}
