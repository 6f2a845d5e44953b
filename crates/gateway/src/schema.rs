//! Validates arguments against a JSON Schema, more strictly than the schema itself.
//!
//! Servers accept more than their schemas say. Go's decoder reads `UID` as `uid`, and frameworks
//! pass unlisted names on, so a rule on the listed names would miss what the tool receives. Where a
//! schema lists properties, other names are therefore rejected unless it explicitly allows more.
//! Even then, no name may differ from a listed one only by case.

use authrai_sys::untrusted;
use authrai_token::{
    arguments::Arguments,
    call::folds_to,
    json::{self, Limits},
};
use jsonschema::{Draft, PatternOptions, Validator};
use serde_json::{Map, Value};

use crate::{
    limits,
    rejection::{Rejection, quote},
};

/// Keywords whose subschemas describe the same value as their parent.
const IN_PLACE: [&str; 5] = ["allOf", "anyOf", "oneOf", "then", "else"];
/// Keywords whose subschemas describe an array's items.
const ITEMS: [&str; 4] = ["items", "prefixItems", "additionalItems", "unevaluatedItems"];
/// Keywords that allow unlisted names, unless they are `false`.
const MORE: [&str; 2] = ["additionalProperties", "unevaluatedProperties"];

const REFERENCES: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// A compiled schema.
pub struct Schema {
    root: Value,
    validator: Validator,
    /// The largest invalid value whose error is explained.
    explained: Limits,
}

/// Rejects arguments that two parsers could read differently.
pub fn normalize(arguments: &mut Value) -> Result<(), Rejection> {
    let checked = Arguments::parse(&arguments.to_string()).map(drop);
    checked.map_err(|error| Rejection::invalid_arguments(format!("{error}.")))
}

