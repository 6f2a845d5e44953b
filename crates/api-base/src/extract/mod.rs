//! Extractors that validate and bound a request's body, query and path.

pub mod body;
pub mod body_limits;
pub mod fields;
pub mod idempotency;
pub mod pagination;
pub mod query;
pub mod reply;
pub mod rules;
pub mod signed;
pub mod unknown_parameters;

// Re-export the items that most handlers and DTOs need.
pub use body::{Json, OptionalBody};
pub use fields::{Checked, Fields, FromFields, request_body};
pub use pagination::{List, Page};
pub use query::{FromQuery, Parameters, Query, query_parameters};
pub use reply::{Id, Ids, LOG_INDEX, PathId, Reply, WriteResult};
