//! Schemas for audit and webhook events: a union discriminated by event name, so that generated
//! clients know the type of `data`.
//!
//! The core's catalog defines the shape of each event's data. Shape `X` yields the schemas `XData`
//! for the audit log and `XMessage` for webhooks. Event `a.b` has the schema `ABEvent`, which
//! includes its message template.

use authrai_core::{
    catalog::{
        EVENT_TYPES,
        shapes::{SHAPES, Shape, Type, presence},
    },
    webhook::CHECKPOINT_NAME,
};
use authrai_protocol::webhook::TEST_NAME;
use serde_json::{Map, Value, json};

type Schemas = Map<String, Value>;

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// Turns the `AuditEvent` schema into a union and adds the webhook message schemas.
pub fn describe(document: &mut Value) {
    let Some(schemas) = document["components"]["schemas"].as_object_mut() else { return };
    let Some(mut event) = schemas.remove("AuditEvent") else { return };
    let mut events = Choice::by("event");
    let mut messages = Choice::by("type");

    for shape in SHAPES {
        let data = format!("{}Data", shape.name);
        schemas.insert(data.clone(), object(shape.description, shape.members()));

        let names: Vec<_> = EVENT_TYPES
            .iter()
            .filter(|event| event.shape.name == shape.name)
            .map(|event| event.name)
            .collect();
        if !names.is_empty() {
            for name in &names {
                events.add(schema_name(name), &[name], &data);
            }
            let data = data_of_message(schemas, shape).unwrap_or(data);
            messages.add(format!("{}Message", shape.name), &names, &data);
        }
    }
    add_messages_without_event(schemas, &mut messages);

    remove_variant_fields(&mut event);
    events.finish(schemas, "AuditEvent", "An audit log event.", event);
    for event in EVENT_TYPES {
        schemas[&schema_name(event.name)]["x-sentence"] = json!(event.sentence);
    }
    schemas.insert("Change".into(), change());

    messages.finish(schemas, "WebhookMessage", "The body of a webhook request.", message());
    document["webhooks"] = json!({"event": {"post": {
        "operationId": "receiveEvent", "tags": ["Webhooks"], "summary": "Receive an event",
        "description": "Each event is delivered at least once to every webhook that subscribes to \
                        it. Requests are signed according to Standard Webhooks.",
        "requestBody": {
            "required": true, "content": {"application/json": {"schema": reference("WebhookMessage")}},
        },
        "responses": {"2XX": {"description": "The receiver accepted the event."}},
    }}});
}

/// Adds the webhook messages that correspond to no audit event.
fn add_messages_without_event(schemas: &mut Schemas, messages: &mut Choice) {
    let test = [("webhook_id", Type::Text, true), ("message", Type::Text, true)];
    schemas.insert("TestData".into(), object("A test message, not tied to any event.", test));
    messages.add("TestMessage".into(), &[TEST_NAME], "TestData");

    let checkpoint = [("checkpoint", Type::Text, true), ("size", Type::Integer, true)];
    let description =
        "An audit log checkpoint as a signed note, and the number of events it covers.";
    schemas.insert("CheckpointData".into(), object(description, checkpoint));
    messages.add("CheckpointMessage".into(), &[CHECKPOINT_NAME], "CheckpointData");
}

/// Removes `event` and `data`, which each variant defines itself.
fn remove_variant_fields(event: &mut Value) {
    if let Some(properties) = event["properties"].as_object_mut() {
        properties.retain(|name, _| name != "event" && name != "data");
    }
    if let Some(required) = event["required"].as_array_mut() {
        required.retain(|name| name != "event" && name != "data");
    }
}

/// Returns `AgentKeyRotatedEvent` for `agent.key_rotated`.
fn schema_name(event: &str) -> String {
    let words = event.split(['.', '_']).filter_map(|word| word.split_at_checked(1));
    words.map(|(first, rest)| first.to_uppercase() + rest).collect::<String>() + "Event"
}

