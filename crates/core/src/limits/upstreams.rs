//! Limits on upstreams and personal accounts.

/// Maximum length of an upstream's URL, endpoint, client ID, scope or parameter.
pub const UPSTREAM_TEXT_MAX_CHARS: usize = 500;
/// Maximum extra parameters in an upstream's authorization request.
pub const UPSTREAM_PARAMETERS_MAX: usize = 16;
/// Maximum encrypted size of an account's tokens and registered client.
pub const ACCOUNT_SEALED_MAX_BYTES: usize = 32 * 1024;
/// How long a person has to sign in at an upstream.
pub const ACCOUNT_LINK_TTL_S: u64 = 600;
/// How often ticks look for accounts whose grant was revoked along with its person, agent or
/// resource.
pub const ACCOUNT_SWEEP_S: u64 = 1_800;
/// How long a node's exclusive claim to refresh an account lasts.
pub const REFRESH_CLAIM_S: u64 = 30;
/// Minimum interval between refreshes of one account, when they are triggered by a 401 response
/// from the upstream.
pub const FORCED_REFRESH_INTERVAL_S: u64 = 10;
/// Minimum time from storing an account's tokens to their scheduled refresh.
pub const REFRESH_INTERVAL_MIN_MS: u64 = 250;
/// Maximum number of times the one-second backoff doubles while refreshes keep failing.
pub const REFRESH_BACKOFF_DOUBLINGS_MAX: u8 = 6;
/// Maximum retry delay that an upstream can request after a failed refresh.
pub const REFRESH_BACKOFF_MAX_S: u64 = 300;
