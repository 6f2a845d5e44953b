//! Reads the variables of conditions from a request.

use std::fmt;

use authrai_core::Version;
use chrono::DateTime;

use super::{
    cause::Cause,
    meter::Meter,
    value::{List, Value},
};
use crate::PolicyInput;

/// The cost of formatting an ID.
const ID_STEPS: u64 = 4;

/// `now`, or a field of `agent`, `person`, `request` or `call` other than `call.arguments`.
pub struct Variable {
    pub name: &'static str,
    /// A policy that reads the variable can be saved only once this version is active.
    pub added_in: Version,
    read: Reader,
}

enum Reader {
    /// Takes constant time and cannot fail.
    Plain(for<'a> fn(&PolicyInput<'a>) -> Value<'a>),
    Metered(MeteredReader),
}

type MeteredReader = for<'a> fn(&PolicyInput<'a>, &mut Meter) -> Result<Value<'a>, Cause>;

const fn plain(name: &'static str, read: for<'a> fn(&PolicyInput<'a>) -> Value<'a>) -> Variable {
    Variable { name, added_in: Version::FIRST, read: Reader::Plain(read) }
}

const fn metered(name: &'static str, read: MeteredReader) -> Variable {
    Variable { name, added_in: Version::FIRST, read: Reader::Metered(read) }
}

static VARIABLES: &[Variable] = &[
    plain("now", now),
    metered("agent.id", agent_id),
    plain("agent.name", |input| input.agent.name.as_str().into()),
    plain("agent.owner", |input| input.agent.owner.as_str().into()),
    plain("agent.description", |input| text(input.agent.description.as_deref())),
    plain("agent.model_provider", |input| text(input.agent.model_provider.as_deref())),
    plain("agent.model_name", |input| text(input.agent.model_name.as_deref())),
    plain("agent.framework", |input| text(input.agent.framework.as_deref())),
    plain("agent.metadata", |input| Value::Metadata(&input.agent.metadata)),
    metered("person.id", person_id),
    metered("person.roles", roles),
    metered("person.groups", groups),
    plain("request.scope", |input| Value::List(List::Texts(input.scope))),
    plain("request.ttl", |input| Value::Int(i64::try_from(input.ttl_s).unwrap_or(i64::MAX))),
    plain("request.target_service", |input| input.target_service.into()),
    plain("request.intent", |input| text(input.intent)),
    plain("request.signed", |input| Value::Bool(input.signed)),
    plain("request.grant_type", |input| input.origin.grant_type.into()),
    plain("request.client_auth", |input| input.origin.client_auth.into()),
    plain("request.trusted_issuer", |input| input.origin.trusted_issuer.as_str().into()),
    plain("request.delegation.depth", |input| Value::Int(input.origin.depth.into())),
    plain("request.delegation.subject", |input| input.origin.subject.as_str().into()),
    plain("request.delegation.parent_agent", |input| input.origin.parent_agent.as_str().into()),
    plain("call.tool", |input| text(input.call.map(|call| call.tool))),
];

/// Returns the variable with this full name, such as `agent.owner`.
pub fn named(name: &str) -> Option<&'static Variable> {
    VARIABLES.iter().find(|variable| variable.name == name)
}

impl Variable {
    /// Marks a variable that was added after the first release.
    #[allow(dead_code, reason = "the first release has no such variable")]
    const fn since(self, version: u32) -> Self {
        Self { added_in: Version::since(version), ..self }
    }

    pub fn read<'a>(&self, input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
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
    let ms = i64::try_from(input.now_ms).unwrap_or(i64::MAX);
    Value::Timestamp(DateTime::from_timestamp_millis(ms).unwrap_or(DateTime::UNIX_EPOCH).into())
}

fn agent_id<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    meter.charge(ID_STEPS)?;
    Ok(input.agent.id.to_string().into())
}

fn person_id<'a>(input: &PolicyInput<'a>, meter: &mut Meter) -> Result<Value<'a>, Cause> {
    meter.charge(ID_STEPS)?;
    Ok(input.person.map(|person| person.id.to_string()).unwrap_or_default().into())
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