fn change() -> Value {
    json!({
        "type": "object",
        "description": "A field's old and new values. Both are omitted if the change involves a \
                        secret, personal data, or only a URL's query string.",
        "properties": {"from": {"description": "The old value."}, "to": {"description": "The new value."}},
    })
}

/// Adds a schema for the webhook data and returns its name, if webhooks carry more fields than the
/// audit log.
fn data_of_message(schemas: &mut Schemas, shape: &Shape) -> Option<String> {
    if shape.subjects.is_empty() {
        return None;
    }

    let name = format!("{}MessageData", shape.name);
    let members = shape.subjects.iter().map(presence).chain(shape.members());
    schemas.insert(name.clone(), object(shape.description, members));
    Some(name)
}

/// Returns the properties common to all messages.
fn message() -> Value {
    json!({
        "type": "object", "required": ["id", "timestamp", "organization_id", "environment"],
        "properties": {
            "id": reference("EventId"),
            "timestamp": {"type": "string", "format": "date-time", "description": "When the event occurred."},
            "organization_id": reference("OrganizationId"),
            "environment": reference("Environment"),
        },
    })
}

/// A union of objects that differ in `data` and in the discriminator.
struct Choice {
    discriminator: &'static str,
    /// Each variant's schema name and own properties.
    alternatives: Vec<(String, Value)>,
    mapping: Map<String, Value>,
}

impl Choice {
    fn by(discriminator: &'static str) -> Self {
        Self { discriminator, alternatives: Vec::new(), mapping: Map::new() }
    }

    fn add(&mut self, name: String, events: &[&str], data: &str) {
        let target = reference(&name)["$ref"].clone();
        self.mapping.extend(events.iter().map(|event| ((*event).to_owned(), target.clone())));

        let variant = json!({
            "type": "object", "required": [self.discriminator, "data"],
            "properties": {
                self.discriminator: {"type": "string", "enum": events, "description": "The name of the event."},
                "data": reference(data),
            },
        });
        self.alternatives.push((name, variant));
    }

    /// Adds the schema `name` and its variants, each of which includes the properties of `shared`.
    fn finish(self, schemas: &mut Schemas, name: &str, description: &str, mut shared: Value) {
        let base = format!("{name}Base");
        shared["description"] = format!("The fields common to every `{name}`.").into();
        schemas.insert(base.clone(), shared);

        let choice = json!({
            "description": description,
            "oneOf": self.alternatives.iter().map(|(name, _)| reference(name)).collect::<Value>(),
            "discriminator": {"propertyName": self.discriminator, "mapping": self.mapping},
        });
        schemas.insert(name.to_owned(), choice);

        for (name, variant) in self.alternatives {
            schemas.insert(
                name,
                json!({"description": description, "allOf": [reference(&base), variant]}),
            );
        }
    }
}

fn object(
    description: &str,
    members: impl IntoIterator<Item = (&'static str, Type, bool)>,
) -> Value {
    let mut properties = Map::new();
    let mut required = Vec::new();
    for (name, kind, is_required) in members {
        properties.insert(name.to_owned(), schema(kind));
        if is_required {
            required.push(name);
        }
    }

    json!({"description": description, "type": "object", "properties": properties, "required": required})
}

fn schema(kind: Type) -> Value {
    match kind {
        Type::Text => json!({"type": "string"}),
        Type::Time => json!({"type": "string", "format": "date-time"}),
        Type::Integer => json!({"type": "integer"}),
        Type::Boolean => json!({"type": "boolean"}),
        Type::Object => json!({"type": "object"}),
        Type::Schema(name) => reference(name),
        Type::Record(shape) => reference(&format!("{}Data", shape.name)),
        Type::Changes(shape) => json!({
            "type": "object", "additionalProperties": reference("Change"),
            "description": format!("The changed fields, with values as in `{}Data`.", shape.name),
        }),
        Type::List(item) => json!({"type": "array", "items": schema(*item)}),
        Type::Nullable(inner) => json!({"oneOf": [schema(*inner), {"type": "null"}]}),
        Type::Optional(inner) => schema(*inner),
    }
}
