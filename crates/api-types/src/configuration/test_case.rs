//! The `tests` section of configuration files. Only the CLI reads it: no node ever receives it.

use std::collections::BTreeSet;

use authrai_api_base::extract::{Checked, fields, request_body, rules};
use authrai_core::{
    Millis, Role,
    limits::{CHAIN_TOKENS_MAX, GROUP_MAX_CHARS, GROUPS_PER_PERSON_MAX},
};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::{
    agent::CreateAgent,
    limits::{TEST_NAME_MAX_CHARS, TEST_REPEATS_MAX, TEST_STEPS_MAX, TEST_TIME_MAX_MS, TESTS_MAX},
    name, schema, timestamp, token,
};

request_body! {
    /// The tests of a configuration.
    pub struct TestSection {
        /// Requests and their expected outcomes. `authrai check`, `plan` and `apply` run them
        /// locally. They are not stored.
        required tests: Vec<(TestRequest, Test)> as Vec<Test> = rules::array(0..=TESTS_MAX, fields::object),
    }
}

request_body! {
    /// A call or a token request, and its expected outcome.
    pub struct Test {
        /// A description of what the test checks.
        required name: String as String = rules::text(1..=TEST_NAME_MAX_CHARS),
        /// The expected outcome.
        required expect: Outcome as Outcome = rules::one_of(Outcome::ALL, Outcome::as_str),
        /// Whether the outcome must come from a rule that cannot be evaluated. Defaults to false.
        optional error: bool,
        /// Requests to make first, in order. They count against budgets.
        optional before: Vec<(TestRequest, EarlierRequest)> as Vec<EarlierRequest> =
            rules::array(0..=TEST_STEPS_MAX, fields::object),
    }
}

request_body! {
    /// A request that runs before the test's main request, and inherits omitted fields from it.
    pub struct EarlierRequest {
        /// How many times the request is made. Defaults to 1.
        #[schema(minimum = 1, maximum = 10000)]
        optional repeat: u64 as u64 = rules::integer(1..=TEST_REPEATS_MAX, ""),
        /// The expected outcome of each repetition. Defaults to `allowed`.
        optional expect: Outcome as Outcome = rules::one_of(Outcome::ALL, Outcome::as_str),
    }
}

request_body! {
    /// A call if it has a `tool`, and otherwise a token request.
    #[derive(Clone)]
    pub struct TestRequest {
        /// The name of a resource in the files. Required for a call, and with a `person`.
        optional resource: String as schema::Reference = name,
        /// The tool to call.
        optional tool: String as schema::ToolName = rules::string,
        /// The call's arguments. By default, there are none.
        optional arguments: Value as schema::Arguments = Ok,
        /// The scopes to request. A call needs them only if its resource does not list its tools.
        optional scope: Vec<String> as schema::Scopes = token::scopes(1),
        /// Instead of `resource`, the literal target of a token request. Defaults to `any`.
        optional target_service: String as schema::TargetService = token::target_service,
        /// The agent that makes the request. Defaults to one that the files do not mention.
        optional agent: TestAgent as TestAgent = agent,
        /// The agents that held the token before `agent`, earliest first.
        optional delegated_by: Vec<TestAgent> as Vec<TestAgent> =
            rules::array(0..=CHAIN_TOKENS_MAX - 1, agent),
        /// The person whose consent the agent acts on. By default, there is none.
        optional person: TestPerson as TestPerson = fields::object,
        /// The time of the request. Defaults to 2026-07-01T12:00:00Z, a Wednesday.
        optional time: Millis as schema::Timestamp = time,
        /// Who requests the token, if there is no `person`. Defaults to `api_key`.
        optional source: TestSource as TestSource = rules::one_of(TestSource::ALL, TestSource::as_str),
        /// The token's lifetime, in seconds. Defaults to 300.
        optional ttl: u64 as schema::TtlSeconds = token::ttl,
        /// The token's stated purpose.
        optional intent: String as schema::Intent = token::intent,
        /// Whether the agent signs its token request. Defaults to its `require_signature`.
        optional signed: bool,
        /// Whether the request deliberately has a tool, an argument or a scope that its resource
        /// does not list. Without this, such a name is reported as a mistake in the test.
        optional unlisted: bool,
    }
}

request_body! {
    /// A person in a test. Entries with identical fields refer to the same person.
    #[derive(Clone, PartialEq, Eq)]
    pub struct TestPerson {
        /// Tells people apart, for budgets with `per: person`.
        optional name: String as schema::Name = name,
        /// The person's groups. By default, there are none.
        optional groups: Vec<String> as schema::PersonGroups =
            rules::set(0..=GROUPS_PER_PERSON_MAX, rules::text(1..=GROUP_MAX_CHARS)),
        /// Whether the identity provider failed to send the groups. Defaults to false.
        optional groups_unknown: bool,
        /// The person's roles. Defaults to `member`.
        optional roles: Vec<Role> as schema::FirstRoles =
            rules::set(1..=Role::ALL.len(), rules::one_of(Role::ALL, Role::as_str)),
    }
}

impl TestPerson {
    /// Returns the person's roles, of which there is at least one.
    pub fn role_set(&self) -> BTreeSet<Role> {
        self.roles.as_deref().unwrap_or(&[Role::Member]).iter().copied().collect()
    }
}

/// The name of an agent in the configuration files, or an inline agent definition.
#[derive(Debug, Clone, Serialize, ToSchema)]
#[serde(untagged)]
pub enum TestAgent {
    /// An agent's name or ID.
    Named(String),
    /// An agent that exists only in this test, with the fields of an entry in `agents`.
    #[schema(value_type = CreateAgent)]
    Described(Value),
}

fn agent(value: Value) -> Checked<TestAgent> {
    if !value.is_object() {
        return name(value).map(TestAgent::Named);
    }

    fields::object::<CreateAgent>(value.clone())?;
    Ok(TestAgent::Described(value))
}

fn time(value: Value) -> Checked<Millis> {
    let at = timestamp(value)?;
    if at > TEST_TIME_MAX_MS {
        return Err("must be before the year 2100".into());
    }
    Ok(at)
}

/// Who requests a token: a service with an API key, or the agent with its client credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TestSource {
    ApiKey,
    Agent,
}

impl TestSource {
    const ALL: [Self; 2] = [Self::ApiKey, Self::Agent];

    const fn as_str(self) -> &'static str {
        match self {
            Self::ApiKey => "api_key",
            Self::Agent => "agent",
        }
    }
}

/// What happens to a request. `pending` means that it needs approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Allowed,
    Denied,
    Pending,
    Throttled,
}

impl Outcome {
    const ALL: [Self; 4] = [Self::Allowed, Self::Denied, Self::Pending, Self::Throttled];

    /// Returns the value of `expect`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Allowed => "allowed",
            Self::Denied => "denied",
            Self::Pending => "pending",
            Self::Throttled => "throttled",
        }
    }
}
