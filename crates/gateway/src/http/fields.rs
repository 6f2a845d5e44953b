//! Reads the pairs of a query or form as the JSON object that rules see.
//!
//! Servers disagree about repeated names and brackets, so only the notations that an operation
//! declares are accepted, and no two pairs may set the same value.

use std::collections::HashMap;

use authrai_json::verbatim::Verbatim;
use serde::Deserialize;
use serde_json::{Value, json};

use super::pairs::{Pair, root_of};
use crate::{
    arguments::parse_json,
    limits,
    rejection::{Rejection, quote},
    schema::{Place, Schema},
};

/// Maximum number of bracketed keys in a parameter name. For example, `a[b][c]` has two.
const KEYS_MAX: usize = 8;

/// How a server expects the items of an array.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ArrayStyle {
    /// `a=1&a=2`
    Repeated,
    /// `a[]=1&a[]=2`
    Brackets,
    /// `a[0]=1&a[1]=2`
    Indexed,
    /// `a=1,2`
    Commas,
}

/// Returns the schema of a closed object with these string properties.
pub fn object_of_strings<'a>(names: impl IntoIterator<Item = &'a str>) -> Value {
    let properties: Value =
        names.into_iter().map(|name| (name, json!({"type": "string"}))).collect();
    json!({"type": "object", "properties": properties, "additionalProperties": false})
}

/// Checks that no declared name is nested in another, as `a[b]` is in `a`.
pub fn check_names(schema: &Schema) -> Result<(), String> {
    let root = schema.place();
    for name in root.names() {
        let mut parents = name.match_indices('[').map(|(end, _)| &name[..end]);
        if let Some(parent) = parents.find(|parent| root.lists(parent)) {
            return Err(format!(
                "a rule on {0} would miss {1}. Declare only {0}, in a schema that makes it an \
                 object or an array",
                quote(parent),
                quote(name)
            ));
        }
    }
    Ok(())
}

/// Converts and validates pairs. `key` is where the operation declares `schema`: `query` or `body`.
pub fn to_json(
    key: &str,
    schema: &Schema,
    styles: &[ArrayStyle],
    pairs: &[Pair],
) -> Result<String, Rejection> {
    let mut reader = Reader { styles, used: HashMap::new(), values: 0 };
    let mut object = Verbatim::Object(Vec::new());
    let root = schema.place();

    for pair in pairs {
        let name = if root.lists(&pair.name) { &pair.name } else { root_of(&pair.name) };
        let inserted = if root.lists(name) && pair.name.matches('[').count() <= KEYS_MAX {
            member(&mut object, name)
                .and_then(|slot| reader.insert(slot, &root.member(name), pair, name.len()))
        } else {
            Err(FieldError::Undeclared)
        };
        inserted.map_err(|error| error.explain(key, &pair.name))?;
    }

    let json = object.to_string();
    schema.check(key, &parse_json(&json)?)?;
    Ok(json)
}

enum FieldError {
    Undeclared,
    Repeated,
    Style(ArrayStyle),
    OutOfSequence,
    /// Servers would disagree on how to parse the pair. Holds the part of the error message that
    /// follows the parameter's name.
    Ambiguous(&'static str),
    /// The value has the wrong type. Holds the expected type as a noun phrase.
    Not(&'static str),
}

impl FieldError {
    fn explain(self, key: &str, name: &str) -> Rejection {
        let why = match self {
            Self::Undeclared => format!("is not declared. Add it to the operation's `{key}`"),
            Self::Repeated => format!(
                "is repeated, or conflicts with an earlier one. If the upstream takes a list, give \
                 it `type: array` in a schema for the operation's `{key}`"
            ),
            Self::Style(style) => format!(
                "writes an array in an undeclared style. If the upstream reads that style, add \
                 `array_style: {}` to the operation",
                format!("{style:?}").to_lowercase()
            ),
            Self::OutOfSequence => "needs an index that counts up from 0, without gaps".to_owned(),
            Self::Ambiguous(why) => why.to_owned(),
            Self::Not(expected) => format!(
                "must be {expected}. To accept other spellings, add `string` to its type in the \
                 operation's `{key}`"
            ),
        };
        Rejection::invalid_arguments(format!("The {key} parameter {} {why}.", quote(name)))
    }
}

struct Reader<'a> {
    styles: &'a [ArrayStyle],
    /// The style of each array so far, by its name.
    used: HashMap<&'a str, ArrayStyle>,
    /// The number of array items so far that had no index.
    values: usize,
}

impl<'a> Reader<'a> {
    /// Stores a pair's value under `slot`, the node that the first `offset` bytes of its name
    /// refer to. An unused slot is null.
    fn insert(
        &mut self,
        slot: &mut Verbatim<'a>,
        place: &Place<'_>,
        pair: &'a Pair,
        offset: usize,
    ) -> Result<(), FieldError> {
        let (path, keys) = pair.name.split_at(offset);
        if ["", "[]", "[0]"].contains(&keys)
            && pair.text().is_empty()
            && place.has_nonempty_default()
        {
            return Err(FieldError::Ambiguous(
                "is empty, which some servers read as its default. Omit it",
            ));
        }

        if keys.is_empty() {
            return self.assign(slot, place, pair);
        }

        let (key, rest) = split_key(keys).ok_or(FieldError::Undeclared)?;
        let offset = pair.name.len() - rest.len();
        if key.is_empty() {
            // In `a[][b]`, each server has its own rule for where an item ends.
            if !rest.is_empty() || !place.has_type("array") {
                return Err(FieldError::Undeclared);
            }
            let items = self.items(slot, path, ArrayStyle::Brackets)?;
            self.append(items, &place.item(), pair.text())
        } else if place.has_type("array") {
            if rest.is_empty() {
                check_item(pair.text())?;
            }

            let items = self.items(slot, path, ArrayStyle::Indexed)?;
            if !is_integer(key) {
                return Err(FieldError::OutOfSequence);
            }
            let index = key.parse().map_err(|_| FieldError::OutOfSequence)?;
            let slot = item(items, index)?;
            self.insert(slot, &place.item(), pair, offset)
        } else if place.has_type("object") || (path.contains('[') && place.is_untyped()) {
            self.insert(member(slot, key)?, &place.member(key), pair, offset)
        } else {
            Err(FieldError::Undeclared)
        }
    }

