//! Writes a JSON object in RFC 8785 form, without building a tree of values first.

use serde::Serialize;

use crate::ShortText;

/// Large enough that most events need a single allocation.
const USUAL_BYTES: usize = 1_024;
const USUAL_FIELDS: usize = 20;

/// A JSON object whose field names are ASCII identifiers.
///
/// Fields may be set in any order, but alphabetical order is fastest. Setting a field again
/// replaces its value.
pub(crate) struct Fields {
    /// The opening brace, then the sorted fields, each followed by a comma.
    text: Vec<u8>,
    /// Each field's name, and its length in `text`.
    lengths: Vec<(&'static str, usize)>,
}

impl Fields {
    pub(crate) fn new() -> Self {
        let mut text = Vec::with_capacity(USUAL_BYTES);
        text.push(b'{');
        Self { text, lengths: Vec::with_capacity(USUAL_FIELDS) }
    }

    /// Sets a field. Numbers in `value` must be integers, and objects must have sorted ASCII names.
    pub(crate) fn set(&mut self, name: &'static str, value: impl Serialize) {
        self.write(name, &|out| serde_json::to_writer(out, &value).expect("data has a JSON form"));
    }

    /// Like [`Self::set`], but omits the field if `value` is `None`.
    pub(crate) fn set_some(&mut self, name: &'static str, value: Option<impl Serialize>) {
        if let Some(value) = value {
            self.set(name, value);
        }
    }

    /// Like [`Self::set_some`], for an id or a timestamp, which needs no escaping.
    pub(crate) fn set_text(&mut self, name: &'static str, text: impl Into<Option<ShortText>>) {
        let Some(text) = text.into() else { return };
        self.write(name, &|out| quote(out, text.as_bytes()));
    }

    /// Sets a field to a value that is already in RFC 8785 form.
    pub(crate) fn set_json(&mut self, name: &'static str, json: &[u8]) {
        self.write(name, &|out| out.extend_from_slice(json));
    }

    pub(crate) fn into_json(mut self) -> Vec<u8> {
        self.text.pop_if(|last| *last == b',');
        self.text.push(b'}');
        self.text
    }

    /// Appends a field, and moves it before those that sort after it.
    fn write(&mut self, name: &'static str, write_value: &dyn Fn(&mut Vec<u8>)) {
        let mut start = self.text.len();
        quote(&mut self.text, name.as_bytes());
        self.text.push(b':');
        write_value(&mut self.text);
        self.text.push(b',');
        let length = self.text.len() - start;

        let mut index = self.lengths.len();
        while let Some(&(other, other_length)) = self.lengths[..index].last()
            && other >= name
        {
            index -= 1;
            start -= other_length;
            if other == name {
                self.lengths.remove(index);
                self.text.drain(start..start + other_length);
            }
        }

        self.text[start..].rotate_right(length);
        self.lengths.insert(index, (name, length));
    }
}

fn quote(out: &mut Vec<u8>, text: &[u8]) {
    out.push(b'"');
    out.extend_from_slice(text);
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*, sample::select};
    use serde_json::{Map, json};

    use super::*;
    use crate::id::AgentId;

    const NAMES: &[&str] = &["a", "a1", "a_b", "ab", "b", "request", "request_id", "z"];

    proptest! {
        #[test]
        fn fields_set_in_any_order_match_the_rfc_8785_library(
            steps in vec((select(NAMES), 0..4_u8, "(?s).{0,200}", any::<u128>()), 0..12),
        ) {
            let mut fields = Fields::new();
            let mut expected = Map::new();
            for (name, method, text, id) in steps {
                let id = AgentId::from_ulid(id).text();
                let value = if method == 0 { json!(id) } else { json!([text, 1, null]) };
                match method {
                    0 => fields.set_text(name, id),
                    1 => fields.set(name, &value),
                    2 => fields.set_some(name, Some(&value)),
                    _ => fields.set_json(name, value.to_string().as_bytes()),
                }
                expected.insert(name.to_owned(), value);
            }
            fields.set_some("absent", None::<u8>);
            fields.set_text("absent", None::<ShortText>);

            let expected = serde_json_canonicalizer::to_vec(&expected).expect("canonical");
            prop_assert_eq!(fields.into_json(), expected);
        }
    }
}
