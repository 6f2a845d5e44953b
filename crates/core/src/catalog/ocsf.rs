//! The OCSF 1.8 terms that classify events, with their ids and captions.

/// The id and caption of an enum value.
pub type Term = (u32, &'static str);

/// The id for values that OCSF does not define. We supply our own caption.
const OTHER: u32 = 99;

/// A class in the "Identity & Access Management" category.
#[derive(Debug, Clone, Copy)]
pub enum Class {
    /// A user begins, uses or ends a session. Tokens count as sessions.
    Authentication,
    /// A user grants privileges to a session or revokes them.
    AuthorizeSession,
    /// An operation on this kind of entity.
    EntityManagement(Entity),
}

impl Class {
    pub const CATEGORY: Term = (3, "Identity & Access Management");

    pub const fn term(self) -> Term {
        match self {
            Self::Authentication => (3002, "Authentication"),
            Self::AuthorizeSession => (3003, "Authorize Session"),
            Self::EntityManagement(_) => (3004, "Entity Management"),
        }
    }
}

/// A kind of managed entity.
#[derive(Debug, Clone, Copy)]
pub struct Entity {
    pub kind: Term,
    /// The event field that holds the entity's id, or `None` for singletons.
    pub id: Option<&'static str>,
    /// The attribute that OCSF expects for this kind, if OCSF defines the kind.
    pub attribute: Option<&'static str>,
}

impl Entity {
    pub const USER: Self = Self::listed((2, "User"), "person_id", "user");
    pub const ORGANIZATION: Self = Self::listed((4, "Organization"), "organization_id", "org");
    pub const POLICY: Self = Self::listed((5, "Policy"), "policy_id", "policy");

    const fn listed(kind: Term, id: &'static str, attribute: &'static str) -> Self {
        Self { kind, id: Some(id), attribute: Some(attribute) }
    }

    /// Defines a custom kind whose entities are identified by the field `id`.
    pub const fn many(name: &'static str, id: &'static str) -> Self {
        Self { kind: (OTHER, name), id: Some(id), attribute: None }
    }

    /// Defines a custom singleton kind.
    pub const fn one(name: &'static str) -> Self {
        Self { kind: (OTHER, name), id: None, attribute: None }
    }
}

/// What happened. Each class has its own activities, and all have [`activity::other`].
pub mod activity {
    use crate::catalog::ocsf::{OTHER, Term};

    pub const LOGON: Term = (1, "Logon");
    pub const LOGOFF: Term = (2, "Logoff");
    pub const ASSIGN_PRIVILEGES: Term = (1, "Assign Privileges");
    pub const CREATE: Term = (1, "Create");
    pub const READ: Term = (2, "Read");
    pub const UPDATE: Term = (3, "Update");
    pub const DELETE: Term = (4, "Delete");
    pub const ENROLL: Term = (6, "Enroll");
    pub const UNENROLL: Term = (7, "Unenroll");
    pub const ENABLE: Term = (8, "Enable");
    pub const DISABLE: Term = (9, "Disable");
    pub const ACTIVATE: Term = (10, "Activate");
    pub const DEACTIVATE: Term = (11, "Deactivate");
    pub const SUSPEND: Term = (12, "Suspend");
    pub const RESUME: Term = (13, "Resume");

    /// Names an activity that OCSF does not define.
    pub const fn other(name: &'static str) -> Term {
        (OTHER, name)
    }
}

/// How much attention an event deserves on its own.
pub mod severity {
    use crate::catalog::ocsf::Term;

    /// Routine activity by agents and people.
    pub const INFORMATIONAL: Term = (1, "Informational");
    /// A rejection or an ordinary change.
    pub const LOW: Term = (2, "Low");
    /// A change that can widen access, revoke it broadly, or hide events.
    pub const MEDIUM: Term = (3, "Medium");
    /// A sign of credential theft, or an action that affects trust in the whole cluster.
    pub const HIGH: Term = (4, "High");
}

/// Whether the action succeeded.
pub mod status {
    use crate::catalog::ocsf::Term;

    pub const SUCCESS: Term = (1, "Success");
    pub const FAILURE: Term = (2, "Failure");
}

/// An event's OCSF classification.
#[derive(Debug, Clone, Copy)]
pub struct Mapping {
    pub class: Class,
    pub activity: Term,
    pub severity: Term,
    pub status: Term,
    /// The message template, which follows the actor's name. `{member}` is replaced with a field
    /// that the event always has. Only ids and numbers are used, so caller-controlled strings never
    /// appear in a message.
    pub template: &'static str,
}

impl Mapping {
    /// Returns the event type id and caption, which combine the class and the activity.
    pub fn event_type(&self) -> (u32, String) {
        let (class_id, class) = self.class.term();
        let (id, activity) = self.activity;
        let activity = if id == OTHER { "Other" } else { activity };
        (class_id * 100 + id, format!("{class}: {activity}"))
    }
}
