//! DTOs for batches of tool calls.

use std::fmt;

use authrai_api_base::{
    extract::{request_body, rules},
    limits::CALL_BATCH_MAX,
    problem::{ApiResult, FieldError, Problem},
};
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, SeqAccess, Visitor},
};
use serde_json::{Value, value::RawValue};
use utoipa::ToSchema;

use super::{
    call::{CallDecision, DecideCall},
    schema,
};

request_body! {
    /// Up to 100 calls to decide, in at most 256 KiB.
    pub struct DecideCallBatch {
        /// The calls, each with its caller's token.
        #[schema(min_items = 1, max_items = 100)]
        required calls: Vec<Value> as Vec<BatchedCall> = rules::array(1..=CALL_BATCH_MAX, Ok),
    }
}

impl DecideCallBatch {
    /// Splits a body into its unparsed items. Returns `None` if the envelope is invalid.
    pub fn split(body: &[u8]) -> Option<Vec<&RawValue>> {
        let json = str::from_utf8(body).ok()?;
        let Envelope { calls: Items(items) } = from_object(json)?;
        Some(items)
    }
}

/// A call and its caller's token.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BatchedCall {
    /// The caller's access token.
    #[schema(value_type = schema::TokenText)]
    pub token: String,
    /// The body of `POST /v1/calls`, in at most 16 KiB.
    #[schema(value_type = DecideCall)]
    pub call: Box<RawValue>,
}

impl BatchedCall {
    /// Reads an item's token, and leaves its call unparsed.
    ///
    /// # Errors
    ///
    /// A 422 that never echoes the item, since any part of it may contain a token.
    pub fn parse(item: &RawValue) -> ApiResult<Self> {
        from_object(item.get()).ok_or_else(|| {
            let rule = "must contain objects with exactly one token, as a string, and one call";
            Problem::invalid_field("calls", rule)
        })
    }
}

/// Deserializes a struct, but only from a JSON object. By default, serde also accepts an array of
/// the field values.
fn from_object<'a, T: Deserialize<'a>>(json: &'a str) -> Option<T> {
    if !json.trim_ascii_start().starts_with('{') {
        return None;
    }
    serde_json::from_str(json).ok()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'a> {
    #[serde(borrow)]
    calls: Items<'a>,
}

/// Between one and [`CALL_BATCH_MAX`] items. Parsing stops as soon as there are too many.
struct Items<'a>(Vec<&'a RawValue>);

impl<'de: 'a, 'a> Deserialize<'de> for Items<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let items = deserializer.deserialize_seq(ItemsVisitor)?;
        Ok(Self(items))
    }
}

struct ItemsVisitor;

impl<'de> Visitor<'de> for ItemsVisitor {
    type Value = Vec<&'de RawValue>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "1 to {CALL_BATCH_MAX} calls")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while items.len() <= CALL_BATCH_MAX
            && let Some(item) = array.next_element::<&'de RawValue>()?
        {
            items.push(item);
        }

        if !(1..=CALL_BATCH_MAX).contains(&items.len()) {
            return Err(A::Error::invalid_length(items.len(), &self));
        }
        Ok(items)
    }
}

/// The results of a batch of calls.
#[derive(Debug, Serialize, ToSchema)]
pub struct BatchDecisions<'a> {
    /// One result per call, in the same order.
    pub results: Vec<BatchDecision<'a>>,
}

/// The result of one call in a batch. Run the tool only if its `decision` is `allowed`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "short-lived, and boxing would allocate")]
pub enum BatchDecision<'a> {
    /// The call was decided.
    Decided(CallDecision<'a>),
    /// The call failed.
    Failed(FailedCall),
}

/// A call in a batch that got an error instead of a decision.
#[derive(Debug, Serialize, ToSchema)]
pub struct FailedCall {
    /// The error.
    error: BatchedCallError,
}

/// Any error that `POST /v1/calls` can return, or `send_alone`.
#[derive(Debug, Serialize, ToSchema)]
pub struct BatchedCallError {
    /// The error's HTTP status code.
    #[schema(minimum = 400, maximum = 599)]
    status: u16,
    /// A stable, machine-readable error code.
    code: &'static str,
    /// A human-readable explanation of the error and how to fix it.
    detail: String,
    /// The call's invalid fields.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    errors: Vec<FieldError>,
    /// The number of seconds to wait before retrying.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    retry_after: Option<u32>,
}

impl From<Problem> for BatchDecision<'_> {
    fn from(problem: Problem) -> Self {
        let error = BatchedCallError {
            status: problem.code.status,
            code: problem.code.name,
            detail: problem.detail.into_owned(),
            errors: problem.errors,
            retry_after: problem.retry_after_s,
        };
        Self::Failed(FailedCall { error })
    }
}
