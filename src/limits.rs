//! The limits on requests and on the resources of a node. The name of each limit contains its unit.
//!
//! A request that exceeds a limit gets an error that names the limit. No limit applies silently.

mod admission;
mod audit;
mod connections;
mod idempotency;
mod oauth;
mod pages;
mod token_requests;
mod verification;
mod webhooks;

pub use admission::*;
pub use audit::*;
pub use connections::*;
pub use idempotency::*;
pub use oauth::*;
pub use pages::*;
pub use token_requests::*;
pub use verification::*;
pub use webhooks::*;

// These limits are defined with their formats, which other programs also read.
pub use crate::{
    json::JSON_INTEGER_MAX,
    signature::{NONCE_MAX_BYTES, NONCE_MIN_BYTES, SIGNATURE_HEADER_MAX_BYTES},
    token::{JWK_ID_MAX_BYTES, RSA_BYTES, TOKEN_MAX_BYTES, scope::SCOPE_MAX_BYTES},
};

/// Largest item that is read from the log, from a snapshot or from another node. Far larger than
/// any item that can be proposed, so every accepted item stays readable.
pub const STORED_ITEM_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Largest command that can be proposed, as the decoder counts it: 8 bytes for a length, and the
/// bytes of its type for a number. So many small parts count for more than their encoded size.
pub const PROPOSED_MAX_BYTES: usize = 1024 * 1024;

/// Largest request body.
pub const BODY_MAX_BYTES: usize = 1024 * 1024;
/// Most invalid fields that one error lists.
pub const FAULTS_NAMED_MAX: usize = 100;
/// How much of a body that is too large is read and discarded, so that the client can read the
/// answer.
pub const BODY_DRAIN_MAX_BYTES: usize = 8 * BODY_MAX_BYTES;
/// Longest time from the first byte of a request to its answer.
pub const REQUEST_TIMEOUT_S: u64 = 30;
/// Longest time for receiving the body of a request.
pub const BODY_TIMEOUT_S: u64 = 15;
/// Requests with an API key on one node that wait for a read-index round or for an index of the
/// log. Further ones get a 503. The limit for requests without a key is the same and separate.
pub const ROUND_WAITERS_MAX: usize = 4_096;
/// The same for one organisation. Further ones get a 429.
pub const ROUND_WAITERS_PER_ORGANIZATION_MAX: usize = 1_024;
/// Requests that a node without a vote has forwarded and that are not answered yet. Further ones
/// get a 503. The limit for requests without a key is the same and separate.
pub const FORWARDED_MAX: usize = 512;
/// The same for one organisation, or for one network without a key. Further ones get a 429.
pub const FORWARDED_PER_CLIENT_MAX: usize = 128;
/// How long a stopping node waits for running requests while it knows of no quorum: requests that
/// need one would not finish.
pub const STOP_WITHOUT_QUORUM_MS: u64 = 1_000;
/// The same while every other voter is stopping too.
pub const STOP_WITH_OTHERS_MS: u64 = 500;
/// How often a stopping node checks for a quorum and for the other voters.
pub const STOP_LOOK_EVERY_MS: u64 = 50;
/// How long a stopping node waits for its actors to finish their work.
pub const ACTORS_STOP_MAX_MS: u64 = 500;
/// How long a listener refuses new connections before it closes, so that connections in progress
/// are accepted.
pub const LISTENER_CLOSE_MS: u64 = 20;
/// How long a command can wait for its commit before the client gets a 503.
pub const PROPOSAL_DEADLINE_MS: u64 = 10_000;
/// Log lines that wait to be written. Further ones are dropped.
pub const LOG_LINES_WAITING_MAX: usize = 8_192;
/// How long a node waits for a blocked output before it continues or exits.
pub const OUTPUT_PATIENCE_MS: u64 = 1_500;
/// Largest node id.
pub const NODE_ID_MAX: u64 = 1_000_000;
/// How long a change of the membership or of the leader can take before the operator gets a 503.
pub const MEMBER_CHANGE_DEADLINE_MS: u64 = 15_000;
/// Commands in progress on one node. Further ones get a 503.
pub const COMMANDS_IN_FLIGHT_MAX: usize = 8_192;
/// Commands of one organisation in progress on one node. Further ones get a 429.
pub const COMMANDS_IN_FLIGHT_PER_ORGANIZATION_MAX: usize = 2_048;
/// Commands that one node has proposed and that are not committed yet. Further ones wait.
pub const COMMANDS_AT_THE_LOG_MAX: usize = 4_096;
/// The same for one organisation: the most commands in the log before the next one of another
/// organisation.
pub const COMMANDS_AT_THE_LOG_PER_ORGANIZATION_MAX: usize = 1_024;
/// Encoded bytes of a command that cost one more unit in the fair queue of the log.
pub const COMMAND_BYTES_PER_COST_UNIT: usize = 256;
/// API keys whose last use is remembered until the next report.
pub const KEY_USES_REMEMBERED_MAX: usize = 10_000;
/// Most of them in one command, so that the command does not delay others for long.
pub const KEY_USES_A_COMMAND_MAX: usize = 1_000;
/// Largest answer to a request that a node without a vote has forwarded.
pub const FORWARDED_ANSWER_MAX_BYTES: usize = 8 * 1024 * 1024;
/// How long a read can wait for `AuthRAI-Min-Index`.
pub const MIN_INDEX_WAIT_MS: u64 = 5_000;
/// Longest `X-Request-Id` that is accepted from a client.
pub const REQUEST_ID_MAX_BYTES: usize = 128;

