//! Converts events to the Open Cybersecurity Schema Framework (OCSF) 1.8, for SIEMs.
//!
//! The core's event catalog maps each event to a class. This module fills in that class's
//! attributes, without profiles or extensions. `unmapped` holds the whole event, so nothing is lost
//! and its hash can be recomputed.

#[cfg(test)]
mod tests;

use authrai_core::{
    Actor,
    catalog::{
        event_type,
        ocsf::{Class, Entity, Mapping, Term, activity, status},
    },
    id::{AgentId, Tenant},
    rfc3339,
};
use serde_json::{Value, json};

/// User types.
const USER: Term = (1, "User");
const ADMIN: Term = (2, "Admin");
const SYSTEM: Term = (3, "System");
const SERVICE: Term = (4, "Service");

/// The protocol for tokens that have a grant type.
const OAUTH: Term = (6, "OAUTH 2.0");

/// The OCSF schema version.
const VERSION: &str = "1.8.0";
const PRODUCT: &str = "AuthRAI";
/// The display name and OCSF user type for each of [`Actor::TYPES`].
const ACTORS: [(&str, Term); Actor::TYPES.len()] = [
    ("API key", SERVICE),
    ("Operator key", ADMIN),
    ("Node", SYSTEM),
    ("The cluster", SYSTEM),
    ("Agent", SERVICE),
    ("Person", USER),
    ("Identity provider", SERVICE),
];

/// Converts one of `tenant`'s events, given as JSON with its hashes, to OCSF.
///
/// # Errors
/// The error explains why the input is not a valid event.
pub fn convert(tenant: Tenant, event: &str) -> Result<Value, String> {
    let event: Value =
        serde_json::from_str(event).map_err(|error| format!("it is not an event: {error}"))?;
    let mapping = event["event"]
        .as_str()
        .and_then(event_type)
        .map(|event_type| &event_type.ocsf)
        .ok_or("this version of AuthRAI does not recognize its name")?;
    let source = Source { org: tenant.org.to_string().into(), tenant, event: &event, mapping };

    let mut object = source.base_attributes()?;
    match mapping.class {
        Class::Authentication => source.add_authentication(&mut object),
        Class::AuthorizeSession => source.add_authorization(&mut object),
        Class::EntityManagement(entity) => object["entity"] = source.entity(entity),
    }

    remove_empty(&mut object);
    object["unmapped"] = event;
    Ok(object)
}

/// An event with its tenant and its mapping. Missing fields become null.
struct Source<'a> {
    tenant: Tenant,
    org: Value,
    event: &'a Value,
    mapping: &'a Mapping,
}

