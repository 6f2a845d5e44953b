//! Converts events to the Open Cybersecurity Schema Framework (OCSF) 1.8, for SIEMs.
//!
//! The core's event catalog maps each event to a class. This module fills in that class's
//! attributes, without profiles or extensions. `unmapped` holds the whole event, so nothing is lost
//! and its hash can be recomputed.

mod json;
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
use serde_json::{Value, json, value::RawValue};

use self::json::{Members, Object};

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

/// Appends one of `tenant`'s events, given as JSON with its hashes, to `out` as an OCSF object.
///
/// # Errors
/// The error explains why the input is not a valid event.
pub fn convert(tenant: Tenant, event: &str, out: &mut Vec<u8>) -> Result<(), String> {
    let event = Members::parse(event).map_err(not_an_event)?;
    let mapping = text(event.get("event"))
        .and_then(event_type)
        .map(|event_type| &event_type.ocsf)
        .ok_or("this version of AuthRAI does not recognize its name")?;
    let source = Source {
        tenant,
        org: &serde_json::value::to_raw_value(&tenant.org.to_string()).map_err(not_an_event)?,
        actor: event.nested("actor").map_err(not_an_event)?,
        data: event.nested("data").map_err(not_an_event)?,
        event,
        mapping,
    };

    let mut object = source.base_attributes()?;
    match mapping.class {
        Class::Authentication => source.add_authentication(&mut object),
        Class::AuthorizeSession => source.add_authorization(&mut object),
        Class::EntityManagement(entity) => {
            object.nest("entity", |object| source.describe_entity(object, entity));
        }
    }

    object.insert_object("unmapped", source.unmapped().map_err(not_an_event)?);
    object.write(out);
    Ok(())
}

fn not_an_event(error: impl std::fmt::Display) -> String {
    format!("it is not an event: {error}")
}

/// An event with its tenant and its mapping.
struct Source<'a> {
    tenant: Tenant,
    org: &'a RawValue,
    event: Members<'a>,
    actor: Members<'a>,
    data: Members<'a>,
    mapping: &'a Mapping,
}