    /// Stores the value of a name that has no further keys.
    fn assign(
        &mut self,
        slot: &mut Verbatim<'a>,
        place: &Place<'_>,
        pair: &'a Pair,
    ) -> Result<(), FieldError> {
        let has_only_commas = self.styles.contains(&ArrayStyle::Commas)
            && !self.styles.contains(&ArrayStyle::Repeated);
        let style = if has_only_commas { ArrayStyle::Commas } else { ArrayStyle::Repeated };
        if !place.has_type("array") || (place.has_type("string") && !self.styles.contains(&style)) {
            return set(slot, place, pair.text());
        }

        let items = self.items(slot, &pair.name, style)?;
        if has_only_commas && !items.is_empty() {
            return Err(FieldError::Style(ArrayStyle::Repeated));
        }
        self.append(items, &place.item(), pair.text())
    }

    /// Appends a value's comma-separated items. Spring, GitLab and others split values this way.
    fn append(
        &mut self,
        items: &mut Vec<Verbatim<'a>>,
        place: &Place<'_>,
        value: &'a str,
    ) -> Result<(), FieldError> {
        if value.contains(',') && !self.styles.contains(&ArrayStyle::Commas) {
            return Err(FieldError::Style(ArrayStyle::Commas));
        }

        for text in value.split(',') {
            self.values += 1;
            if self.values > limits::PAIRS_MAX {
                return Err(FieldError::Ambiguous("has too many items"));
            }
            check_item(text)?;
            set(item(items, items.len())?, place, text)?;
        }
        Ok(())
    }

    fn items<'s>(
        &mut self,
        slot: &'s mut Verbatim<'a>,
        path: &'a str,
        style: ArrayStyle,
    ) -> Result<&'s mut Vec<Verbatim<'a>>, FieldError> {
        if !self.styles.contains(&style) {
            return Err(FieldError::Style(style));
        }
        if *slot == Verbatim::Null {
            *slot = Verbatim::Array(Vec::new());
        }

        let is_consistent = *self.used.entry(path).or_insert(style) == style;
        match slot {
            Verbatim::Array(items) if is_consistent => Ok(items),
            _ => Err(FieldError::Repeated),
        }
    }
}

fn check_item(text: &str) -> Result<(), FieldError> {
    if text.trim() != text {
        return Err(FieldError::Ambiguous("has spaces around an item, which some servers trim"));
    }
    Ok(())
}

/// Splits off the first `[key]`, unless some server would trim, unquote, skip or split it.
fn split_key(keys: &str) -> Option<(&str, &str)> {
    let (key, rest) = keys.strip_prefix('[')?.split_once(']')?;
    let is_plain = key.trim() == key
        && key != "__proto__"
        && !key.starts_with(['"', '\''])
        && !key.contains(|c: char| c == '[' || c.is_control());
    is_plain.then_some((key, rest))
}

fn member<'s, 'a>(
    slot: &'s mut Verbatim<'a>,
    name: &'a str,
) -> Result<&'s mut Verbatim<'a>, FieldError> {
    if *slot == Verbatim::Null {
        *slot = Verbatim::Object(Vec::new());
    }
    let Verbatim::Object(members) = slot else { return Err(FieldError::Repeated) };

    let position = members.iter().position(|(key, _)| key == name).unwrap_or(members.len());
    if position == members.len() {
        members.push((name.into(), Verbatim::Null));
    }
    let (_, value) = &mut members[position];
    Ok(value)
}

fn item<'s, 'a>(
    items: &'s mut Vec<Verbatim<'a>>,
    index: usize,
) -> Result<&'s mut Verbatim<'a>, FieldError> {
    if index == items.len() {
        items.push(Verbatim::Null);
    }
    items.get_mut(index).ok_or(FieldError::OutOfSequence)
}

