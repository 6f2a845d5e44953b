//! Limits on what input can become, on work that nobody has paid for, and on urgent requests.

use authrai_token::json::Limits;

/// The limits on the JSON of any body. The schema of a route gives it lower ones.
pub const BODY_JSON: Limits = Limits { values: 256 * 1024, depth: 32 };
/// Most values in the body of a route that needs no credential. A batch of verifications with the largest
/// `authorization_details` would have more.
pub const OPEN_BODY_VALUES_MAX: usize = 16 * 1024;
/// Values and levels that a body can have beyond those of its schema, after the values are doubled.
/// So a usual mistake gets the error of its field.
pub const BODY_JSON_MARGIN: Limits = Limits { values: 256, depth: 6 };
/// The limits on a document of another server.
pub const FETCHED_JSON: Limits = Limits { values: 8_192, depth: 16 };
/// Most parameters of a form or of a query string.
pub const PARAMETERS_MAX: usize = 256;

/// Largest body that is short work, which the threads that serve requests do themselves.
pub const SHORT_BODY_MAX_BYTES: usize = 128 * 1024;
/// The limits on the JSON of such a body.
pub const SHORT_BODY_JSON: Limits = Limits { values: 2_048, depth: 8 };
/// Most keys that are tried on one signature as short work.
pub const SHORT_KEYS_MAX: usize = 2;
/// Most bytes that are compared as short work: the length of a token, for each claim of each identity.
pub const SHORT_MATCH_MAX_BYTES: usize = 32 * 1024;

/// Most threads of a node for long work. They use at most half of the processors, but at least one.
pub const LONG_WORK_THREADS_MAX: usize = 4;
/// Requests of a node that wait for long work. Further ones get a 503.
pub const LONG_WORK_WAITING_MAX: usize = 2_048;
/// The same for one payer. Further ones get a 429.
pub const LONG_WORK_WAITING_PER_PAYER_MAX: usize = 256;
/// Longest time that a request waits for the turn of its payer. Then it gets a 429.
pub const LONG_WORK_WAIT_MAX_MS: u64 = 5_000;
/// After long work, its payer pauses for this many times the processor time that it took. So a payer
/// gets at most an eighth of one processor.
pub const LONG_WORK_PAUSE_FACTOR: u32 = 7;
/// Work that took less processor time than this causes no pause.
pub const LONG_WORK_MIN_US: u64 = 250;
/// The pause of a payer for each [`SHORT_BODY_MAX_BYTES`] of a body after the first ones.
pub const BODY_STEP_PAUSE_MS: u64 = 1;

/// Urgent requests that a caller can send to a node in a second, unless its plan allows more.
pub const URGENT_PER_SECOND_MIN: u32 = 100;
/// Urgent requests that a caller can send to a node in a minute while other callers of its tenant use
/// up the common rate.
pub const URGENT_RESERVED_PER_MINUTE: u32 = 100;
/// Urgent requests that a node without a vote has forwarded and that are not answered yet. Further
/// ones wait for their turn.
pub const URGENT_FORWARDED_MAX: usize = 256;
/// The same for one key, or for one network without a key.
pub const URGENT_FORWARDED_PER_CALLER_MAX: usize = 64;

/// Refusals for a rate or for unusable input that one network gets at once in a second. Further ones are delayed.
pub const REFUSALS_AT_ONCE_PER_SECOND: u32 = 100;
/// How long such a refusal is delayed, so that the client cannot repeat its request at once.
pub const REFUSAL_DELAY_MS: u64 = 500;
/// Delayed refusals of a node. Further ones are sent at once.
pub const REFUSALS_DELAYED_MAX: usize = 2_048;

/// Sign-ins, consents and refreshes that one person or one grant can cause at a node in a minute.
pub const OWN_WRITES_PER_MINUTE: u32 = 120;
/// The time for which the form of a page can be sent.
pub const FORM_TOKEN_TTL_S: u64 = 600;