/// Longest time in a request. RFC 3339 allows any number of digits after the seconds.
pub const TIMESTAMP_MAX_BYTES: usize = 64;
/// Longest name of an agent, an API key or an organisation, and longest owner.
pub const NAME_MAX_CHARS: usize = 100;
/// Longest description, and longest model or framework name.
pub const DESCRIPTION_MAX_CHARS: usize = 1_000;
/// Longest intent of a token.
pub const INTENT_MAX_CHARS: usize = 500;
/// Longest `target_service`.
pub const TARGET_SERVICE_MAX_CHARS: usize = 200;
/// Most entries in an agent's metadata.
pub const METADATA_ENTRIES_MAX: usize = 20;
/// Longest key in an agent's metadata.
pub const METADATA_KEY_MAX_CHARS: usize = 40;
/// Longest value in an agent's metadata.
pub const METADATA_VALUE_MAX_CHARS: usize = 500;

/// Most scopes in one token.
pub const SCOPES_MAX: usize = 64;
/// Time-to-live of a token whose request sets none.
pub const TTL_DEFAULT_S: u64 = 300;
/// Longest time-to-live of a token.
pub const TTL_MAX_S: u64 = 86_400;
/// Largest difference between a token's `iat` and the time of the log.
pub const ISSUED_AT_SKEW_MAX_S: u64 = 5;
/// How long a token's record is kept after its expiry, so that no revocation is forgotten early.
pub const EXPIRY_MARGIN_S: u64 = 60;
/// Most live tokens of one organisation in one environment.
pub const LIVE_TOKENS_PER_TENANT_MAX: u64 = 2_000_000;
/// Most live tokens in the cluster.
pub const LIVE_TOKENS_MAX: u64 = 5_000_000;
/// Most token records of one organisation in one environment, revoked tokens included.
pub const TOKEN_RECORDS_PER_TENANT_MAX: u64 = 2 * LIVE_TOKENS_PER_TENANT_MAX;
/// Most token records in the cluster, revoked tokens included.
pub const TOKEN_RECORDS_MAX: u64 = 2 * LIVE_TOKENS_MAX;
/// Most tokens that the thread that publishes a view frees itself. Larger views are freed by
/// another thread.
pub const FREED_HERE_MAX_TOKENS: u64 = 20_000;
/// Most expired records that one tick removes.
pub const PRUNE_BATCH_MAX: usize = 1_000;
/// Most approvals, and most webhook endpoints, among them: each takes longer than other records.
pub const PRUNE_BATCH_LARGE_MAX: usize = 100;

