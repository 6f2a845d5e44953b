//! A problem with one rule, before it is attributed to a policy or a resource.

use authrai_core::id::ResourceId;

use super::Level;

#[derive(Debug, Clone)]
pub struct Issue<'a> {
    pub level: Level,
    /// Whether this error was downgraded to a warning because the rule matches a hidden tool.
    pub is_excused: bool,
    /// The path within the rule, such as `tools[0]`. Empty for the whole rule.
    pub field: String,
    pub position: Option<(usize, usize)>,
    pub message: String,
    pub cause: Cause<'a>,
}

/// The reason for an issue, which is used to find the resource that is responsible for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause<'a> {
    /// The rule needs something that none of its resources has.
    Absence,
    MissingResource(ResourceId),
    /// The rule uses this resource's name instead of its identifier.
    ResourceName(ResourceId),
    /// The rule conflicts with the signatures of these tools. The list is sorted.
    Tools(Vec<(ResourceId, &'a str)>),
}

impl<'a> Issue<'a> {
    pub fn new(level: Level, field: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            level,
            is_excused: false,
            field: field.into(),
            position: None,
            message: message.into(),
            cause: Cause::Absence,
        }
    }

    pub fn warning(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new(Level::Warning, field, message)
    }

    pub fn at(self, position: Option<(usize, usize)>) -> Self {
        Self { position, ..self }
    }

    pub fn caused_by(self, cause: Cause<'a>) -> Self {
        Self { cause, ..self }
    }

    /// Whether the rule already had this error before the change, given its `earlier` issues. An
    /// error that was excused before the change counts as new.
    pub fn is_among(&self, earlier: &[Issue<'_>]) -> bool {
        let mut causes = earlier
            .iter()
            .filter(|other| other.level == Level::Error)
            .filter(|other| other.field == self.field && other.position == self.position)
            .map(|other| &other.cause);

        let Cause::Tools(tools) = &self.cause else {
            return causes.any(|cause| *cause == self.cause);
        };
        tools.iter().all(|tool| {
            causes.clone().any(|cause| match cause {
                Cause::Tools(earlier) => earlier.binary_search(tool).is_ok(),
                Cause::Absence | Cause::MissingResource(_) | Cause::ResourceName(_) => false,
            })
        })
    }
}
