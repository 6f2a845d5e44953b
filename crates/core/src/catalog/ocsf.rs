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

/// What happened. Each class has its own activities, and all have [`Activity::Other`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    Logon,
    Logoff,
    AssignPrivileges,
    Create,
    Read,
    Update,
    Delete,
    Enroll,
    Unenroll,
    Enable,
    Disable,
    Activate,
    Deactivate,
    Suspend,
    Resume,
    /// An activity that OCSF does not define, with our name for it.
    Other(&'static str),
}

impl Activity {
    pub const fn term(self) -> Term {
        match self {
            Self::Logon => (1, "Logon"),
            Self::Logoff => (2, "Logoff"),
            Self::AssignPrivileges => (1, "Assign Privileges"),
            Self::Create => (1, "Create"),
            Self::Read => (2, "Read"),
            Self::Update => (3, "Update"),
            Self::Delete => (4, "Delete"),
            Self::Enroll => (6, "Enroll"),
            Self::Unenroll => (7, "Unenroll"),
            Self::Enable => (8, "Enable"),
            Self::Disable => (9, "Disable"),
            Self::Activate => (10, "Activate"),
            Self::Deactivate => (11, "Deactivate"),
            Self::Suspend => (12, "Suspend"),
            Self::Resume => (13, "Resume"),
            Self::Other(name) => (OTHER, name),
        }
    }

    /// Returns the event type id and caption for this activity in `class`.
    pub fn event_type(self, class: Class) -> (u32, String) {
        let (class_id, class) = class.term();
        let (id, activity) = self.term();
        let activity = if id == OTHER { "Other" } else { activity };
        (class_id * 100 + id, format!("{class}: {activity}"))
    }
}

/// How much attention an event deserves on its own.
#[derive(Debug, Clone, Copy)]
pub enum Severity {
    /// Routine activity by agents and people.
    Informational,
    /// A rejection or an ordinary change.
    Low,
    /// A change that can widen access, revoke it broadly, or hide events.
    Medium,
    /// A sign of credential theft, or an action that affects trust in the whole cluster.
    High,
}

impl Severity {
    pub const fn term(self) -> Term {
        match self {
            Self::Informational => (1, "Informational"),
            Self::Low => (2, "Low"),
            Self::Medium => (3, "Medium"),
            Self::High => (4, "High"),
        }
    }
}

/// Whether the action succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Success,
    Failure,
}

impl Status {
    pub const fn term(self) -> Term {
        match self {
            Self::Success => (1, "Success"),
            Self::Failure => (2, "Failure"),
        }
    }
}

/// An event's OCSF classification.
#[derive(Debug, Clone, Copy)]
pub struct Mapping {
    pub class: Class,
    pub activity: Activity,
    pub severity: Severity,
    pub status: Status,
    /// The message template, which follows the actor's name. `{member}` is replaced with a field
    /// that the event always has. Only ids and numbers are used, so caller-controlled strings never
    /// appear in a message.
    pub template: &'static str,
}
