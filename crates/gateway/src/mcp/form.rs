//! The questions that a server may ask the person: forms with no field, or with one choice.
//!
//! Rules cannot see an answer, so it must not carry free text. The gateway rebuilds both the form
//! and the answer, and forwards only values that the server itself has offered.

use serde_json::{Value, json};

use super::handshake::pick;
use crate::mcp_names::{ELICIT, canceled};

/// The members of a field that a host needs in order to show it.
const SHOWN: [&str; 6] = ["type", "title", "description", "default", "enum", "enumNames"];

/// The answers that a form allows.
pub struct Form {
    field: Option<Field>,
}

struct Field {
    name: String,
    choices: Vec<Value>,
    is_required: bool,
}

/// Reduces a host's capabilities to form elicitation. Sampling, roots, URL elicitation and tasks
/// would all bypass the rules.
pub fn limit_capabilities(host: &Value) -> Value {
    let elicitation = &host["elicitation"];
    // A host that names no mode supports forms.
    if elicitation["form"].is_object() {
        json!({"elicitation": {"form": {}}})
    } else if elicitation.is_object() && elicitation["url"].is_null() {
        json!({"elicitation": {}})
    } else {
        json!({})
    }
}

impl Form {
    /// Reads a server's request. Also returns the parameters to send to the host.
    ///
    /// # Errors
    /// Returns why the request cannot be relayed, as a clause that follows "because".
    pub fn parse(method: &str, params: &Value) -> Result<(Self, Value), &'static str> {
        if method != ELICIT {
            return Err("it is not a form, but a request such as sampling or roots");
        }
        if !params["mode"].is_null() && params["mode"] != "form" {
            return Err("it is not a form, but a request to open a URL");
        }

        let schema = &params["requestedSchema"];
        if !schema.is_object() || !params["message"].is_string() {
            return Err("it lacks a message or a schema");
        }

        let mut shown = pick(params, &["mode", "message"]);
        shown["requestedSchema"] = json!({"type": "object", "properties": {}});
        let mut properties = schema["properties"].as_object().into_iter().flatten();
        let Some((name, property)) = properties.next() else {
            return Ok((Self { field: None }, shown));
        };
        if properties.next().is_some() {
            return Err("its form has several fields");
        }

        let (choices, property) = choices(property)
            .ok_or("its form asks for text, a number or a list, which rules could not check")?;
        shown["requestedSchema"]["properties"][name] = property;

        let required = schema["required"].as_array();
        let is_required = required.is_some_and(|names| names.contains(&json!(name)));
        if is_required {
            shown["requestedSchema"]["required"] = json!([name]);
        }

        let field = Field { name: name.clone(), choices, is_required };
        Ok((Self { field: Some(field) }, shown))
    }

    /// Returns the answer to send to the server, or `None` if the host's does not match the form.
    pub fn check(&self, answer: &Value) -> Option<Value> {
        match answer["action"].as_str()? {
            "accept" => {
                let content = self.check_content(&answer["content"])?;
                Some(json!({"action": "accept", "content": content}))
            }
            "decline" => Some(json!({"action": "decline"})),
            "cancel" => Some(canceled()),
            _ => None,
        }
    }

    fn check_content(&self, content: &Value) -> Option<Value> {
        if content.is_null() || *content == json!({}) {
            let is_required = self.field.as_ref().is_some_and(|field| field.is_required);
            return (!is_required).then(|| json!({}));
        }

        let Field { name, choices, .. } = self.field.as_ref()?;
        choices.iter().map(|choice| json!({name: choice})).find(|allowed| allowed == content)
    }
}

/// Returns the values of a boolean or an enum, and the schema to send to the host.
fn choices(property: &Value) -> Option<(Vec<Value>, Value)> {
    let mut shown = pick(property, &SHOWN);
    if let Some(values) = property["enum"].as_array() {
        return Some((values.clone(), shown));
    }
    if property["type"] == "boolean" {
        return Some((vec![json!(true), json!(false)], shown));
    }

    let options = property["oneOf"].as_array()?;
    let values =
        options.iter().map(|option| option.get("const").cloned()).collect::<Option<_>>()?;
    shown["oneOf"] = options.iter().map(|option| pick(option, &["const", "title"])).collect();
    Some((values, shown))
}
