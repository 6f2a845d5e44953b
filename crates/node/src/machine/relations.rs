//! Compile-time checks of the relationships between limits.
//!
//! An item accepted by one limit must also fit every downstream limit. Making the limits equal is
//! not enough, because data grows along the way: an event is larger than its command, a reply wraps
//! the resource, and escaping lengthens strings. The cluster crate's `limits` module checks its own
//! relationships.

use authrai_audit::limits::AUDIT_ROW_MAX_BYTES;
use authrai_cluster::limits::{
    COMMAND_MAX_BYTES, QUERY_MAX_BYTES, RECORD_MAX_BYTES, RECORD_TAGS_MAX, REPLY_MAX_BYTES,
    TAG_MAX_BYTES,
};
use authrai_core::limits::{
    EVENT_MAX_BYTES, EVENT_TAG_MAX_BYTES, EVENT_TAGS_MAX, ITEM_MAX_BYTES, POLICY_MAX_BYTES,
    PROPOSED_MAX_BYTES, STORED_ITEM_MAX_BYTES, TOOLS_MAX_BYTES,
};

use crate::limits::{
    CALL_BODY_MAX_BYTES, CONFIGURATION_TEXT_BODY_MAX_BYTES, ENVIRONMENT_BODY_MAX_BYTES,
    FORWARDED_RESPONSE_MAX_BYTES,
};

/// An upper bound for the headers of a forwarded request or response, and for the framing of an
/// item.
const HEAD_MAX_BYTES: usize = 1024 * 1024;

// The proposal limit is stricter than the log's, and both are far stricter than the read limit.
const _: () = assert!(PROPOSED_MAX_BYTES <= COMMAND_MAX_BYTES);
const _: () = assert!(STORED_ITEM_MAX_BYTES >= 8 * COMMAND_MAX_BYTES);
// A stored item consists of one command plus later changes. A snapshot containing it must stay
// readable.
const _: () = assert!(STORED_ITEM_MAX_BYTES > 2 * 2 * PROPOSED_MAX_BYTES);
// A reply contains an item, or a stored reply with its encrypted secret.
const _: () = assert!(STORED_ITEM_MAX_BYTES + HEAD_MAX_BYTES < REPLY_MAX_BYTES);
// A stored reply has no limit of its own. It holds at most two items and its command's secret.
const _: () = assert!(4 * (2 * ITEM_MAX_BYTES + PROPOSED_MAX_BYTES) <= STORED_ITEM_MAX_BYTES);
// A non-voter must be able to forward any request that a voter accepts, and its response.
const _: () = assert!(CONFIGURATION_TEXT_BODY_MAX_BYTES + HEAD_MAX_BYTES < QUERY_MAX_BYTES);
const _: () = assert!(ENVIRONMENT_BODY_MAX_BYTES + HEAD_MAX_BYTES < QUERY_MAX_BYTES);
const _: () = assert!(CALL_BODY_MAX_BYTES + HEAD_MAX_BYTES < QUERY_MAX_BYTES);
const _: () = assert!(FORWARDED_RESPONSE_MAX_BYTES + HEAD_MAX_BYTES < QUERY_MAX_BYTES);
// A response may echo a command's contents, with worst-case escaping.
const _: () = assert!(FORWARDED_RESPONSE_MAX_BYTES >= 7 * PROPOSED_MAX_BYTES);
// Offline verification accepts any exported event, with room for reformatting.
const _: () = assert!(AUDIT_ROW_MAX_BYTES >= 8 * EVENT_MAX_BYTES);
// `State::decide` limits events and items to less than half the downstream limits.
const _: () = assert!(2 * EVENT_MAX_BYTES < RECORD_MAX_BYTES);
const _: () = assert!(EVENT_TAGS_MAX <= RECORD_TAGS_MAX);
const _: () = assert!(EVENT_TAG_MAX_BYTES <= TAG_MAX_BYTES);
const _: () = assert!(2 * ITEM_MAX_BYTES < STORED_ITEM_MAX_BYTES);
const _: () = assert!(2 * ITEM_MAX_BYTES < REPLY_MAX_BYTES);
// A policy update event contains both the old and new rules, with worst-case escaping.
const _: () = assert!(2 * 6 * POLICY_MAX_BYTES < EVENT_MAX_BYTES);
const _: () = assert!(2 * POLICY_MAX_BYTES < ITEM_MAX_BYTES);
// An item has room for a resource with all its tools.
const _: () = assert!(TOOLS_MAX_BYTES + 32 * 1024 <= ITEM_MAX_BYTES);
