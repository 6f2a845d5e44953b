//! The variables available to conditions: their shapes, and how to read them from a request.

use std::fmt;

use authrai_call::TOOL_MAX_BYTES;
use authrai_core::{Role, Version, limits, policy::Rule, rfc3339};

use super::{
    arguments,
    cause::Cause,
    meter::Meter,
    shape::Shape,
    value::{List, Value},
};
use crate::PolicyInput;

/// The cost of formatting an ID.
const ID_STEPS: u64 = 4;

pub const ARGUMENTS: &str = "call.arguments";

/// Where an expression is used, which determines its variables and its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The condition of a token rule.
    Token,
    /// The condition of a call rule.
    Call,
    /// The cost of a call.
    Cost,
}

impl Stage {
    /// Rejects a field that is not available at this stage.
    pub(super) fn check_field(self, record: &str, field: &str) -> Result<(), String> {
        match (self, record, field) {
            (Self::Token, "call", _) => {
                Err("`call` is only available to call rules; add `tools` to this rule".to_owned())
            }
            (Self::Call | Self::Cost, "request", "target_service") => Err(
                "`request.target_service` is only available to token rules; select the resource \
                 with this rule's `resources`"
                    .to_owned(),
            ),
            (Self::Call | Self::Cost, "request", "scope") => Err(
                "`request.scope` is only available to token rules; select tools with this rule's \
                 `tools` and `scopes`"
                    .to_owned(),
            ),
            (Self::Call | Self::Cost, "request", _) => Err(format!(
                "`request.{field}` is only available to token rules; a rule with `tools` sees \
                 only request.delegation"
            )),
            _ => Ok(()),
        }
    }
}

/// `now`, or a field of `agent`, `person`, `request` or `call`.
pub struct Variable {
    pub name: &'static str,
    pub shape: LazyShape,
    /// Whether `has()` tests that the value is not empty, as for strings in CEL messages. Every
    /// variable is always present, so `!has(…)` would otherwise never match.
    pub is_optional: bool,
    /// A policy that reads the variable can be saved only once this version is active.
    pub added_in: Version,
    read: Reader,
}

enum Reader {
    /// Takes constant time and cannot fail.
    Plain(PlainReader),
    Metered(MeteredReader),
}

type LazyShape = fn() -> Shape;
type PlainReader = for<'a> fn(&PolicyInput<'a>) -> Value<'a>;
type MeteredReader = for<'a> fn(&PolicyInput<'a>, &mut Meter) -> Result<Value<'a>, Cause>;

const fn plain(name: &'static str, shape: LazyShape, read: PlainReader) -> Variable {
    let read = Reader::Plain(read);
    Variable { name, shape, is_optional: false, added_in: Version::FIRST, read }
}

const fn metered(name: &'static str, shape: LazyShape, read: MeteredReader) -> Variable {
    let read = Reader::Metered(read);
    Variable { name, shape, is_optional: false, added_in: Version::FIRST, read }
}

const BOOL: LazyShape = || Shape::Bool;
const INT: LazyShape = || Shape::Int;
const ID: LazyShape = || Shape::Text(limits::NAME_MAX_CHARS as u64);
const NAME: LazyShape = || Shape::text_of_chars(limits::NAME_MAX_CHARS);
const TEXT: LazyShape = || Shape::text_of_chars(limits::DESCRIPTION_MAX_CHARS);
const TARGET: LazyShape = || Shape::text_of_chars(limits::TARGET_SERVICE_MAX_CHARS);
const INTENT: LazyShape = || Shape::text_of_chars(limits::INTENT_MAX_CHARS);
const ISSUER: LazyShape = || Shape::text_of_chars(limits::ISSUER_MAX_CHARS);
const TOOL: LazyShape = || Shape::Text(TOOL_MAX_BYTES as u64);
const JSON: LazyShape = || Shape::json(limits::NOMINAL_ARGUMENTS_BYTES);
const ROLES: LazyShape = || Shape::texts(Role::ALL.len(), limits::NAME_MAX_CHARS as u64);
const GROUP: Shape = Shape::text_of_chars(limits::GROUP_MAX_CHARS);
const GROUPS: LazyShape = || Shape::texts(limits::GROUPS_PER_PERSON_MAX, GROUP.bytes());