/// Most organisations.
pub const ORGANIZATIONS_MAX: usize = 100_000;
/// Most API keys of one organisation.
pub const API_KEYS_PER_ORGANIZATION_MAX: usize = 1_000;
/// Longest chain of API keys that each created the next one.
pub const API_KEY_GENERATIONS_MAX: usize = 8;
/// Most agents of one organisation in one environment.
pub const AGENTS_PER_TENANT_MAX: usize = 1_000_000;
/// How long a revoked agent stays on record.
pub const REVOKED_AGENT_RETENTION_S: u64 = 40 * 86_400;
/// From this encoded size on, the digest of an agent's attributes for policies is stored, so that a
/// token request does not take longer for a large agent.
pub const AGENT_DIGEST_KEPT_FROM_BYTES: usize = 2 * 1024;
/// Most operator keys.
pub const OPERATOR_KEYS_MAX: usize = 100;
/// Most signing keys that are kept, retired ones included.
pub const SIGNING_KEYS_MAX: usize = 10_000;
/// How long an invalidated secret is remembered, so that a repeated command cannot make it valid
/// again.
pub const RETIRED_SECRET_MEMORY_S: u64 = 60;
/// Most remembered secrets of one organisation. At the limit, the organisation gets no new secret.
pub const RETIRED_SECRETS_PER_ORGANIZATION_MAX: u64 = 100_000;
/// Most remembered secrets in the cluster.
pub const RETIRED_SECRETS_MAX: u64 = 1_000_000;
/// Longest time for which the old secret of a rotated API key stays valid.
pub const ROTATION_GRACE_MAX_S: u64 = 7 * 86_400;

/// Largest item that a command can add to the state, in its encoded form. A snapshot record can be
/// many times as large.
pub const ITEM_MAX_BYTES: usize = 256 * 1024;

/// Most policies of one organisation in one environment.
pub const POLICIES_PER_TENANT_MAX: usize = 1_000;
/// Largest policy, in its encoded form.
pub const POLICY_MAX_BYTES: usize = 64 * 1024;
/// Most changes of policies in one request.
pub const POLICY_CHANGES_MAX: usize = 1_000;
/// Largest total size of the policies that one request changes, in their encoded form.
pub const POLICY_CHANGES_MAX_BYTES: usize = 512 * 1024;
/// Most rules in one policy.
pub const RULES_MAX: usize = 100;
/// Highest priority of a policy.
pub const PRIORITY_MAX: u16 = 10_000;
/// Priority of a policy that sets none.
pub const PRIORITY_DEFAULT: u16 = 100;
/// Most patterns in one list of a rule.
pub const PATTERNS_MAX: usize = 64;
/// Longest pattern.
pub const PATTERN_MAX_BYTES: usize = 200;
/// Most throttles that can apply to one token request. A request that matches more is denied.
pub const THROTTLES_PER_EVALUATION_MAX: usize = 64;
/// Most requests that a throttle can allow in a window.
pub const THROTTLE_LIMIT_MAX: u64 = 1_000_000_000;
/// Longest window of a throttle: 31 days.
pub const THROTTLE_WINDOW_MAX_S: u64 = 31 * 86_400;
/// How long an approval waits for a decision when its rule sets no time.
pub const APPROVAL_TTL_DEFAULT_S: u64 = 3_600;
/// Longest time that an approval can wait for a decision: 30 days.
pub const APPROVAL_TTL_MAX_S: u64 = 30 * 86_400;
/// Longest condition of a rule.
pub const CONDITION_MAX_BYTES: usize = 1_024;
/// Deepest nesting of a condition.
pub const CONDITION_DEPTH_MAX: usize = 16;
/// Highest cost of evaluating one condition, in steps: about one step for each part and for each 64
/// bytes read, multiplied by the iterations of loops. A regular expression costs one step for each
/// byte read and each 16 states of its automaton.
pub const CONDITION_STEPS_MAX: u64 = 20_000;
/// Highest cost of evaluating all active policies of one organisation in one environment, in steps.
pub const POLICY_STEPS_PER_TENANT_MAX: u64 = 500_000;
/// Cost of a rule, in addition to its patterns and its condition.
pub const RULE_STEPS: u64 = 1;
/// Cost of a pattern, and of each `*` after the first one.
pub const PATTERN_STEPS: u64 = 16;
/// Factor for each `*` after the first one in a scope pattern, which is compared with every scope
/// of a request.
pub const SCOPE_SEARCHES: u64 = 16;
/// Longest string that a condition can create.
pub const CONDITION_TEXT_MAX_BYTES: u64 = 64 * 1024;
/// Most memory that one compiled regular expression of a condition can use.
pub const CONDITION_REGEX_MAX_BYTES: usize = 64 * 1024;
/// Cost of a regular expression, once for each condition, since its compiled form is kept in
/// memory.
pub const REGEX_STEPS: u64 = 50;
/// Cost of a character class in a case-insensitive regular expression. Compiling one iterates over
/// all its characters, up to a million.
pub const FOLDED_CLASS_STEPS: u64 = 4_000;
/// Stack size of the thread that parses conditions. The parser uses some 150 KiB per nesting level.
pub const CONDITION_PARSER_STACK_BYTES: usize = 16 * 1024 * 1024;

