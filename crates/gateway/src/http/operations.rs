//! The file that lists an HTTP upstream's operations.

use std::collections::BTreeMap;

use authrai_token::call::check_tool_name;
use axum::http::Method;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{target::Target, template::Template};
use crate::{
    config::{check_scope, or_empty},
    declared::{DeclaredTool, ToolSettings, ToolsFileError},
    rejection::{Rejection, quote},
    schema::{self, Schema},
};

/// The content of an HTTP upstream's tools file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operations {
    #[serde(default, deserialize_with = "or_empty")]
    operations: BTreeMap<String, Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    route: String,
    scope: String,
    #[serde(default)]
    query: Vec<String>,
    body: Option<Value>,
    #[serde(default)]
    hidden: bool,
    summary: Option<String>,
    #[serde(default)]
    units: BTreeMap<String, String>,
    #[serde(default)]
    audit_arguments: Vec<String>,
}

impl Operations {
    /// Returns the text of a new file for the upstream `name`, which allows nothing yet.
    pub fn example(name: &str) -> String {
        format!(
            "# The requests that callers can make to {name}. All others are rejected.\n\
             # After a change, run `authrai apply` and reload the gateway.\n\
             operations:\n  \
             # list_items: {{route: \"GET /projects/{{project}}/items\", scope: {name}.read, query: [page]}}\n  \
             # create_item: {{route: \"POST /projects/{{project}}/items\", scope: {name}.write, body: any}}\n"
        )
    }

    /// Validates the operations, and sorts the most specific first.
    pub(super) fn compile(self) -> Result<Vec<Operation>, ToolsFileError> {
        let mut all = Vec::new();
        for (name, entry) in self.operations {
            let operation = Operation::new(&name, entry);
            all.push(operation.map_err(|why| invalid(&name, format!("operation {name}: {why}")))?);
        }

        all.sort_by_cached_key(Operation::precedence);
        for (first, second) in all.iter().zip(all.iter().skip(1)) {
            if first.precedence() == second.precedence() {
                let message = format!("{} and {} have the same route", first.name, second.name);
                return Err(invalid(&second.name, message));
            }
        }
        Ok(all)
    }
}

fn invalid(operation: &str, message: String) -> ToolsFileError {
    ToolsFileError::Entry { path: format!("operations.{operation}"), message }
}

/// A request that callers can make.
pub struct Operation {
    pub name: String,
    pub settings: ToolSettings,
    pub method: Method,
    pub template: Template,
    /// The template in lowercase.
    pub lowercase: Template,
    query: Vec<String>,
    body: Expected,
}

/// What an operation's body must be.
enum Expected {
    Nothing,
    Any,
    Matching(Box<Schema>),
}

impl Operation {
    fn new(name: &str, entry: Entry) -> Result<Self, String> {
        let Entry { route, scope, query, body, hidden, summary, units, audit_arguments } = entry;
        check_tool_name(name).map_err(|rule| format!("its name {rule}"))?;
        check_scope(&scope)?;
        let (method, path) = route.split_once(' ').unwrap_or_default();
        // TRACE would echo the secret.
        let is_method = method.bytes().all(|c| c.is_ascii_uppercase())
            && !["CONNECT", "TRACE"].contains(&method);
        let method = method.parse().ok().filter(|_| is_method);
        Ok(Self {
            name: name.to_owned(),
            settings: ToolSettings { scope, hidden, summary, units, audit_arguments },
            method: method.ok_or("its route must be a method and a path, such as GET /items")?,
            template: Template::parse(path)?,
            lowercase: Template::parse(&path.to_ascii_lowercase())?,
            query,
            body: match body {
                None => Expected::Nothing,
                Some(word) if word == "any" => Expected::Any,
                Some(root @ Value::Object(_)) => Expected::Matching(Schema::new(root)?.into()),
                Some(_) => return Err("its body must be a JSON Schema, or `any`".to_owned()),
            },
        })
    }

    /// Returns a key that sorts more specific routes first, and is equal for the same route.
    fn precedence(&self) -> (Vec<(usize, String)>, String) {
        (self.lowercase.precedence(), self.method.to_string())
    }

    /// Describes the operation as a tool of the upstream's resource.
    pub fn declared(&self) -> DeclaredTool {
        DeclaredTool {
            name: self.name.clone(),
            path: format!("operations.{}", self.name),
            settings: self.settings.clone(),
            title: None,
            input_schema: Some(self.input_schema()),
        }
    }

    /// Returns the JSON Schema of the result of [`Operation::arguments`].
    fn input_schema(&self) -> Value {
        let variables: Vec<_> = self.template.variables().collect();
        let mut path = object_of_strings(variables.iter().copied());
        path["required"] = json!(variables);

        let mut properties = json!({"path": path, "query": object_of_strings(self.query.iter())});
        let mut required = vec!["path", "query"];
        match &self.body {
            Expected::Nothing => {}
            Expected::Any => properties["body"] = json!({}),
            Expected::Matching(schema) => {
                properties["body"] = schema.nested_at("/properties/body");
                required.push("body");
            }
        }

        json!({"type": "object", "properties": properties, "required": required})
    }

    /// Validates a request, and returns the arguments of its call.
    pub fn arguments(
        &self,
        path: &Map<String, Value>,
        target: &Target,
        body: Option<Value>,
    ) -> Result<Value, Rejection> {
        let invalid = |why: &str| Rejection::invalid_arguments(format!("{} {why}.", self.name));
        if let Some(name) = target.query.keys().find(|name| !self.query.contains(name)) {
            let name = quote(name);
            return Err(invalid(&format!("has no query parameter {name}. Add it to its `query`")));
        }
        let mut arguments = json!({"path": path, "query": target.query});
        if let Some(body) = body {
            arguments["body"] = body;
        }
        schema::normalize(&mut arguments)?;
        match (&self.body, arguments.get("body")) {
            (Expected::Nothing, Some(_)) => {
                return Err(invalid("takes no body. Give it a schema as its `body`, or `any`"));
            }
            // Laravel would run this method instead.
            (_, Some(body)) if body.get("_method").is_some() => {
                return Err(invalid("does not take a method override in its body"));
            }
            (Expected::Any, _) | (Expected::Nothing, None) => {}
            (Expected::Matching(_), None) => return Err(invalid("needs a JSON body")),
            (Expected::Matching(schema), Some(body)) => schema.check("body", body)?,
        }
        Ok(arguments)
    }
}

/// Returns the schema of an object that can have only these names, each with a string.
fn object_of_strings<'a>(names: impl Iterator<Item = &'a String>) -> Value {
    let properties: Map<_, _> =
        names.map(|name| (name.clone(), json!({"type": "string"}))).collect();
    json!({"type": "object", "properties": properties, "additionalProperties": false})
}