/// Stores a value as the type that its schema declares.
fn set<'a>(slot: &mut Verbatim<'a>, place: &Place<'_>, text: &'a str) -> Result<(), FieldError> {
    if *slot != Verbatim::Null {
        return Err(FieldError::Repeated);
    }

    let is_number = (place.has_type("integer") && is_integer(text))
        || (place.has_type("number") && is_decimal(text));
    *slot = if is_number {
        Verbatim::Number(text.into())
    } else if place.has_type("boolean") && ["true", "false"].contains(&text) {
        Verbatim::Bool(text == "true")
    } else if place.has_type("string") || place.is_untyped() {
        Verbatim::String(text.into())
    } else {
        return Err(FieldError::Not(describe_expected_type(place)));
    };
    Ok(())
}

fn describe_expected_type(place: &Place<'_>) -> &'static str {
    if place.has_type("number") {
        "a number without a plus sign, leading zeros or an exponent"
    } else if place.has_type("integer") {
        "an integer without a plus sign or leading zeros"
    } else if place.has_type("boolean") {
        "true or false"
    } else {
        "followed by a [key]"
    }
}

fn is_integer(text: &str) -> bool {
    is_decimal(text) && !text.contains('.')
}

/// Accepts only plain decimal notation. Some servers read `010` as 8, and `1e3` as 1.
fn is_decimal(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
    [whole, fraction]
        .iter()
        .all(|part| !part.is_empty() && part.bytes().all(|c| c.is_ascii_digit()))
        && (whole == "0" || !whole.starts_with('0'))
        && text != "-0"
}

#[cfg(test)]
mod tests {
    use super::{super::pairs, ArrayStyle::*, *};

    fn read(styles: &[ArrayStyle], form: &str) -> Result<String, String> {
        let integer = json!({"type": "integer"});
        let schema = Schema::new(json!({"additionalProperties": true, "properties": {
            "amount": integer,
            "rate": {"type": "number"},
            "live": {"type": "boolean"},
            "note": {"default": "none"},
            "created[gte]": integer,
            "tags": {"type": "array", "default": ["a"]},
            "meta": {"type": "object"},
            "items": {"items": {"properties": {"count": integer, "price": {}}}},
        }}));
        let pairs = pairs::parse("form", form).unwrap();
        to_json("body", &schema.unwrap(), styles, &pairs).map_err(|rejection| rejection.detail)
    }

    #[test]
    fn rules_see_pairs_typed_by_their_schema() {
        for (style, form, json) in [
            (Repeated, "note=5&amount=-5&rate=0.50", r#"{"note":"5","amount":-5,"rate":0.50}"#),
            (Repeated, "live=false&created[gte]=1", r#"{"live":false,"created[gte]":1}"#),
            (Repeated, "meta[b]=1&meta[a][c]", r#"{"meta":{"b":"1","a":{"c":""}}}"#),
            (Repeated, "tags=a&tags=b", r#"{"tags":["a","b"]}"#),
            (Commas, "tags=a,b,c", r#"{"tags":["a","b","c"]}"#),
            (Brackets, "tags[]=a&tags[]=b", r#"{"tags":["a","b"]}"#),
            (
                Indexed,
                "items[0][count]=1&items[1][price]=2",
                r#"{"items":[{"count":1},{"price":"2"}]}"#,
            ),
        ] {
            assert_eq!(read(&[style], form).as_deref(), Ok(json));
        }
    }

    #[test]
    fn pairs_that_servers_read_differently_are_rejected() {
        let forms = "amount=1&amount=2 amount=010 amount=%2B1 amount=1e3 amount=1.0 amount=+1 amount= \
                     amount=-0 amount[]=1 amount[a]=1 [amount]=1 amount]=1 Amount=1 +amount=1 other=1 \
                     rate=1e3 rate=.5 live=True live=1 note[a]=1 meta=1 meta[]=1 meta[a=1 meta[a]b=1 \
                     meta[a]=1&meta[a][b]=2 meta[a][b]=1&meta[a]=2 meta[+]=1 \
                     tags[]=a,b note= note tags= tags[]= tags=+a tags[0]=+a tags[0]= \
                     meta['a']=1 tags=a,b meta[__proto__]=1 \
                     tags[1]=a tags[00]=a tags[x]=a tags[0]=a&tags[0]=b tags[]=a&tags[1]=b \
                     tags=a&tags[]=b items[][count]=1 items[0][Count]=1 items[0][other]=1";
        for form in forms.split(' ') {
            assert!(read(&[Repeated, Brackets, Indexed], form).is_err(), "{form}");
        }
        assert!(read(&[Commas], "tags=a,+b").is_err());
        assert!(read(&[Commas], "tags=a&tags=b").is_err());
        assert!(read(&[Repeated], "tags[0]=a").unwrap_err().contains("`array_style: indexed`"));
    }
}