impl Schema {
    /// Compiles a schema. Only references within it are resolved.
    pub fn new(mut root: Value) -> Result<Self, String> {
        remove_nulls(&mut root);
        let text = root.to_string();
        let has_references = REFERENCES.iter().any(|it| text.contains(&format!(r#""{it}":""#)));
        if has_references
            && text.matches(r#""$id":""#).count() > usize::from(root["$id"].is_string())
        {
            return Err("its schema has both references and a nested $id".to_owned());
        }
        check_chains(&root)?;
        let patterns = PatternOptions::fancy_regex().backtrack_limit(limits::BACKTRACK_MAX);
        let options = jsonschema::options().with_pattern_options(patterns);
        let validator = options.build(&root).or_else(|error| {
            // Many servers write an older draft without saying so.
            let mut older =
                [Draft::Draft7, Draft::Draft4].into_iter().filter(|_| root["$schema"].is_null());
            let built = older.find_map(|draft| options.clone().with_draft(draft).build(&root).ok());
            built.ok_or_else(|| format!("its schema is invalid: {error}"))
        })?;
        let explained =
            if has_references { limits::EXPLAINED_WITH_REFERENCES } else { limits::EXPLAINED };
        Ok(Self { root, validator, explained })
    }

    /// Returns the schema for embedding in another at the JSON Pointer `place`.
    pub fn nested_at(&self, place: &str) -> Value {
        let mut nested = self.root.clone();
        let mut pending = vec![&mut nested];
        while let Some(value) = pending.pop() {
            for keyword in REFERENCES {
                if let Some(pointer) = value[keyword].as_str().and_then(|uri| uri.strip_prefix('#'))
                {
                    value[keyword] = format!("#{place}{pointer}").into();
                }
            }

            match value {
                Value::Object(members) => pending.extend(members.values_mut()),
                Value::Array(items) => pending.extend(items),
                Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
            }
        }
        nested
    }

    /// Validates `value`, which errors call `name`. They never quote values.
    pub fn check(&self, name: &str, value: &Value) -> Result<(), Rejection> {
        let invalid = |why: String| {
            let why = untrusted::line(&untrusted::shortened(&why, 2 * limits::QUOTE_MAX_CHARS));
            Rejection::invalid_arguments(format!("{name}{why}."))
        };
        self.check_names(&self.expand(vec![&self.root]), value, true).map_err(invalid)?;
        if self.validator.is_valid(value) {
            return Ok(());
        }
        let is_small = json::fits(value, self.explained)
            && value.to_string().len() <= limits::EXPLAINED_MAX_BYTES;
        let error = is_small.then(|| self.validator.validate(value).err());
        Err(invalid(match error.flatten() {
            Some(error) => format!("{}: {}", error.instance_path(), error.masked()),
            None => ": the value does not match its schema".to_owned(),
        }))
    }

    /// Checks the names in `value`, which any of `schemas` may describe. An error starts with a
    /// JSON Pointer.
    fn check_names(&self, schemas: &[&Value], value: &Value, is_root: bool) -> Result<(), String> {
        match value {
            Value::Object(members) => self.check_members(schemas, members, is_root),
            Value::Array(items) => {
                let inner = self.expand(subschemas(schemas, &ITEMS).collect());
                items.iter().zip(0..).try_for_each(|(item, index)| {
                    self.check_names(&inner, item, false).map_err(|why| format!("/{index}{why}"))
                })
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
        }
    }

    fn check_members(
        &self,
        schemas: &[&Value],
        members: &Map<String, Value>,
        is_root: bool,
    ) -> Result<(), String> {
        let maps = |keyword| schemas.iter().filter_map(move |it| it.get(keyword)?.as_object());
        let mut more: Vec<_> = subschemas(schemas, &MORE).filter(|it| **it != false).collect();
        more.extend(maps("patternProperties").flat_map(Map::values));
        // Some generators describe a free-form nested object with an empty list.
        let is_closed = more.is_empty() && maps("properties").any(|it| is_root || !it.is_empty());
        for (name, value) in members {
            let mut inner: Vec<_> = maps("properties").filter_map(|it| it.get(name)).collect();
            if inner.is_empty() {
                let mut listed = maps("properties").flat_map(Map::keys);
                if let Some(meant) = listed.find(|it| folds_to(it, name)) {
                    return Err(format!(": {} must be spelled {}", quote(name), quote(meant)));
                }
                let is_required = subschemas(schemas, &["required"]).any(|it| it == name);
                if is_closed && !is_required {
                    return Err(format!(": {} is not in the schema", quote(name)));
                }
                inner.clone_from(&more);
            }
            if value.is_object() || value.is_array() {
                let checked = self.check_names(&self.expand(inner), value, false);
                checked.map_err(|why| format!("/{name}{why}"))?;
            }
        }
        Ok(())
    }

    /// Adds every subschema that describes the same value.
    fn expand<'a>(&'a self, mut next: Vec<&'a Value>) -> Vec<&'a Value> {
        let mut all: Vec<&Value> = Vec::new();
        while let Some(schema) = next.pop() {
            if all.iter().any(|it| std::ptr::eq(*it, schema)) {
                continue;
            }
            all.push(schema);
            next.extend(in_place(&self.root, schema));
        }
        all
    }
}

/// Returns the direct subschemas that describe the same value as `schema`. A reference that cannot
/// be followed becomes null.
fn in_place<'a>(root: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let resolve = |reference| {
        let pointer = percent_encoding::percent_decode_str(reference).decode_utf8_lossy();
        pointer.strip_prefix('#').and_then(|it| root.pointer(it)).unwrap_or(&Value::Null)
    };
    let dependent = ["dependentSchemas", "dependencies"].map(|it| schema[it].as_object());
    let dependent = dependent.into_iter().flatten().flat_map(Map::values);
    let references = REFERENCES.into_iter().filter_map(|it| schema[it].as_str()).map(resolve);
    subschemas(&[schema], &IN_PLACE).chain(dependent).chain(references).collect()
}

/// Checks that every reference can be followed, and that the chains of subschemas that describe one
/// value are short and few. Validation walks each of them recursively.
fn check_chains(root: &Value) -> Result<(), String> {
    let mut level = vec![root];
    let mut at = 0;
    while let Some(&value) = level.get(at) {
        level.extend(value.as_object().into_iter().flat_map(Map::values));
        level.extend(value.as_array().into_iter().flatten());
        at += 1;
    }
    for _ in 0..limits::SUBSCHEMA_DEPTH_MAX {
        let tests = subschemas(&level, &["not", "if"]);
        let next = level.iter().flat_map(|it| in_place(root, it)).chain(tests);
        level = next.take(limits::SUBSCHEMA_CHAINS_MAX).collect();
        match level.len() {
            0 => return Ok(()),
            limits::SUBSCHEMA_CHAINS_MAX => break,
            _ if level.iter().any(|it| it.is_null()) => {
                return Err("its schema has a reference that is not a JSON Pointer into it".into());
            }
            _ => {}
        }
    }
    Err("its schema nests too many references and combinations".to_owned())
}

/// Removes keywords that are null, as Go servers write an empty list.
fn remove_nulls(schema: &mut Value) {
    match schema {
        Value::Object(members) => {
            members.retain(|name, value| !value.is_null() || name == "const");
            let inner =
                members.iter_mut().filter(|(name, _)| !["const", "enum"].contains(&name.as_str()));
            inner.for_each(|(_, value)| remove_nulls(value));
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Returns the subschemas under `keywords`, each of which holds one or a list.
fn subschemas<'a>(schemas: &[&'a Value], keywords: &[&str]) -> impl Iterator<Item = &'a Value> {
    let found = schemas.iter().flat_map(|schema| keywords.iter().filter_map(|it| schema.get(it)));
    found.flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check(schema: &Value, value: &Value) -> Result<(), String> {
        Schema::new(schema.clone()).unwrap().check("arguments", value).map_err(|it| it.detail)
    }

    #[test]
    fn an_unlisted_name_is_rejected_wherever_properties_are_listed() {
        let item = json!({"type": "object", "properties": {"uid": {"type": "string"}}});
        let nested = |schema: Value| json!({"properties": {"a": schema}, "$defs": {"i t": item}});
        type Wrap = fn(Value) -> Value;
        let (bare, member, list): (Wrap, Wrap, Wrap) =
            (|it| it, |it| json!({"a": it}), |it| json!({"a": [it]}));
        for (schema, wrap) in [
            (item.clone(), bare),
            (json!({"allOf": [item]}), bare),
            (json!({"if": true, "then": item}), bare),
            (json!({"additionalProperties": item}), member),
            (json!({"patternProperties": {"^a": item}}), member),
            (nested(item.clone()), member),
            (nested(json!({"$ref": "#/$defs/i%20t"})), member),
            (nested(json!({"anyOf": [{"type": "null"}, {"$ref": "#/$defs/i%20t"}]})), member),
            (nested(json!({"items": item})), list),
            (nested(json!({"prefixItems": [item]})), list),
        ] {
            assert_eq!(check(&schema, &wrap(json!({"uid": "x"}))), Ok(()), "{schema}");
            for (value, why) in [
                (json!({"UID": "x"}), r#""UID" must be spelled "uid""#),
                (json!({"uid": "x", "other": 1}), r#""other" is not in the schema"#),
                (json!({"uid": 1}), "arguments"),
            ] {
                let error = check(&schema, &wrap(value)).unwrap_err();
                assert!(error.contains(why), "{schema}: {error}");
            }
        }
    }

    #[test]
    fn a_schema_that_allows_more_names_still_rejects_another_case() {
        let schema = json!({"properties": {"ask": {}}, "additionalProperties": true});
        assert_eq!(check(&schema, &json!({"other": 1})), Ok(()));
        for name in ["Ask", "aſk", "as\u{212a}"] {
            assert!(check(&schema, &json!({name: 1})).is_err(), "{name}");
        }
    }

    #[test]
    fn an_empty_list_of_properties_closes_only_the_arguments_themselves() {
        let empty = json!({"type": "object", "properties": {}});
        assert!(check(&empty, &json!({"a": 1})).is_err());
        assert_eq!(check(&json!({"properties": {"a": empty}}), &json!({"a": {"b": 1}})), Ok(()));
    }

    #[test]
    fn a_reference_is_never_fetched_or_skipped() {
        for uri in ["http://127.0.0.1:1/schema.json", "file:///etc/passwd"] {
            assert!(Schema::new(json!({"$ref": uri})).is_err(), "{uri}");
        }
        let anchored = json!({"$ref": "#item", "$defs": {"a": {"$anchor": "item"}}});
        assert!(Schema::new(anchored).is_err());
    }

    #[test]
    fn a_deep_value_cannot_make_a_recursive_union_take_exponential_time() {
        let branch = |op| json!({"properties": {"op": {"const": op}, "arg": {"$ref": "#"}}});
        let schema = json!({"anyOf": [branch("not"), branch("all"), branch("any")]});
        let value = (0..22).fold(json!({"op": "bad"}), |arg, _| json!({"op": "not", "arg": arg}));
        assert_eq!(
            check(&schema, &value).unwrap_err(),
            "arguments: the value does not match its schema."
        );
    }

    #[test]
    fn a_long_value_is_not_copied_for_every_alternative() {
        let schema = json!({"oneOf": [{"const": "a"}, {"const": "b"}]});
        let error = check(&schema, &json!("c".repeat(limits::EXPLAINED_MAX_BYTES))).unwrap_err();
        assert_eq!(error, "arguments: the value does not match its schema.");
    }

    #[test]
    fn a_schema_that_could_overflow_the_stack_is_rejected() {
        let chain = |links: usize, keyword: &str| {
            let link =
                |at| (format!("{at}"), json!({keyword: {"$ref": format!("#/$defs/{}", at + 1)}}));
            let links = (0..links).map(link).chain([(links.to_string(), json!({}))]);
            Schema::new(json!({"$ref": "#/$defs/0", "$defs": links.collect::<Value>()}))
        };
        assert!(chain(5, "not").is_ok() && chain(50, "items").is_ok());
        assert!(chain(10, "not").is_err() && chain(10, "then").is_err());
    }

    #[test]
    fn a_small_schema_with_exponentially_many_paths_is_rejected() {
        let refs = |to: usize| vec![json!({"$ref": format!("#/$defs/{to}")}); 8];
        let levels = (0..6).map(|at| (at.to_string(), json!({"anyOf": refs(at + 1)})));
        let levels: Value = levels.chain([("6".to_owned(), json!({}))]).collect();
        assert!(Schema::new(json!({"$ref": "#/$defs/0", "$defs": levels})).is_err());
    }

    #[test]
    fn a_sloppy_schema_is_still_enforced() {
        for (property, good, bad) in [
            (json!({"type": "integer", "description": null}), json!(1), json!("1")),
            (json!({"items": [{"const": null}]}), json!([null]), json!([1])),
            (json!({"minimum": 0, "exclusiveMinimum": true}), json!(1), json!(0)),
        ] {
            let schema = json!({"properties": {"a": property}, "required": null});
            assert_eq!(check(&schema, &json!({"a": good})), Ok(()));
            assert!(check(&schema, &json!({"a": bad})).is_err(), "{schema}");
        }
    }

    #[test]
    fn an_error_names_the_argument_but_not_its_value() {
        let schema = json!({"properties": {"n": {"type": "integer"}}});
        let error = check(&schema, &json!({"n": "999"})).unwrap_err();
        assert!(error.starts_with("arguments/n: ") && !error.contains("999"), "{error}");
    }
}
