//! The DTO of a measured round trip between two nodes.

use serde::Serialize;
use utoipa::ToSchema;

/// The shortest of the last five round trips from a member to a voter.
#[derive(Debug, Serialize, ToSchema)]
pub struct RoundTrip {
    /// The id of the voter.
    pub to: u64,
    /// The time from a request to its answer.
    #[schema(examples(1250))]
    pub microseconds: u64,
}
