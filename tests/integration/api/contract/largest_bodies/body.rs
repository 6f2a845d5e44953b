//! Generates the largest value that an OpenAPI schema permits.
//!
//! Generation fails unless the document bounds every string, list and object.

use std::collections::BTreeMap;

use authrai_core::limits::{
    PROPERTY_NAME_MAX_BYTES, REVIEWED_ARGUMENTS_MAX_BYTES, SIGNATURE_MAX_BYTES, UNIT_DECIMALS_MAX,
    UNIT_LABEL_MAX_CHARS,
};
use serde_json::{Map, Value, json};

/// The fill characters for strings. Each field gets the first one its pattern permits: one that
/// JSON escapes as six bytes, two that it escapes as two bytes, a four-byte character, and a plain
/// one.
pub const FILLS: [char; 5] = ['\u{1}', '"', '\\', '\u{10348}', 'x'];

/// Generates the largest value of a schema.
pub struct Largest<'a> {
    pub document: &'a Value,
    /// The preferred fill character.
    pub fill: char,
    /// The effect of generated policy rules.
    pub effect: &'a str,
    /// The values of fields that must refer to an existing resource.
    pub named: &'a BTreeMap<&'static str, Value>,
}

impl Largest<'_> {
    pub fn of(&self, field: &str, schema: &Value) -> Value {
        if let Some(value) = self.named.get(field) {
            return value.clone();
        }
        match field {
            "arguments" => return self.arguments(),
            "input_schema" => return self.input_schema(),
            _ => {}
        }
        let schema = self.resolved(schema);
        for several in ["oneOf", "anyOf"] {
            if let Some(schemas) = schema[several].as_array() {
                let all: Vec<_> = schemas.iter().map(|one| self.of(field, one)).collect();
                let has_effect = |value: &&Value| value["effect"] == self.effect;
                let longest = || all.iter().max_by_key(|value| value.to_string().len());
                return all.iter().find(has_effect).or_else(longest).expect("one of them").clone();
            }
        }
        if let Some(parts) = schema["allOf"].as_array() {
            let mut whole = Map::new();
            for part in parts {
                whole.extend(self.of(field, part).as_object().expect("an object").clone());
            }
            return whole.into();
        }
        if let Some(values) = schema["enum"].as_array() {
            let is_wanted = |value: &&Value| value.as_str() == Some(self.effect);
            let longest = || values.iter().max_by_key(|value| value.to_string().len());
            return values.iter().find(is_wanted).or_else(longest).expect("a value").clone();
        }
        if let Some(value) = schema.get("const") {
            return value.clone();
        }
        match kind(schema) {
            Some("string") => self.text(field, schema).into(),
            Some("integer") => bound(field, schema, "maximum").into(),
            Some("boolean") => true.into(),
            Some("array") => self.list(field, schema),
            Some("object") => self.object(field, schema),
            Some("null") => Value::Null,
            other => panic!("{field}: {other:?} in {schema}"),
        }
    }

    /// Returns the most arguments that a node stores. Their schema allows any object.
    fn arguments(&self) -> Value {
        arguments(self.fill, REVIEWED_ARGUMENTS_MAX_BYTES as usize)
    }

    /// Returns a schema with many long names. It is open, so that it has
    /// every path.
    fn input_schema(&self) -> Value {
        let name = self.fill.to_string().repeat(PROPERTY_NAME_MAX_BYTES / 4);
        let count = (SIGNATURE_MAX_BYTES / PROPERTY_NAME_MAX_BYTES / 2) as u64;
        let properties: Value = (0..count).map(|n| (ending_in(&name, n), json!({}))).collect();
        json!({"properties": properties, "additionalProperties": true})
    }

    fn resolved<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let Some(reference) = schema["$ref"].as_str() else { return schema };
        let target = self.document.pointer(reference.trim_start_matches('#'));
        self.resolved(target.unwrap_or_else(|| panic!("no {reference}")))
    }

    fn text(&self, field: &str, schema: &Value) -> String {
        let most = bound(field, schema, "maxLength") as usize;
        match field {
            "expires_at" | "to" | "since" => {
                let year = if field == "since" { 2020 } else { 2098 };
                let (start, end) = (format!("{year}-12-31T23:59:59."), "+00:00");
                return format!("{start}{}{end}", "9".repeat(most - start.len() - end.len()));
            }
            "email" => return padded("x@", most),
            "url" => return padded("https://example.com/", most),
            "documentation"
            | "identifier"
            | "issuer"
            | "jwks_uri"
            | "redirect_uris"
            | "client_metadata_url"
            | "documents"
            | "redirects" => {
                return padded(&format!("https://{}.example/", self.letter()), most);
            }
            "condition" => return self.condition(most),
            "time_zone" => return "America/Argentina/ComodRivadavia".to_owned(),
            "cost" => return format!("{:most$}", "1"),
            "units" => {
                let fill = if self.fill.is_control() { '"' } else { self.fill };
                let label = fill.to_string().repeat(UNIT_LABEL_MAX_CHARS);
                return format!("{label}/1{}", "0".repeat(UNIT_DECIMALS_MAX));
            }
            // As many labels of a valid length as possible.
            "domain" => {
                let end = ".example.com";
                let labels = format!("{}.", self.letter().repeat(60)).repeat(4);
                return format!("{}{end}", &labels[..most - end.len()]);
            }
            _ => {}
        }
        let pattern = schema["pattern"].as_str();
        let pattern = pattern.map(|text| regex::Regex::new(text).expect("a pattern"));
        let fits = |text: &String| pattern.as_ref().is_none_or(|pattern| pattern.is_match(text));
        let fills = std::iter::once(self.fill).chain(FILLS);
        let mut texts = fills.map(|fill| String::from(fill).repeat(most));
        texts.find(fits).unwrap_or_else(|| {
            let example = schema["examples"][0].as_str().map(str::to_owned);
            example.filter(fits).unwrap_or_else(|| panic!("{field}: nothing fits {schema}"))
        })
    }

    /// Returns a different letter for each fill character, so that names do not collide.
    fn letter(&self) -> String {
        let place = FILLS.iter().position(|fill| *fill == self.fill).unwrap_or_default();
        char::from(b'a' + place as u8).into()
    }

    /// Returns a comparison with the longest possible CEL-escaped string.
    fn condition(&self, most: usize) -> String {
        let (start, end) = ("agent.name != '", "'");
        let one = match self.fill {
            '\u{1}' => "\\u0001".to_owned(),
            '\\' => "\\\\".to_owned(),
            fill => fill.to_string(),
        };
        let fit = (most - start.len() - end.len()) / one.len();
        format!("{start}{}{end}", one.repeat(fit))
    }

    fn list(&self, field: &str, schema: &Value) -> Value {
        let most = bound(field, schema, "maxItems");
        let item = self.resolved(&schema["items"]);
        if let Some(values) = item["enum"].as_array() {
            // The wildcard covers all other values and must stand alone.
            let values = values.iter().filter(|value| **value != "*");
            return values.take(most as usize).cloned().collect();
        }
        let one = self.of(field, item);
        let unique = schema["uniqueItems"] == true;
        let numbered = |n: u64| match (&one, unique) {
            (Value::String(text), true) => ending_in(text, n).into(),
            (Value::Object(named), _) if ["rules", "tools"].contains(&field) => {
                let mut named = named.clone();
                if let Some(Value::String(name)) = named.get_mut("name") {
                    *name = ending_in(name, n);
                }
                named.into()
            }
            _ => one.clone(),
        };
        (0..most).map(numbered).collect()
    }

    fn object(&self, field: &str, schema: &Value) -> Value {
        let mut object = Map::new();
        for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
            object.insert(name.clone(), self.of(name, schema));
        }
        // Leave out fields that conflict with others. A rule is for either tokens or calls.
        let conflicting: &[&str] = match (field, self.effect) {
            ("approvers", _) => &["subject"],
            ("rules", "require_approval") => &["tools", "except_tools", "except_scopes"],
            ("rules", "deny" | "throttle") => {
                &["signed", "scopes", "target_services", "window_seconds"]
            }
            _ => &[],
        };
        object.retain(|name, _| !conflicting.contains(&name.as_str()));
        let more = &schema["additionalProperties"];
        if more.is_object() {
            let most = bound(field, schema, "maxProperties");
            let key = self.text("", &schema["propertyNames"]);
            let value = self.of(field, more);
            object.extend((0..most).map(|n| (ending_in(&key, n), value.clone())));
        } else {
            assert_eq!(more, &json!(false), "{field} takes any field: {schema}");
        }
        object.into()
    }
}