/// How long a signed request is valid after its creation.
pub const SIGNATURE_WINDOW_S: u64 = 60;
/// Most remembered nonces of one agent.
pub const NONCES_PER_AGENT_MAX: usize = 10_000;
/// Most remembered nonces of one organisation in one environment.
pub const NONCES_PER_TENANT_MAX: u64 = 500_000;
/// Most remembered nonces in the cluster.
pub const NONCES_MAX: usize = 2_000_000;
/// How long a nonce is remembered after its request has expired.
pub const NONCE_MARGIN_S: u64 = 60;

/// How long a declined token request is remembered, so that a repeated command has the same result
/// and causes one event.
pub const DENIAL_MEMORY_S: u64 = 30;
/// Most remembered declined token requests of one organisation in one environment.
pub const DENIALS_PER_TENANT_MAX: u64 = 100_000;
/// Most remembered declined token requests in the cluster.
pub const DENIALS_MAX: u64 = 1_000_000;

/// Highest age of a policy decision when it is applied.
pub const EVALUATION_AGE_MAX_MS: u64 = 5_000;
/// Token requests of a node that wait for a policy decision.
pub const EVALUATIONS_WAITING_MAX: usize = 4_096;
/// The same for one organisation.
pub const EVALUATIONS_WAITING_PER_ORGANIZATION_MAX: usize = 1_024;
/// Threads of a node that evaluate policies at the same time.
pub const POLICY_THREADS_MAX: usize = 4;
/// The same for one organisation, which also gets at most half of the processors, but at least one
/// thread.
pub const POLICY_THREADS_PER_ORGANIZATION_MAX: usize = 2;
/// Policy steps that cost one unit in the fair queue of the policy threads.
pub const POLICY_STEPS_PER_COST_UNIT: u64 = 1_000;
/// Highest total cost of the policies that a node keeps compiled, in units of that queue. Policies
/// use some 100 KB of memory for each unit. Those of one tenant cost at least one unit.
pub const COMPILED_POLICIES_COST_MAX: u64 = 5_000;
/// How often a token request is evaluated again because its policies or its agent have changed.
pub const EVALUATION_ATTEMPTS_MAX: usize = 3;
/// Most matching rules that a simulation returns. It counts the others.
pub const MATCHES_SHOWN_MAX: usize = 1_000;
/// Longest error of a condition that a simulation returns.
pub const MATCH_ERROR_MAX_CHARS: usize = 500;
/// Most approvals of one organisation in one environment, decided ones included. At the limit, the
/// oldest decided or expired one is removed, never an open one.
pub const APPROVALS_PER_TENANT_MAX: usize = 100_000;
/// Most API keys that can request the same approval.
pub const APPROVAL_ASKERS_MAX: usize = 16;
/// How long an approval is kept after it was decided or has expired.
pub const APPROVAL_RETENTION_S: u64 = 7 * 86_400;
/// Time for which a denial also answers an agent that repeats its request.
pub const APPROVAL_DENIAL_STANDS_S: u64 = 3_600;
/// The same for an approval that has expired.
pub const APPROVAL_EXPIRY_STANDS_S: u64 = 60;
/// Most approvals in the cluster, decided ones included. At the limit, one is removed in the same
/// way, of the same tenant if possible.
pub const APPROVALS_MAX: usize = 1_000_000;
/// Most open throttle windows of one organisation in one environment.
pub const THROTTLE_WINDOWS_PER_TENANT_MAX: u64 = 500_000;
/// Most open throttle windows in the cluster.
pub const THROTTLE_WINDOWS_MAX: usize = 5_000_000;