impl<'a> Source<'a> {
    /// Returns the first of `members` found in the event or its data. `organization_id` defaults to
    /// the organization that owns the chain.
    fn get(&self, members: &[&str]) -> Option<&'a RawValue> {
        members.iter().find_map(|member| {
            let implied = (*member == "organization_id").then_some(self.org);
            self.data.get(member).or_else(|| self.event.get(member)).or(implied)
        })
    }

    /// Returns the attributes common to all classes.
    fn base_attributes(&self) -> Result<Object<'a>, String> {
        let Self { event, actor, data, .. } = self;
        let Mapping { class, activity, severity, status, .. } = *self.mapping;
        let time = parse_millis(event.get("at")).ok_or("it has no timestamp")?;
        let (actor_name, actor_type) = describe_actor(actor).ok_or("it has no actor")?;
        let (type_uid, type_name) = self.mapping.event_type();
        let error = data.nested("evaluation_error").map_err(not_an_event)?;

        let mut object = Object::new();
        set_term(&mut object, ["activity_id", "activity_name"], activity);
        object.nest("actor", |object| {
            self.add_decision(object);
            object.nest("user", |user| describe_user(user, actor.get("id"), actor_type));
        });
        set_term(&mut object, ["category_uid", "category_name"], Class::CATEGORY);
        set_term(&mut object, ["class_uid", "class_name"], class.term());
        object.set("message", self.render_message(actor_name));
        object.nest("metadata", |metadata| {
            metadata.set("correlation_uid", event.get("request_id"));
            metadata.set("event_code", event.get("event"));
            metadata.set("log_name", self.tenant.environment.as_str());
            metadata.set("original_time", event.get("at"));
            metadata.nest("product", |product| {
                product.set("name", PRODUCT);
                product.set("vendor_name", PRODUCT);
            });
            metadata.set("sequence", event.get("seq"));
            metadata.set("tenant_uid", self.org);
            metadata.set("uid", event.get("id"));
            metadata.set("version", VERSION);
        });
        set_term(&mut object, ["severity_id", "severity"], severity);
        object.nest("src_endpoint", |endpoint| endpoint.set("ip", actor.get("address")));
        set_term(&mut object, ["status_id", "status"], status);
        object.set("status_detail", error.get("detail").or_else(|| data.get("reason")));
        object.set("time", time);
        object.set("type_name", type_name);
        object.set("type_uid", type_uid);
        Ok(object)
    }

    /// Renders the mapping's message template with this event's fields, after the actor's name.
    fn render_message(&self, actor_name: String) -> String {
        let mut message = actor_name + " ";
        // Literal text and field names alternate.
        for (index, part) in self.mapping.template.split(['{', '}']).enumerate() {
            if index % 2 == 0 {
                message.push_str(part);
            } else if let Some(value) = scalar_to_string(self.get(&[part])) {
                message.push_str(&value);
            }
        }
        message + "."
    }

    /// Adds the requesting agent and the denying policy to the actor.
    fn add_decision(&self, actor: &mut Object<'_>) {
        let Mapping { class, activity, status, .. } = *self.mapping;
        if !matches!(class, Class::EntityManagement(_))
            && matches!(activity, activity::LOGON | activity::ASSIGN_PRIVILEGES)
        {
            actor.set("app_uid", self.event.get("agent_id"));
        }

        if matches!(class, Class::Authentication) && status == status::FAILURE {
            let mut denial = json!({ "decision": "Denied" });
            if let Some(policy) = text(self.event.get("policy_id")) {
                denial["policy"] = json!({ "uid": policy });
            }
            actor.set("authorizations", [denial]);
        }
    }

    fn add_authentication(&self, object: &mut Object<'_>) {
        self.add_session(object);
        object.nest("service", |service| match self.get(&["target_service"]) {
            Some(name) if name.get() != r#""""# => service.set("name", name),
            _ => service.set("name", PRODUCT),
        });
        if self.get(&["grant_type"]).is_some() {
            set_term(object, ["auth_protocol_id", "auth_protocol"], OAUTH);
        }

        if self.mapping.status == status::FAILURE {
            if self.get(&["last_at"]).is_some() {
                object.set("count", self.get(&["count"]));
                object.set("start_time", parse_millis(self.get(&["first_at"])));
                object.set("end_time", parse_millis(self.get(&["last_at"])));
            }
            object.set("status_code", self.get(&["reason"]));
        }
    }

    fn add_authorization(&self, object: &mut Object<'_>) {
        self.add_session(object);
        // The OCSF class requires this list. It is empty for a revoked grant, which loses all its
        // privileges.
        match self.get(&["scope"]) {
            Some(scope) => object.set("privileges", scope),
            None => object.set("privileges", json!([])),
        }
        object.nest("dst_endpoint", |endpoint| endpoint.set("uid", self.get(&["resource_id"])));
    }

    /// Adds the token, session or grant, and the user it acts for.
    fn add_session(&self, object: &mut Object<'_>) {
        let subject = self.get(&["subject", "person_id", "agent_id"]);
        let is_agent = text(subject).is_some_and(|id| id.parse::<AgentId>().is_ok());
        let user_type = if is_agent { SERVICE } else { USER };
        object.nest("user", |user| describe_user(user, subject, user_type));

        if text(self.event.get("event")) != Some("token.denied") {
            object.nest("session", |session| {
                session.set("expiration_time", parse_millis(self.get(&["expires_at"])));
                session.set("issuer", self.get(&["issuer"]));
                session.set("uid", self.get(&["token_id", "session_id", "grant_id"]));
            });
        }
    }

    fn describe_entity(&self, object: &mut Object<'_>, entity: Entity) {
        self.identify_entity(object, entity);
        if let Some(attribute) = entity.attribute {
            object.nest(attribute, |object| self.identify_entity(object, entity));
        }
        set_term(object, ["type_id", "type"], entity.kind);
    }

    fn identify_entity(&self, object: &mut Object<'_>, entity: Entity) {
        let (_, kind_name) = entity.kind;
        let Some(id) = entity.id else { return object.set("name", kind_name) };
        object.set("name", self.get(&["name", "domain", "identifier", "issuer", "url"]));
        object.set("uid", scalar_to_string(self.get(&[id])));
    }

    /// Returns the whole event.
    fn unmapped(&self) -> serde_json::Result<Object<'a>> {
        let mut event = Object::new();
        for &(name, value) in &self.event.0 {
            if name == "data" {
                event.insert_object(name, self.unmapped_data()?);
            } else {
                event.insert(name, value);
            }
        }
        Ok(event)
    }

    /// Returns the event's data as serde_json writes it. That differs from the canonical form in
    /// some numbers and in the order of some names, but never in strings.
    fn unmapped_data(&self) -> serde_json::Result<Object<'a>> {
        let mut data = Object::new();
        for &(name, value) in &self.data.0 {
            if value.get().starts_with('"') {
                data.insert(name, value);
            } else {
                data.insert(name, serde_json::from_str::<Value>(value.get())?);
            }
        }
        Ok(data)
    }
}

/// Returns an actor's display name and OCSF user type.
fn describe_actor(actor: &Members<'_>) -> Option<(String, Term)> {
    let actor_type = text(actor.get("type"))?;
    let (name, user_type) = ACTORS[Actor::TYPES.iter().position(|known| *known == actor_type)?];

    let display_name = match scalar_to_string(actor.get("id")) {
        // The setup actor's id is just its type.
        Some(id) if id != actor_type => [name, &id].join(" "),
        _ => name.to_owned(),
    };
    Some((display_name, user_type))
}

fn describe_user(user: &mut Object<'_>, id: Option<&RawValue>, user_type: Term) {
    set_term(user, ["type_id", "type"], user_type);
    user.set("uid", id);
}

/// Sets a term's id and caption attributes.
fn set_term<'a>(object: &mut Object<'a>, [id_key, caption_key]: [&'a str; 2], (id, caption): Term) {
    object.set(caption_key, caption);
    object.set(id_key, id);
}

/// Returns a JSON string that has no escapes, such as an id or a timestamp.
fn text(value: Option<&RawValue>) -> Option<&str> {
    serde_json::from_str(value?.get()).ok()
}

/// Converts a JSON string or number to a string.
fn scalar_to_string(value: Option<&RawValue>) -> Option<String> {
    match serde_json::from_str(value?.get()) {
        Ok(Value::String(text)) => Some(text),
        Ok(Value::Number(number)) => Some(number.to_string()),
        _ => None,
    }
}

/// Converts an RFC 3339 timestamp to milliseconds since the Unix epoch.
fn parse_millis(time: Option<&RawValue>) -> Option<u64> {
    text(time).and_then(rfc3339::parse_ms)
}
