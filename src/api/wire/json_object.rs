//! Writes a JSON object member by member.
//!
//! It is only for the answers about a token. Most of their bytes are names, ids and times, which serde would search
//! for characters to escape. Every other answer derives `Serialize`.

use authrai_core::ShortText;
use serde::Serialize;

/// The members of an object that is being written. Their names must need no escape.
pub struct JsonObject<'a> {
    out: &'a mut Vec<u8>,
    /// The byte before the next name.
    separator: u8,
}

impl JsonObject<'_> {
    /// Appends the object whose members `write` adds, which must be at least one.
    #[inline]
    pub fn write(out: &mut Vec<u8>, write: impl FnOnce(&mut JsonObject<'_>)) {
        write(&mut JsonObject { out, separator: b'{' });
        out.push(b'}');
    }

    /// Adds a member of any type whose serialisation cannot fail.
    #[inline]
    pub fn value(&mut self, name: &'static str, value: &(impl Serialize + ?Sized)) {
        self.name(name);
        serde_json::to_writer(&mut *self.out, value).expect("texts and numbers have a JSON form");
    }

    /// Adds an id or a time.
    #[inline]
    pub fn short(&mut self, name: &'static str, text: ShortText) {
        self.name(name);
        self.out.push(b'"');
        self.out.extend_from_slice(text.as_bytes());
        self.out.push(b'"');
    }

    /// Adds an object, as [`Self::write`] does.
    #[inline]
    pub fn object(&mut self, name: &'static str, write: impl FnOnce(&mut JsonObject<'_>)) {
        self.name(name);
        Self::write(self.out, write);
    }

    /// Adds all members of a struct.
    pub fn flatten(&mut self, members: &impl Serialize) {
        let text = serde_json::to_vec(members).expect("texts and numbers have a JSON form");
        if let [b'{', members @ .., b'}'] = text.as_slice()
            && !members.is_empty()
        {
            self.out.push(std::mem::replace(&mut self.separator, b','));
            self.out.extend_from_slice(members);
        }
    }

    #[inline(always)]
    fn name(&mut self, name: &'static str) {
        self.out.extend_from_slice(&[std::mem::replace(&mut self.separator, b','), b'"']);
        self.out.extend_from_slice(name.as_bytes());
        self.out.extend_from_slice(b"\":");
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::rfc3339::short_seconds;
    use serde_json::json;

    use super::*;

    #[test]
    fn every_kind_of_member_is_json_and_foreign_text_is_escaped() {
        let mut out = Vec::new();
        JsonObject::write(&mut out, |object| {
            object.flatten(&json!({}));
            object.value("a", "\",\n");
            object.object("b", |inner| inner.short("c", short_seconds(0)));
            object.flatten(&json!({"d": [1], "e": null}));
        });
        let expected = r#"{"a":"\",\n","b":{"c":"1970-01-01T00:00:00Z"},"d":[1],"e":null}"#;
        assert_eq!(str::from_utf8(&out), Ok(expected));
    }
}