/// Most domains of one organisation.
pub const DOMAINS_PER_ORGANIZATION_MAX: usize = 100;
/// Longest domain name: the maximum of the DNS minus the label of the challenge.
pub const DOMAIN_NAME_MAX_BYTES: usize = 234;
/// Longest text that is converted to a domain name. A longer one cannot result in a valid name.
pub const DOMAIN_TEXT_MAX_BYTES: usize = 4 * DOMAIN_NAME_MAX_BYTES;
/// Longest label of a DNS name.
pub const DOMAIN_LABEL_MAX_BYTES: usize = 63;
/// Most TXT records that are stored as the result of a domain check.
pub const DOMAIN_SEEN_MAX: usize = 8;
/// Longest part of each record that is stored.
pub const DOMAIN_SEEN_MAX_CHARS: usize = 255;
/// Most TXT records that are read from one DNS response.
pub const DNS_RECORDS_MAX: usize = 100;
/// Most DNS servers that are queried in turn.
pub const DNS_SERVERS_MAX: usize = 8;
/// Longest check of a domain, all servers together.
pub const DNS_CHECK_MAX_MS: u64 = 15_000;
/// Requested domain checks in progress on a node. Further ones get a 503.
pub const DOMAIN_CHECKS_MAX: usize = 64;
/// The same for one organisation. Further ones get a 429.
pub const DOMAIN_CHECKS_PER_ORGANIZATION_MAX: usize = 8;
/// Domains that a node checks again at the same time.
pub const DOMAIN_RECHECKS_AT_ONCE: usize = 16;
/// How often a check is repeated because another one has finished in the meantime.
pub const DOMAIN_CHECK_ATTEMPTS_MAX: usize = 3;
/// Concurrent backups of a node. Further ones get a 429.
pub const BACKUPS_MAX: usize = 2;
/// State that an organisation can use on every plan.
pub const STATE_BYTES_BASE: u64 = 16 * 1024 * 1024;
/// Additional state for each agent that the plan allows.
pub const STATE_BYTES_PER_AGENT: u64 = 8 * 1024;
/// Additional state for each monthly token that the plan allows.
pub const STATE_BYTES_PER_TOKEN: u64 = 512;
/// Most state that an organisation can use on any plan.
pub const STATE_BYTES_PER_ORGANIZATION_MAX: u64 = 4 * 1024 * 1024 * 1024;
/// Size of the events that an organisation can cause in a day on every plan.
pub const EVENT_BYTES_PER_DAY_BASE: u64 = 16 * 1024 * 1024;
/// Additional size for each monthly token that the plan allows.
pub const EVENT_BYTES_PER_DAY_PER_TOKEN: u64 = 2 * 1024;
/// Largest size of the events that an organisation can cause in a day on any plan.
pub const EVENT_BYTES_PER_DAY_MAX: u64 = 64 * 1024 * 1024 * 1024;
/// Divisor for the part of either limit that the test environment can use, so that tests never stop
/// the live environment.
pub const TEST_BYTES_PART: u64 = 2;
/// State charged for each item in addition to its encoded size, for its index entries.
pub const ITEM_INDEX_BYTES: u64 = 256;
/// State charged for an API key.
pub const API_KEY_BYTES: u64 = 1024;
/// State charged for the record of a token, valid or not.
pub const TOKEN_RECORD_BYTES: u64 = 256;
/// State charged for an open throttle window.
pub const THROTTLE_WINDOW_BYTES: u64 = 512;
/// State charged for a remembered nonce.
pub const NONCE_BYTES: u64 = 128;
/// State charged for the deliveries of a webhook endpoint, even if there are none.
pub const OUTBOX_BYTES: u64 = 192 * 1024;
/// How many operator actions on the cluster are remembered, so that a repeated command is recorded
/// once.
pub const CLUSTER_OPERATIONS_REMEMBERED_MAX: usize = 64;
/// Most plans, including those that are no longer offered.
pub const PLANS_MAX: usize = 100;
/// Longest name of a plan.
pub const PLAN_NAME_MAX_BYTES: usize = 40;
/// Largest limit that a plan can set.
pub const PLAN_LIMIT_MAX: u64 = 1_000_000_000_000_000;
/// Most requests per second that a plan can allow for an API key.
pub const REQUESTS_PER_SECOND_MAX: u32 = 1_000_000;
/// Most requests per second of one operator key on one node.
pub const OPERATOR_REQUESTS_PER_SECOND_MAX: u32 = 10_000;
/// How often idle keys and addresses are removed from a rate table.
pub const RATES_SWEEP_EVERY_MS: u64 = 1_000;
/// Addresses whose verification rate a node tracks at a time.
pub const RATED_ADDRESSES_MAX: usize = 100_000;

/// Seconds between measurements of the disk and the certificates.
pub const HOST_MEASURED_EVERY_S: u64 = 10;
/// How often measured durations are moved into their histograms.
pub const METRICS_UPKEEP_EVERY_S: u64 = 5;
