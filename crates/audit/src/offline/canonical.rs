//! Rewrites JSON in RFC 8785 (JCS) form while it is parsed.
//!
//! Building a tree of values first would take most of a row's time, and a hundred times its size
//! in memory. `serde_json_canonicalizer` buffers every member, so it only writes the numbers.

use std::{borrow::Cow, fmt, ops::Range};

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, Error, MapAccess, SeqAccess, Visitor},
};

/// Capacities that spare most events a second allocation.
const USUAL_BYTES: usize = 1_024;
const USUAL_MEMBERS: usize = 16;

/// Any JSON value without duplicate names, split as an event is for hashing.
pub struct Canonical {
    /// The value, without its own `prev_hash` and `hash` members.
    pub text: Vec<u8>,
    /// The JSON of that member.
    pub prev_hash: Option<Vec<u8>>,
    /// The JSON of that member.
    pub hash: Option<Vec<u8>>,
}

impl<'de> Deserialize<'de> for Canonical {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut text = Vec::with_capacity(USUAL_BYTES);
        let mut apart = [("prev_hash", None), ("hash", None)];
        from.deserialize_any(Writer { out: &mut text, apart: &mut apart })?;

        let [(_, prev_hash), (_, hash)] = apart;
        Ok(Self { text, prev_hash, hash })
    }
}

/// Appends one value to `out`.
struct Writer<'a> {
    out: &'a mut Vec<u8>,
    /// The names of members that are stored here instead, if the value is an object.
    apart: &'a mut [(&'static str, Option<Vec<u8>>)],
}

/// A member's name. It is borrowed if it has no escapes.
#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'a> Writer<'a> {
    fn to(out: &'a mut Vec<u8>) -> Self {
        Self { out, apart: &mut [] }
    }

    fn write<E: Error>(self, value: impl serde::Serialize) -> Result<(), E> {
        serde_json::to_writer(self.out, &value).map_err(E::custom)
    }
}

impl<'de> DeserializeSeed<'de> for Writer<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Writer<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.write(())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.write(value)
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        // RFC 8785 reads every number as a float, which rounds only large integers.
        if value <= authrai_json::JSON_INTEGER_MAX {
            return self.write(value);
        }
        self.visit_f64(value as f64)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.visit_f64(value as f64)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        serde_json_canonicalizer::to_writer(&value, self.out).map_err(E::custom)
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        self.write(value)
    }

    /// A string can be borrowed only if it had no escapes, and then it needs none.
    fn visit_borrowed_str<E: Error>(self, value: &'de str) -> Result<(), E> {
        self.out.push(b'"');
        self.out.extend_from_slice(value.as_bytes());
        self.out.push(b'"');
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        self.out.push(b'[');
        while items.next_element_seed(Writer::to(self.out))?.is_some() {
            self.out.push(b',');
        }
        close(self.out, b']');
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let Self { out, apart } = self;
        out.push(b'{');

        let mut members = Vec::with_capacity(USUAL_MEMBERS);
        while let Some(Name(name)) = map.next_key()? {
            if let Some((_, json)) = apart.iter_mut().find(|(other, _)| name == *other) {
                if json.is_some() {
                    return Err(duplicate());
                }
                map.next_value_seed(Writer::to(json.insert(Vec::new())))?;
                continue;
            }

            let start = out.len();
            match &name {
                Cow::Borrowed(name) => Writer::to(out).visit_borrowed_str::<A::Error>(name)?,
                Cow::Owned(name) => Writer::to(out).visit_str::<A::Error>(name)?,
            }
            out.push(b':');
            map.next_value_seed(Writer::to(out))?;
            out.push(b',');
            members.push(Member { name, place: start..out.len() });
        }

        sort::<A::Error>(out, members)?;
        close(out, b'}');
        Ok(())
    }
}

struct Member<'a> {
    name: Cow<'a, str>,
    /// Where its name, value and comma are written.
    place: Range<usize>,
}

impl Member<'_> {
    fn compare(&self, other: &Self) -> std::cmp::Ordering {
        self.name.encode_utf16().cmp(other.name.encode_utf16())
    }

    fn precedes(&self, other: &Self) -> bool {
        self.compare(other).is_lt()
    }
}

/// Sorts the `members` that `out` ends with. Ours are already sorted, unless a tool rewrote them.
fn sort<E: Error>(out: &mut Vec<u8>, mut members: Vec<Member<'_>>) -> Result<(), E> {
    if members.is_sorted_by(Member::precedes) {
        return Ok(());
    }

    let start = members[0].place.start;
    let end = out.len();
    members.sort_unstable_by(Member::compare);
    if !members.is_sorted_by(Member::precedes) {
        return Err(duplicate());
    }

    for member in members {
        out.extend_from_within(member.place);
    }
    out.drain(start..end);
    Ok(())
}

fn close(out: &mut Vec<u8>, bracket: u8) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}

/// Parsers disagree on which duplicate wins, so a reader could see a value that was never hashed.
fn duplicate<E: Error>() -> E {
    E::custom("an object has a duplicate key")
}

#[cfg(test)]
mod tests {
    use proptest::{
        collection::{btree_map, vec},
        prelude::*,
    };
    use serde_json::Value;

    use super::*;

    /// Includes characters that UTF-8 and UTF-16 sort differently.
    const TEXT: &str = "[a,\"\\\\\\x00\\n\\x7fé\u{ff21}\u{1d306}]{0,3}";

    fn values() -> impl Strategy<Value = Value> {
        let scalar = prop_oneof![
            any::<Option<bool>>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<f64>().prop_map(Value::from),
            TEXT.prop_map(Value::from),
        ];
        scalar.prop_recursive(3, 32, 6, |inner| {
            prop_oneof![
                vec(inner.clone(), 0..6).prop_map(Value::from),
                btree_map(TEXT, inner, 0..6).prop_map(Value::from_iter),
            ]
        })
    }

    fn canonical(json: &str) -> serde_json::Result<String> {
        serde_json::from_str(json).map(|row: Canonical| String::from_utf8(row.text).unwrap())
    }

    proptest! {
        #[test]
        fn any_value_is_written_as_the_rfc_8785_library_writes_it(value in values()) {
            let json = serde_json::to_string_pretty(&value).unwrap();
            let parsed: Value = serde_json::from_str(&json).unwrap();
            let expected = serde_json_canonicalizer::to_string(&parsed).unwrap();
            prop_assert_eq!(canonical(&json).unwrap(), expected);
        }
    }

    #[test]
    fn only_the_outermost_hashes_are_left_out() {
        let json = r#"{"z":[{"hash":1}],"h\u0061sh":"x","\u0061":"\/","prev_hash":null}"#;
        assert_eq!(canonical(json).unwrap(), r#"{"a":"/","z":[{"hash":1}]}"#);
    }

    #[test]
    fn a_duplicate_name_is_rejected_wherever_it_is() {
        for json in [
            r#"{"a":1,"a":1}"#,
            r#"{"a":1,"b":2,"\u0061":3}"#,
            r#"{"hash":"x","a":1,"hash":"x"}"#,
            r#"[{"data":{"b":1,"a":2,"b":3}}]"#,
        ] {
            let error = canonical(json).unwrap_err();
            assert!(error.to_string().contains("duplicate key"), "{json}: {error}");
        }
    }
}
