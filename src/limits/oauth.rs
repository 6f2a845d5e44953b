//! Limits of OAuth: clients, resources, trusted issuers and delegation.

/// The longest remaining lifetime of a client assertion, in seconds (RFC 7523, section 3). Some libraries
/// sign for an hour.
pub const ASSERTION_TTL_MAX_S: u64 = 3_600;
/// The longest body of an OAuth request.
pub const FORM_MAX_BYTES: usize = 64 * 1024;
/// The longest client assertion.
pub const ASSERTION_MAX_BYTES: usize = 16 * 1024;
/// Most scopes that a token request or an assertion names. A node compares each of one with each of the other.
pub const NAMED_SCOPES_MAX: usize = 256;

/// Most tokens in a chain, in which each derives from the previous one.
pub const CHAIN_TOKENS_MAX: usize = 8;
/// Most times that a token can change hands below the token of an agent.
pub const DELEGATION_DEPTH_MAX: u8 = 8;
/// The same for an agent that sets no number.
pub const DELEGATION_DEPTH_DEFAULT: u8 = 3;
/// Most derived tokens that the answer to a revocation counts, and most origins that the revocation of
/// an agent's tokens examines for its count.
pub const DERIVED_COUNTED_MAX: usize = 1_000;

/// Most keys of an agent in addition to its Ed25519 key.
pub const AGENT_KEYS_MAX: usize = 4;
/// Most members of a JWK, known and unknown ones, in the description of the API.
pub const JWK_MEMBERS_MAX: usize = 16;
/// Longest member of a JWK in the description of the API.
pub const JWK_MEMBER_MAX_BYTES: usize = 4 * 1024;

/// Most protected resources of one organisation in one environment.
pub const RESOURCES_PER_TENANT_MAX: usize = 1_000;
/// Most scopes of a protected resource.
pub const RESOURCE_SCOPES_MAX: usize = 100;
/// Longest URL of a resource's documentation.
pub const DOCUMENTATION_URL_MAX_CHARS: usize = 500;

/// Most trusted issuers of one organisation in one environment.
pub const TRUSTED_ISSUERS_PER_TENANT_MAX: usize = 100;
/// Most keys that the record of a trusted issuer has.
pub const TRUSTED_KEYS_MAX: usize = 20;
/// Most accepted audiences of a trusted issuer.
pub const AUDIENCES_MAX: usize = 4;
/// Longest URL of an issuer or of its keys, and longest audience.
pub const ISSUER_MAX_CHARS: usize = 500;
/// Highest age of a foreign token that a trusted issuer can allow: a year.
pub const FOREIGN_TOKEN_AGE_MAX_S: u64 = 31_536_000;
/// The highest age of a foreign token if the trusted issuer sets none.
pub const FOREIGN_TOKEN_AGE_DEFAULT_S: u64 = 3_600;
/// Seconds by which the clock of a trusted issuer can differ.
pub const FOREIGN_SKEW_S: u64 = 60;
/// Longest remaining lifetime of a foreign token that works once, because the state remembers it.
pub const SINGLE_USE_TTL_MAX_S: u64 = 3_600;
/// Longest `sub` of a foreign token.
pub const SUBJECT_MAX_BYTES: usize = 1_024;
/// Most identities of one agent.
pub const IDENTITIES_PER_AGENT_MAX: usize = 20;
/// Most identities at one trusted issuer, all of which a token without `client_id` is compared with.
pub const IDENTITIES_PER_ISSUER_MAX: u64 = 10_000;
/// Most claims of an identity.
pub const IDENTITY_CLAIMS_MAX: usize = 10;
/// Most items of an array in a token that a node compares with the required value. Further ones are ignored.
pub const CLAIM_ITEMS_MAX: usize = 256;
/// Most `*` in the required value of a claim.
pub const CLAIM_STARS_MAX: usize = 4;
/// Longest name of a claim, and longest required value.
pub const CLAIM_MAX_CHARS: usize = 500;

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
/// Most issuers whose keys a node keeps.
pub const FETCHED_ISSUERS_MAX: usize = 1_000;
/// Token requests of a node that wait for the keys of a trusted issuer. Further ones get a 503.
pub const FETCHES_WAITING_MAX: usize = 1_024;
/// The same for one organisation. Further ones get a 429.
pub const FETCHES_WAITING_PER_ORGANIZATION_MAX: usize = 128;