/// Returns the largest arguments that take at most `most` bytes as JSON.
pub fn arguments(fill: char, most: usize) -> Value {
    let bytes = |count| json!({"a": fill.to_string().repeat(count)}).to_string().len();
    let count = (most - bytes(0)) / (bytes(1) - bytes(0));
    json!({"a": fill.to_string().repeat(count)})
}

/// Returns the schema's type, ignoring `null`.
fn kind(schema: &Value) -> Option<&str> {
    match &schema["type"] {
        Value::Array(kinds) => kinds.iter().filter_map(Value::as_str).find(|kind| *kind != "null"),
        kind => kind.as_str(),
    }
}

fn bound(field: &str, schema: &Value, name: &str) -> u64 {
    let bound = schema[name].as_f64().unwrap_or_else(|| panic!("{field} has no {name}: {schema}"));
    bound as u64
}

fn padded(text: &str, most: usize) -> String {
    format!("{text}{}", "x".repeat(most - text.len()))
}

/// Returns a string as long as `text` that is unique per `number`.
pub fn ending_in(text: &str, number: u64) -> String {
    let end = number.to_string();
    let kept = text.chars().count().saturating_sub(end.len());
    text.chars().take(kept).chain(end.chars()).collect()
}

/// Halves the first multi-item list in `body`. Returns `None` if there is none.
pub fn halved(body: &Value) -> Option<Value> {
    fn halve(value: &mut Value) -> bool {
        match value {
            Value::Array(items) if items.len() > 1 => {
                items.truncate(items.len() / 2);
                true
            }
            Value::Array(items) => items.iter_mut().any(halve),
            Value::Object(fields) => fields.values_mut().any(halve),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
        }
    }
    let mut body = body.clone();
    halve(&mut body).then_some(body)
}

#[test]
fn unbounded_strings_lists_and_objects_are_rejected() {
    let document = json!({});
    let named = BTreeMap::new();
    let largest = Largest { document: &document, fill: 'x', effect: "", named: &named };
    let text = json!({"type": "string", "maxLength": 3});
    let bounded = [
        text.clone(),
        json!({"type": ["string", "null"], "maxLength": 3}),
        json!({"type": "array", "maxItems": 2, "items": text}),
        json!({"type": "object", "additionalProperties": false, "properties": {"a": text}}),
        json!({"type": "object", "maxProperties": 2, "propertyNames": text,
            "additionalProperties": text}),
    ];
    for schema in bounded {
        largest.of("field", &schema);
        for bound in ["maxLength", "maxItems", "maxProperties", "additionalProperties"] {
            let mut without = schema.clone();
            if without.as_object_mut().expect("an object").remove(bound).is_some() {
                let rejected = std::panic::catch_unwind(|| {
                    let named = BTreeMap::new();
                    let document = Value::Null;
                    Largest { document: &document, fill: 'x', effect: "", named: &named }
                        .of("field", &without)
                });
                assert!(rejected.is_err(), "{without}");
            }
        }
    }
}
