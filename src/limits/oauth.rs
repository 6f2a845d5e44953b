//! Limits on OAuth requests, and on the documents that a node fetches from trusted issuers.

/// The longest body of an OAuth request.
pub const FORM_MAX_BYTES: usize = 64 * 1024;
/// The longest client assertion.
pub const ASSERTION_MAX_BYTES: usize = 16 * 1024;
/// Most scopes that a token request or an assertion names. A node compares each of one with each of the other.
pub const NAMED_SCOPES_MAX: usize = 256;

/// The longest query of an authorization request.
pub const AUTHORIZATION_QUERY_MAX_BYTES: usize = 8 * 1024;
/// The longest `state` of an authorization request.
pub const STATE_MAX_BYTES: usize = 2 * 1024;
/// The largest metadata document of a client.
pub const CLIENT_DOCUMENT_MAX_BYTES: usize = 5 * 1024;
/// The longest body of a registration.
pub const REGISTRATION_MAX_BYTES: usize = 8 * 1024;
/// The most values and levels in that body.
pub const REGISTRATION_JSON: authrai_token::json::Limits =
    authrai_token::json::Limits { values: 512, depth: 8 };
/// Most redirect URIs of a registration that a node looks at. Further ones are dropped.
pub const OFFERED_REDIRECT_URIS_MAX: usize = 20;

/// Most members of a JWK, known and unknown ones, in the description of the API.
pub const JWK_MEMBERS_MAX: usize = 16;
/// Longest member of a JWK in the description of the API.
pub const JWK_MEMBER_MAX_BYTES: usize = 4 * 1024;

/// Most items of an array in a token that a node compares with the required value. Further ones are ignored.
pub const CLAIM_ITEMS_MAX: usize = 256;

/// Longest time to fetch a document of another server.
pub const FETCH_TIMEOUT_S: u64 = 5;
/// Most characters of another server's answer that an error message repeats.
pub const FETCHED_QUOTE_MAX_CHARS: usize = 300;
/// Largest document of another server.
pub const FETCHED_MAX_BYTES: usize = 256 * 1024;
/// Most keys in a fetched document. Further ones are ignored.
pub const FETCHED_KEYS_MAX: usize = 100;
/// Shortest time for which a node keeps fetched keys.
pub const FETCHED_KEPT_MIN_S: u64 = 60;
/// Longest time for which a node keeps fetched keys before it fetches them again.
pub const FETCHED_KEPT_MAX_S: u64 = 86_400;
/// Further time for which a node uses fetched keys while it cannot fetch them again.
pub const FETCHED_STALE_MAX_S: u64 = 86_400;
/// Shortest time between two attempts to fetch the keys of one issuer.
pub const FETCH_AGAIN_S: u64 = 30;
/// Most fetched documents of each kind that a node keeps.
pub const FETCHED_DOCUMENTS_MAX: usize = 1_000;
/// Token requests of a node that wait for the keys of a trusted issuer. Further ones get a 503.
pub const FETCHES_WAITING_MAX: usize = 1_024;
/// The same for one organisation. Further ones get a 429.
pub const FETCHES_WAITING_PER_ORGANIZATION_MAX: usize = 128;

/// Most agents per environment whose failed authentications a node counts.
pub const FAILING_AGENTS_PER_TENANT_MAX: usize = 100;
/// How long a node waits for the other voters' counts of failed authentications.
pub const FAILURE_COUNTS_WAIT_MS: u64 = 2_000;
