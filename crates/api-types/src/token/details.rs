//! `authorization_details` (RFC 9396), which describe the one call that a token allows.

use authrai_api_base::{
    extract::{Checked, fields::FieldErrors},
    problem::{ApiResult, Code, Problem, denial::hidden_tool, unknown_resource},
};
use authrai_call::{CallError, ToolCall};
use authrai_core::{
    State,
    call::Call,
    token::{Rejected, RequestRef, TokenRequest},
};
use authrai_json::Limits;
use authrai_protocol::limits::DETAILS_JSON;
use serde_json::{Value, json, value::RawValue};

use crate::schema;

/// The field and parameter name.
pub const FIELD: &str = "authorization_details";

/// Validates `authorization_details`. All routes apply the same limits, so details that were
/// accepted when a token was issued are also accepted when it is consumed.
pub fn read(value: Value, text: &str) -> Checked<ToolCall> {
    if !authrai_json::fits(&value, DETAILS_JSON) {
        let Limits { values, depth } = DETAILS_JSON;
        let rule = format!("must have at most {values} JSON values and {depth} levels");
        return Err(FieldErrors(vec![(String::new(), rule)]));
    }

    // A parsed value is far larger than its text, so free it before parsing again.
    drop(value);
    ToolCall::from_details(text).map_err(|error| FieldErrors(vec![(error.field, error.message)]))
}

/// Parses the form parameter.
///
/// # Errors
///
/// Describes the first error.
pub fn of_parameter(text: &str) -> ApiResult<ToolCall> {
    authrai_json::parse(text.as_bytes(), DETAILS_JSON).map_err(|error| {
        Problem::invalid_field(FIELD, format!("is not acceptable as JSON: {error}"))
    })?;
    ToolCall::from_details(text).map_err(|CallError { field, message }| {
        Problem::invalid_field(format!("{FIELD}{field}"), message)
    })
}

/// Converts a call for a response. Returns `None` if its arguments were not kept.
pub fn shown(call: &Call) -> Option<schema::AuthorizationDetails> {
    let arguments = call.arguments.as_deref()?;
    let tool = json!(call.tool);
    let call_id = match &call.call_id {
        Some(id) => format!(r#","call_id":{}"#, json!(id)),
        None => String::new(),
    };

    RawValue::from_string(format!(r#"[{{"type":{tool}{call_id},"arguments":{arguments}}}]"#))
        .ok()
        .map(schema::AuthorizationDetails)
}

/// Checks the request's call against its target and scopes.
///
/// # Errors
///
/// [`Code::UNKNOWN_RESOURCE`] if the target is not registered, or
/// [`Code::INVALID_AUTHORIZATION_DETAILS`] if the resource's list of tools rules the call out.
pub fn check(state: &State, request: &TokenRequest) -> ApiResult<()> {
    RequestRef::Token(request).check_call_is_specific()?;
    let Some(call) = &request.call else { return Ok(()) };
    let Some(agent) = state.agents.get(&request.agent) else { return Ok(()) };
    let tenant = agent.tenant;
    unknown_resource::check(state, tenant, &request.target_service)?;

    let Some(part) = RequestRef::Token(request).rejected_by_resource(state, tenant) else {
        return Ok(());
    };
    if let Some(message) = hidden_tool(state, tenant, RequestRef::Token(request)) {
        return Err(Code::INVALID_AUTHORIZATION_DETAILS.problem(message));
    }

    let name = &call.tool;
    let target = &request.target_service;
    let tool = state.resources.at(tenant, target).and_then(|resource| resource.tool(name));
    let message = match tool {
        Some(tool) if part == Rejected::Scope => {
            format!("The tool {name} needs the scope {}. Request it.", tool.scope)
        }
        _ => format!("{name} is not one of the tools that the resource {target} lists."),
    };
    Err(Code::INVALID_AUTHORIZATION_DETAILS.problem(message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_are_shown_as_they_were_sent() {
        for sent in [
            r#"[{"type":"a","arguments":{"to":{"iban":"\"x"},"id":18446744073709551617}}]"#,
            r#"[{"type":"a","arguments":{}}]"#,
            r#"[{"type":"a","call_id":"\"1","arguments":{"rate":1.50}}]"#,
        ] {
            let call = Call::new(of_parameter(sent).expect("valid"), [0; 16]);
            assert_eq!(serde_json::to_string(&shown(&call)).unwrap(), sent);
        }
    }

    #[test]
    fn the_field_and_the_parameter_accept_the_same_details() {
        let own = 2 + 2 * authrai_json::OBJECT_VALUES + 1;
        for (items, fits) in [(DETAILS_JSON.values - own, true), (DETAILS_JSON.values, false)] {
            let details = json!([{"type": "a", "arguments": {"items": vec![0; items]}}]);
            let text = details.to_string();
            assert_eq!(of_parameter(&text).is_ok(), fits, "{items}");
            assert_eq!(read(details, &text).is_ok(), fits, "{items}");
        }
    }
}
