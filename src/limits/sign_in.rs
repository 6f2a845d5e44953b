//! Limits on the pages for people, and on sign-ins at identity providers.

/// Most characters of another party's text that a page shows.
pub const UNTRUSTED_MAX_CHARS: usize = 200;
/// Most characters of a problem that a page shows.
pub const PROBLEM_MAX_CHARS: usize = 1_500;
/// Most fields in the form of a page.
pub const FORM_FIELDS_MAX: usize = 300;

/// Time in which a person must come back from the identity provider.
pub const ATTEMPT_TTL_S: u64 = 600;
/// Most sign-ins that one browser has in progress. A further one replaces the oldest.
pub const ATTEMPTS_PER_BROWSER_MAX: usize = 3;
/// Longest path to return to after a sign-in.
pub const RETURN_TO_MAX_BYTES: usize = 2_800;
/// Largest compressed form of that path. Its cookie and the redirect to the provider must together fit into
/// the 4 KiB that nginx allows for a response's headers by default.
pub const RETURN_TO_PACKED_MAX_BYTES: usize = 2_100;
/// Longest `Location` header, for the same reason.
pub const LOCATION_MAX_BYTES: usize = 3_400;
/// Longest ID token.
pub const ID_TOKEN_MAX_BYTES: usize = 64 * 1024;
/// Longest client secret of an identity provider.
pub const CLIENT_SECRET_MAX_BYTES: usize = 1_024;
/// Longest authorization code of an identity provider.
pub const CODE_MAX_BYTES: usize = 8 * 1024;

/// Codes from one address that a node shows to a provider in a second, apart from those that it accepts.
pub const WRONG_CODES_PER_ADDRESS_PER_SECOND: u32 = 10;
/// The same for all addresses together. Beyond it, only an address without a wrong code gets through.
pub const WRONG_CODES_PER_PROVIDER_PER_SECOND: u32 = 30;

/// Most administrators that a page names to a person without a role.
pub const ADMINISTRATORS_NAMED_MAX: usize = 3;
/// Most people, the oldest first, among whom a node looks for them.
pub const ADMINISTRATORS_SEARCHED_MAX: usize = 1_000;
/// Most people without a SCIM user that the check of a provider lists.
pub const UNLINKED_PEOPLE_NAMED_MAX: usize = 100;
/// Most approvals of each status, the newest first, among which the page of an approval counts earlier answers.
pub const ANSWERS_SEARCHED_MAX: usize = 250;

/// How long a provider's check lists a failed sign-in or SCIM request.
pub const FAILURE_MEMORY_S: u64 = 24 * 3_600;
/// Most distinct causes that a node remembers per provider and topic.
pub const FAILURES_PER_TOPIC_MAX: usize = 4;
/// Most providers whose failures a node remembers.
pub const FAILING_PROVIDERS_MAX: usize = 1_000;
/// Most characters of a remembered cause.
pub const FAILURE_MAX_CHARS: usize = 500;
/// How long a check waits for the other voters' failures.
pub const FAILURES_WAIT_MS: u64 = 2_000;