pub static VARIABLES: &[Variable] = &[
    plain("now", || Shape::Timestamp, now),
    metered("agent.id", ID, agent_id),
    plain("agent.name", NAME, |input| input.agent.name.as_str().into()),
    plain("agent.owner", NAME, |input| input.agent.owner.as_str().into()),
    plain("agent.description", TEXT, |input| text(input.agent.description.as_deref())).optional(),
    plain("agent.model_provider", TEXT, |input| text(input.agent.model_provider.as_deref()))
        .optional(),
    plain("agent.model_name", TEXT, |input| text(input.agent.model_name.as_deref())).optional(),
    plain("agent.framework", TEXT, |input| text(input.agent.framework.as_deref())).optional(),
    plain("agent.metadata", Shape::metadata, |input| Value::Metadata(&input.agent.metadata)),
    metered("person.id", ID, person_id).optional(),
    metered("person.roles", ROLES, roles).optional(),
    metered("person.groups", GROUPS, groups).optional(),
    plain("request.scope", Shape::scopes, |input| Value::List(List::Texts(input.scope))),
    plain("request.ttl", INT, |input| Value::Int(i64::try_from(input.ttl_s).unwrap_or(i64::MAX))),
    plain("request.target_service", TARGET, |input| input.target_service.into()),
    plain("request.intent", INTENT, |input| text(input.intent)).optional(),
    plain("request.signed", BOOL, |input| Value::Bool(input.signed)),
    plain("request.grant_type", ID, |input| input.origin.grant_type.into()).optional(),
    plain("request.client_auth", ID, |input| input.origin.client_auth.into()),
    plain("request.trusted_issuer", ISSUER, |input| input.origin.trusted_issuer.as_str().into())
        .optional(),
    plain("request.delegation.depth", INT, |input| Value::Int(input.origin.depth.into())),
    plain("request.delegation.subject", ID, |input| input.origin.subject.as_str().into())
        .optional(),
    plain("request.delegation.parent_agent", ID, |input| input.origin.parent_agent.as_str().into())
        .optional(),
    plain("call.tool", TOOL, |input| text(input.call.map(|call| call.tool))),
    metered(ARGUMENTS, JSON, |input, _| arguments::of_call(input)),
];

/// Returns the variable with this full name, such as `agent.owner`.
pub fn named(name: &str) -> Option<&'static Variable> {
    VARIABLES.iter().find(|variable| variable.name == name)
}

/// Returns the fields of a record such as `agent` or `request.delegation`, or `None` for any other
/// name.
pub fn fields_of(record: &str) -> Option<Vec<&'static str>> {
    let mut fields: Vec<_> = VARIABLES
        .iter()
        .filter_map(|variable| variable.name.strip_prefix(record)?.strip_prefix('.'))
        .filter_map(|path| path.split('.').next())
        .collect();
    fields.dedup();
    (!fields.is_empty()).then_some(fields)
}

impl Variable {
    const fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Marks a variable that was added after the first release.
    #[allow(dead_code, reason = "the first release has no such variable")]
    const fn since(self, version: u32) -> Self {
        Self { added_in: Version::since(version), ..self }
    }

    pub fn read<'a>(&self, input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
        if input.is_recheck && Rule::TOKEN_REQUEST_VARIABLES.contains(&self.name) {
            return Err(Cause::NotRecorded);
        }

        match self.read {
            Reader::Plain(read) => Ok(read(input)),
            Reader::Metered(read) => read(input, meter),
        }
    }
}

impl fmt::Debug for Variable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

fn text(value: Option<&str>) -> Value<'_> {
    value.unwrap_or_default().into()
}

fn now<'a>(input: &PolicyInput<'a>) -> Value<'a> {
    Value::Timestamp(rfc3339::to_utc(input.now_ms))
}

fn agent_id<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    meter.charge(ID_STEPS)?;
    Ok(input.agent.id.to_string().into())
}

fn person_id<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    meter.charge(ID_STEPS)?;
    Ok(input.person.map_or_default(|person| person.id.to_string()).into())
}

fn roles<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    let Some(person) = input.person else { return Ok(Value::List(List::Texts(&[]))) };

    meter.charge(person.roles.len() as u64)?;
    Ok(person.roles.iter().map(|role| Value::from(role.as_str())).collect())
}

fn groups<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    let Some(person) = input.person else { return Ok(Value::List(List::Texts(&[]))) };
    let groups = person.groups.as_ref().map_err(|reason| Cause::UnknownGroups(*reason))?;

    meter.charge(groups.len() as u64)?;
    Ok(groups.iter().map(|group| Value::from(group.as_str())).collect())
}