impl Source<'_> {
    /// Returns the first of `members` found in the event or its data. `organization_id` defaults to
    /// the organization that owns the chain.
    fn get(&self, members: &[&str]) -> &Value {
        members
            .iter()
            .flat_map(|member| {
                let implied = if *member == "organization_id" { &self.org } else { &Value::Null };
                [&self.event["data"][member], &self.event[member], implied]
            })
            .find(|value| !value.is_null())
            .unwrap_or(&Value::Null)
    }

    /// Returns the attributes common to all classes.
    fn base_attributes(&self) -> Result<Value, String> {
        let event = self.event;
        let Mapping { class, activity, severity, status, .. } = *self.mapping;
        let time = parse_millis(&event["at"]).ok_or("it has no timestamp")?;
        let (actor_name, actor_type) = describe_actor(&event["actor"]).ok_or("it has no actor")?;
        let (type_uid, type_name) = self.mapping.event_type();
        let data = &event["data"];

        let mut object = json!({
            "time": time,
            "type_uid": type_uid,
            "type_name": type_name,
            "message": format!("{actor_name} {}.", self.render_message()),
            "status_detail": data.pointer("/evaluation_error/detail").unwrap_or(&data["reason"]),
            "actor": { "user": user(&event["actor"]["id"], actor_type) },
            "metadata": {
                "version": VERSION,
                "product": { "name": PRODUCT, "vendor_name": PRODUCT },
                "uid": event["id"],
                "event_code": event["event"],
                "sequence": event["seq"],
                "original_time": event["at"],
                "correlation_uid": event["request_id"],
                "tenant_uid": self.org,
                "log_name": self.tenant.environment.as_str(),
            },
        });

        if let Some(address) = event["actor"]["address"].as_str() {
            object["src_endpoint"] = json!({ "ip": address });
        }
        set_term(&mut object, ["category_uid", "category_name"], Class::CATEGORY);
        set_term(&mut object, ["class_uid", "class_name"], class.term());
        set_term(&mut object, ["activity_id", "activity_name"], activity);
        set_term(&mut object, ["severity_id", "severity"], severity);
        set_term(&mut object, ["status_id", "status"], status);
        Ok(object)
    }

    /// Renders the mapping's message template with this event's fields.
    fn render_message(&self) -> String {
        let mut message = String::new();
        // Literal text and field names alternate.
        for (index, part) in self.mapping.template.split(['{', '}']).enumerate() {
            if index % 2 == 0 {
                message.push_str(part);
            } else if let Some(value) = scalar_to_string(self.get(&[part])) {
                message.push_str(&value);
            }
        }
        message
    }

    fn add_authentication(&self, object: &mut Value) {
        self.add_session(object);
        let service = self.get(&["target_service"]).as_str().filter(|name| !name.is_empty());
        object["service"] = json!({ "name": service.unwrap_or(PRODUCT) });
        if !self.get(&["grant_type"]).is_null() {
            set_term(object, ["auth_protocol_id", "auth_protocol"], OAUTH);
        }

        if self.mapping.status == status::FAILURE {
            if !self.get(&["last_at"]).is_null() {
                object["count"] = self.get(&["count"]).clone();
                object["start_time"] = json!(parse_millis(self.get(&["first_at"])));
                object["end_time"] = json!(parse_millis(self.get(&["last_at"])));
            }
            object["status_code"] = self.get(&["reason"]).clone();
            let policy = json!({ "uid": self.event["policy_id"] });
            object["actor"]["authorizations"] = json!([{ "decision": "Denied", "policy": policy }]);
        }
    }

    fn add_authorization(&self, object: &mut Value) {
        self.add_session(object);
        // The OCSF class requires this list. It is empty for a revoked grant, which loses all its
        // privileges.
        object["privileges"] = self.get(&["scope"]).as_array().cloned().unwrap_or_default().into();
        object["dst_endpoint"] = json!({ "uid": self.get(&["resource_id"]) });
    }

    /// Adds the token, session or grant, the user it acts for, and the requesting agent.
    fn add_session(&self, object: &mut Value) {
        let subject = self.get(&["subject", "person_id", "agent_id"]);
        let is_agent = subject.as_str().is_some_and(|id| id.parse::<AgentId>().is_ok());
        object["user"] = user(subject, if is_agent { SERVICE } else { USER });
        if let activity::LOGON | activity::ASSIGN_PRIVILEGES = self.mapping.activity {
            object["actor"]["app_uid"] = self.event["agent_id"].clone();
        }

        if self.event["event"] != "token.denied" {
            object["session"] = json!({
                "uid": self.get(&["token_id", "session_id", "grant_id"]),
                "issuer": self.get(&["issuer"]),
                "expiration_time": parse_millis(self.get(&["expires_at"])),
            });
        }
    }

    fn entity(&self, Entity { kind, id, attribute }: Entity) -> Value {
        let (_, kind_name) = kind;
        let mut entity = match id {
            Some(id) => json!({
                "uid": scalar_to_string(self.get(&[id])),
                "name": self.get(&["name", "domain", "identifier", "issuer", "url"]),
            }),
            None => json!({ "name": kind_name }),
        };

        if let Some(attribute) = attribute {
            entity[attribute] = entity.clone();
        }
        set_term(&mut entity, ["type_id", "type"], kind);
        entity
    }
}

/// Returns an actor's display name and OCSF user type.
fn describe_actor(actor: &Value) -> Option<(String, Term)> {
    let index = Actor::TYPES.iter().position(|actor_type| actor["type"] == *actor_type)?;
    let (name, user_type) = ACTORS[index];

    let display_name = match actor["id"].as_str() {
        // The setup actor's id is just its type.
        Some(id) if actor["type"] != id => format!("{name} {id}"),
        _ => name.to_owned(),
    };
    Some((display_name, user_type))
}

fn user(id: &Value, (type_id, name): Term) -> Value {
    json!({ "uid": id, "type_id": type_id, "type": name })
}

/// Sets a term's id and caption attributes.
fn set_term(object: &mut Value, [id_key, caption_key]: [&str; 2], (id, caption): Term) {
    object[id_key] = id.into();
    object[caption_key] = caption.into();
}

/// Converts a JSON string or number to a string.
fn scalar_to_string(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned).or_else(|| value.as_number().map(ToString::to_string))
}

/// Converts an RFC 3339 timestamp to milliseconds since the Unix epoch.
fn parse_millis(time: &Value) -> Option<u64> {
    time.as_str().and_then(rfc3339::parse_ms)
}

/// Removes null attributes and any objects left empty. OCSF permits neither.
fn remove_empty(value: &mut Value) {
    if let Some(object) = value.as_object_mut() {
        object.retain(|_, attribute| {
            remove_empty(attribute);
            !attribute.is_null() && attribute.as_object().is_none_or(|fields| !fields.is_empty())
        });
    } else if let Some(list) = value.as_array_mut() {
        for item in list {
            remove_empty(item);
        }
    }
}
