//! The stored user attributes, and the discovery documents that describe them (RFC 7643, sections 5
//! to 7).

use serde_json::{Value, json};

use crate::limits;

/// The User schema's id.
pub const USER: &str = "urn:ietf:params:scim:schemas:core:2.0:User";

pub(super) const USER_NAME: &str = "userName";
pub(super) const EXTERNAL_ID: &str = "externalId";
pub(super) const ACTIVE: &str = "active";
pub(super) const PRIMARY: &str = "primary";

/// A user attribute or sub-attribute.
#[derive(Debug)]
pub(super) struct Attribute {
    pub name: &'static str,
    pub kind: Kind,
    description: &'static str,
}

/// An attribute's type.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    Text,
    Flag,
    /// An object with these sub-attributes.
    Object(&'static [Attribute]),
    /// A list of such objects.
    List(&'static [Attribute]),
}

const fn attribute(name: &'static str, kind: Kind, description: &'static str) -> Attribute {
    Attribute { name, kind, description }
}

/// All stored user attributes.
pub(super) const ATTRIBUTES: &[Attribute] = &[
    attribute(USER_NAME, Kind::Text, "The name that the provider uses to look up the user."),
    attribute(EXTERNAL_ID, Kind::Text, "The subject that the person signs in with."),
    attribute(ACTIVE, Kind::Flag, "Setting this to false suspends the person."),
    attribute("name", Kind::Object(NAME), "The parts of the person's name."),
    attribute("displayName", Kind::Text, "The display name."),
    attribute(
        "emails",
        Kind::List(EMAIL),
        "Email addresses. They are never used to link a person.",
    ),
];

const NAME: &[Attribute] = &[
    attribute("formatted", Kind::Text, "The full name."),
    attribute("familyName", Kind::Text, "The family name."),
    attribute("givenName", Kind::Text, "The given name."),
    attribute("middleName", Kind::Text, "The middle name."),
    attribute("honorificPrefix", Kind::Text, "A title before the name."),
    attribute("honorificSuffix", Kind::Text, "A title after the name."),
];

const EMAIL: &[Attribute] = &[
    attribute("value", Kind::Text, "The address."),
    attribute("display", Kind::Text, "The address, formatted for display."),
    attribute("type", Kind::Text, "The type of address, such as work."),
    attribute(PRIMARY, Kind::Flag, "Whether this is the preferred address."),
];

/// Finds an attribute by name, ignoring case (RFC 7643, section 2.1).
pub(super) fn find(attributes: &'static [Attribute], name: &str) -> Option<&'static Attribute> {
    attributes.iter().find(|attribute| attribute.name.eq_ignore_ascii_case(name))
}

/// Strips the User schema prefix from a name.
pub(super) fn unqualified(name: &str) -> &str {
    let Some((prefix, rest)) = name.split_at_checked(USER.len()) else { return name };
    if !prefix.eq_ignore_ascii_case(USER) {
        return name;
    }

    if rest.is_empty() { rest } else { rest.strip_prefix(':').unwrap_or(name) }
}

/// Finds an object's field by name, ignoring case.
pub(super) fn member<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object
        .as_object()?
        .iter()
        .find(|(key, _)| key.eq_ignore_ascii_case(name))
        .map(|(_, value)| value)
}

impl Attribute {
    /// Returns the sub-attributes of an object, or of each object in a list.
    pub fn parts(&self) -> &'static [Self] {
        match self.kind {
            Kind::Text | Kind::Flag => &[],
            Kind::Object(parts) | Kind::List(parts) => parts,
        }
    }

    fn describe(&self) -> Value {
        let is_key = self.name == USER_NAME;
        let mut description = json!({
            "name": self.name,
            "type": match self.kind {
                Kind::Text => "string",
                Kind::Flag => "boolean",
                Kind::Object(_) | Kind::List(_) => "complex",
            },
            "multiValued": matches!(self.kind, Kind::List(_)),
            "description": self.description,
            "required": is_key,
            "caseExact": false,
            "mutability": "readWrite",
            "returned": "default",
            "uniqueness": if is_key { "server" } else { "none" },
        });

        if !self.parts().is_empty() {
            description["subAttributes"] = self.parts().iter().map(Self::describe).collect();
        }
        description
    }
}

/// Returns the User schema for the service at `base`.
pub fn user_schema(base: &str) -> Value {
    // Every resource has an `externalId`, so no schema lists it (RFC 7643, section 3.1).
    let attributes = ATTRIBUTES.iter().filter(|attribute| attribute.name != EXTERNAL_ID);
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"],
        "id": USER,
        "name": "User",
        "description": "A person's account at an identity provider.",
        "attributes": attributes.map(Attribute::describe).collect::<Value>(),
        "meta": {"resourceType": "Schema", "location": format!("{base}/Schemas/{USER}")},
    })
}

/// Returns the service's only resource type.
pub fn user_type(base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
        "id": "User",
        "name": "User",
        "description": "A person's account at an identity provider.",
        "endpoint": "/Users",
        "schema": USER,
        "meta": {"resourceType": "ResourceType", "location": format!("{base}/ResourceTypes/User")},
    })
}

/// Returns which optional SCIM features the service supports.
pub fn features(base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "patch": {"supported": true},
        "bulk": {"supported": false, "maxOperations": 0, "maxPayloadSize": 0},
        "filter": {"supported": true, "maxResults": limits::PAGE_USERS_MAX},
        "changePassword": {"supported": false},
        "sort": {"supported": false},
        "etag": {"supported": false},
        "authenticationSchemes": [{
            "type": "oauthbearertoken",
            "name": "SCIM secret",
            "description": "The identity provider's SCIM secret, sent as a bearer token.",
            "primary": true,
        }],
        "meta": {
            "resourceType": "ServiceProviderConfig",
            "location": format!("{base}/ServiceProviderConfig"),
        },
    })
}
