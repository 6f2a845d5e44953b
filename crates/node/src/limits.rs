//! Limits on a node's actors, commands and audit queries.
//!
//! Each name includes its unit.

use authrai_core::limits::WEBHOOK_RECORD_ATTEMPTS_MAX;
use authrai_scheduling::capacities;

// Resources that a node shares between organizations, keyed by organization. Exceeding the total
// returns a 503, and exceeding an organization's share returns a 429, unless the entry says that
// the rest wait.
capacities! {
    /// Commands in flight, keyed by organization and lane. Urgent commands have a separate limit of
    /// the same size.
    COMMANDS_IN_FLIGHT { total: 8_192, per_key: 2_048 }
    /// Commands proposed but not yet committed. Bounds how many can be ahead of another
    /// organization's next command. The rest wait.
    COMMANDS_PROPOSED { total: 4_096, per_key: 1_024 }
    /// Queued or in-flight token requests.
    TOKEN_REQUESTS { total: 4_096, per_key: 4_096 }
    /// Rejections of token requests that are being delayed. The rest are sent immediately.
    TOKEN_REJECTIONS { total: 16_384, per_key: 16_384 }
    /// Queued or in-flight calls, keyed by person or agent. They also count as token requests.
    CALLS { total: 4 * TOKEN_REQUESTS.total, per_key: TOKEN_BATCH_MAX_REQUESTS }

    /// Queued or running policy evaluations.
    EVALUATIONS { total: 4_096, per_key: 1_024 }
    /// Replays, each of which holds two compiled policy sets.
    REPLAYS { total: 8, per_key: 2 }
    /// Requests waiting on another server, for each kind of document and for calls to identity
    /// providers.
    FETCHES { total: 1_024, per_key: 128 }
    /// On-demand domain checks.
    DOMAIN_CHECKS { total: 64, per_key: 8 }

    /// Queued or running audit queries.
    AUDIT_QUERIES { total: 256, per_key: 64 }
    /// Threads reading the audit log. The rest wait.
    AUDIT_READERS { total: 4, per_key: 2 }
    /// Exports and full chain checks.
    AUDIT_EXPORTS { total: 32, per_key: 4 }
    /// Open audit streams.
    AUDIT_STREAMS { total: 1_024, per_key: 16 }
    /// Running statistics queries, each of which holds its groups in memory. The rest wait.
    STATS_QUERIES { total: 8, per_key: 2 }

    /// Delivery attempts to healthy endpoints, if there are enough file descriptors. The rest wait.
    WEBHOOK_ATTEMPTS { total: 512, per_key: 256 }
    /// Delivery attempts to failing or slow endpoints, counted separately so that they never delay
    /// healthy ones.
    WEBHOOK_STRUGGLING_ATTEMPTS { total: 256, per_key: 128 }
    /// Unrecorded delivery results. An organization gets one command's worth. The rest wait.
    WEBHOOK_REPORTS { total: 4_096, per_key: WEBHOOK_RECORD_ATTEMPTS_MAX }
    /// Test deliveries.
    WEBHOOK_TESTS { total: 64, per_key: 8 }
}

/// Largest request body.
pub const BODY_MAX_BYTES: usize = 1024 * 1024;
/// Maximum size of a configuration file's text, or of a request body with a resource and its tools.
pub const CONFIGURATION_MAX_BYTES: usize = 4 * BODY_MAX_BYTES;
/// Maximum size, as JSON, of the configuration in an export, a plan or an apply.
pub const ENVIRONMENT_MAX_BYTES: usize = 8 * BODY_MAX_BYTES;
/// Maximum size of a request body that holds such a configuration and the other parameters.
pub const ENVIRONMENT_BODY_MAX_BYTES: usize = ENVIRONMENT_MAX_BYTES + BODY_MAX_BYTES;
/// Maximum size of a request body that holds a configuration file as a string, even if JSON escapes
/// every byte of it as two.
pub const CONFIGURATION_TEXT_BODY_MAX_BYTES: usize = 2 * CONFIGURATION_MAX_BYTES + BODY_MAX_BYTES;
/// Maximum size of a call: the largest body that a gateway forwards, plus its path, query and headers.
pub const CALL_BODY_MAX_BYTES: usize = 8 * BODY_MAX_BYTES + 256 * 1024;
/// Timeout from a request's first byte to its response.
pub const REQUEST_TIMEOUT_S: u64 = 30;
/// How long shutdown waits for actors to finish their work.
pub const ACTORS_STOP_MAX_MS: u64 = 500;
/// How long a command may wait to be committed before the client gets a 503.
pub const PROPOSAL_DEADLINE_MS: u64 = 10_000;
/// How long each step of a key file rotation waits for another node.
pub const KEY_ROTATION_STEP_MS: u64 = 5_000;
/// A command costs one extra unit in the proposal queue per this many encoded bytes.
pub const COMMAND_BYTES_PER_COST_UNIT: usize = 256;
/// Maximum size on the wire of the response to a request forwarded by a non-voter. A larger one,
/// such as the plan of a large environment, is compressed.
pub const FORWARDED_RESPONSE_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Maximum size of such a response before compression.
pub const FORWARDED_UNCOMPRESSED_MAX_BYTES: usize = 256 * 1024 * 1024;

/// Maximum snapshot blocks that have been read but not yet indexed.
pub const RESTORED_BLOCKS_WAITING_MAX: usize = 16;
/// Maximum tokens freed inline when a view is replaced. Above this, the old view is freed on
/// another thread.
pub const FREED_INLINE_MAX_TOKENS: u64 = 20_000;

/// Concurrent call evaluations per person or agent. The rest wait.
pub const CALL_EVALUATIONS_MAX: u32 = 2;
/// Policy steps per cost unit in the short lane.
pub const POLICY_STEPS_PER_COST_UNIT: u64 = 1_000;
/// Maximum steps that call rules may take on a request thread.
pub const INLINE_CALL_STEPS_MAX: u64 = 2_000;
/// Bytes of a call's arguments per cost unit in the short lane. A call with fewer bytes is
/// handled inline.
pub const ARGUMENT_BYTES_PER_COST_UNIT: u64 = 16 * 1024;
/// The compiled policy cache's capacity, in steps. A step takes about 100 bytes of memory.
pub const COMPILED_POLICIES_MAX_STEPS: u64 = 5_000_000;
/// The per-tenant overhead of a cache entry, in steps.
pub const COMPILED_TENANT_STEPS: u64 = 100;
/// Maximum evaluations of a token request whose policies or agent keep changing. Each attempt also
/// waits for a batch, so a burst of changes can invalidate several in a row.
pub const EVALUATION_ATTEMPTS_MAX: usize = 8;
/// Maximum concurrent domain rechecks per node.
pub const DOMAIN_RECHECKS_AT_ONCE: usize = 16;
/// Maximum attempts at a domain check that keeps being superseded by concurrent checks.
pub const DOMAIN_CHECK_ATTEMPTS_MAX: usize = 3;

/// How often disk space and certificates are checked.
pub const HOST_MEASURED_EVERY_S: u64 = 10;
/// The memory that a node assumes if the system does not report it.
pub const MEMORY_ASSUMED_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// Disk space reserved for the log and for revocations, in addition to room for a snapshot.
pub const DISK_RESERVE_BYTES: u64 = 1024 * 1024 * 1024;

/// A chain with this many unarchived events is uploaded without waiting for `audit.archive_every`.
pub const UPLOAD_DUE_EVENTS: u64 = 50_000;
/// Events per journal read during an upload.
pub const UPLOAD_CHUNK_MAX_RECORDS: usize = 2_048;
/// Maximum chains that the leader uploads concurrently. Pruning has a separate limit of the same
/// size.
pub const CHAINS_AT_ONCE_MAX: usize = 8;
/// Maximum chains that the leader checks for upload or pruning work in each half-second round.
pub const CHAINS_SCANNED_PER_ROUND_MAX: usize = 2_048;
/// Maximum backoff after archive failures. Backoff starts at one second and doubles each time.
pub const ARCHIVE_PAUSE_MAX_S: u64 = 16;
/// How often each voter probes a healthy archive.
pub const ARCHIVE_PROBE_EVERY_S: u64 = 300;

/// The interval between pruning runs on a chain is the retention period divided by this number,
/// capped at [`PRUNING_PAUSE_MAX_S`].
pub const PRUNINGS_PER_RETENTION_MAX: u64 = 10;
/// The maximum time a prunable event waits to be batched with others.
pub const PRUNING_PAUSE_MAX_S: u64 = 3_600;
/// Grace period, beyond the retention period and [`PRUNING_PAUSE_MAX_S`], before a webhook is
/// reported as blocking pruning.
pub const PRUNING_HELD_AFTER_S: u64 = 5;
/// Maximum blocking webhooks listed in the cluster status.
pub const PRUNING_HOLDS_SHOWN_MAX: usize = 10;

/// Maximum records, or their equivalent in posting list reads, that one audit query scans before
/// the page ends early.
pub const AUDIT_SCAN_MAX_RECORDS: u64 = 8_000;
/// One read of a posting list counts as this many records.
pub const AUDIT_INDEX_READ_COST: u64 = 16;
/// This many positions in a posting list count as one record.
pub const AUDIT_POSITIONS_PER_RECORD: u64 = 32;
/// Extra budget for counting the matches of combined filters. If it is exceeded, `total` is null.
pub const AUDIT_TOTAL_BUDGET: u64 = 4_000;
/// How many records around a token id's timestamp are searched, without parsing, for its
/// `token.issued` event.
pub const AUDIT_ISSUANCE_MAX_RECORDS: u64 = 20_000;
/// A large record counts as one extra record per this many bytes.
pub const AUDIT_SCAN_RECORD_BYTES: usize = 4 * 1024;
/// Maximum records that an export, check or scan holds in memory.
pub const AUDIT_CHUNK_MAX_RECORDS: usize = 256;
/// Maximum bytes of records that an export, check or scan holds in memory.
pub const AUDIT_CHUNK_MAX_BYTES: usize = 1024 * 1024;
/// Chain positions per read during a replay.
pub const AUDIT_WINDOW_RECORDS: usize = 512;
/// Records that a full chain check reads before yielding its thread to other readers.
pub const AUDIT_VERIFY_TURN_RECORDS: u64 = 16_384;
/// The margin on each side of the time range that is searched for a token's events. That range runs
/// from the timestamp in the token's id to its latest possible expiry.
pub const AUDIT_TOKEN_SLACK_S: u64 = 3_600;
/// Time limit for counting the events that a shorter retention would prune.
pub const AUDIT_EXPIRY_COUNT_MAX_S: u64 = 3;

/// Maximum trusted proxy networks.
pub const TRUSTED_PROXIES_MAX: usize = 100;
/// Maximum bytes of events buffered by an event stream, unless a single event is larger.
pub const AUDIT_STREAM_MAX_BYTES: usize = 64 * 1024;

/// Maximum keys read from a fetched document. The rest are ignored.
pub const FETCHED_KEYS_MAX: usize = 100;
/// Minimum cache lifetime for fetched keys.
pub const FETCHED_KEPT_MIN_S: u64 = 60;
/// Maximum cache lifetime for fetched keys.
pub const FETCHED_KEPT_MAX_S: u64 = 86_400;
/// How long expired keys may still be used if they cannot be fetched again.
pub const FETCHED_STALE_MAX_S: u64 = 86_400;
/// Minimum interval between attempts to fetch one issuer's keys.
pub const FETCH_AGAIN_S: u64 = 30;
/// Maximum cached documents of each kind per node.
pub const FETCHED_DOCUMENTS_MAX: usize = 1_000;

/// Maximum bytes per page, unless its first result alone is larger.
pub const PAGE_MAX_BYTES: usize = 1024 * 1024;

/// A replay's time slice on the CPU pool: about one evaluation of the most expensive policies.
pub const REPLAY_TURN_MS: u64 = 5;
/// Maximum groups of changed requests in a replay response. Other changed requests are only
/// counted.
pub const REPLAY_MAX_GROUPS: usize = 500;
/// Maximum combined size of those groups' scopes, targets and intents.
pub const REPLAY_GROUP_TEXTS_MAX_BYTES: usize = 256 * 1024;
/// Maximum example requests per replay group.
pub const REPLAY_GROUP_MAX_EXAMPLES: usize = 3;

/// Memory for the groups that a statistics query counts in one pass. More groups require more
/// passes over the period.
pub const STATS_GROUPS_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Maximum events scanned to list calls. If a period has more, the oldest are left out.
pub const ACTIVITY_SCAN_MAX_EVENTS: u64 = 10_000_000;
/// Maximum stretches scanned for a page of calls after a cursor, if it is filtered by result.
/// Finding a stretch's results costs ten times as much as scanning it.
pub const ACTIVITY_RESULT_MAX_STRETCHES: usize = 2;
/// Maximum held calls that an activity scan tracks while it looks for their outcomes.
pub const ACTIVITY_UNSETTLED_MAX: usize = 200_000;
/// Maximum offset in a list of calls.
pub const ACTIVITY_OFFSET_MAX: usize = 10_000;
/// The bytes of events that one request searches for an argument, which is about 400,000 calls.
pub const ACTIVITY_SEARCH_MAX_BYTES: usize = 256 * 1024 * 1024;
/// How many of the most recently deleted resources can be found by name.
pub const ACTIVITY_DELETED_RESOURCES_MAX: usize = 1_000;
/// Positions per stretch of a chain. Summaries never cross a stretch boundary. A query looks up
/// every key of every summary, so a stretch should hold several events per agent.
pub const SUMMARY_STRETCH_RECORDS: u64 = 65_536;
/// A summary ends early once its keys reach this size.
pub const SUMMARY_KEYS_MAX_BYTES: usize = 1024 * 1024;
/// A summary ends early once its events' JSON reaches this size.
pub const SUMMARY_EVENTS_MAX_BYTES: u64 = 64 * 1024 * 1024;
/// A summary is rewritten once it is this many events behind. Until then, queries read the newer
/// events from the journal.
pub const SUMMARY_BEHIND_MAX_RECORDS: u64 = 2_048;
/// How often a node checks for summaries that are [`SUMMARY_BEHIND_MAX_RECORDS`] events behind.
pub const SUMMARY_LOOK_EVERY_MS: u64 = 500;

/// How long a token request may wait on an overloaded node before it gets a 503.
pub const TOKEN_WAIT_MAX_MS: u64 = 250;
/// The rate at which an overloaded node sends rejections of token requests, per worker thread. Each
/// costs about as much CPU time as four verifications.
pub const TOKEN_REJECTIONS_PER_THREAD_SECOND: u64 = 500;
/// Maximum delay for a rejection. Must stay below the gateway's 5 s timeout.
pub const TOKEN_REJECTION_DELAY_MAX_MS: u64 = 4_000;
/// How long a token request may wait during a burst or a stall. If a backlog lasts longer than
/// this, the node counts as overloaded.
pub const TOKEN_BURST_MAX_MS: u64 = 3_000;
/// Maximum token requests per batch. Each batch is one log entry.
pub const TOKEN_BATCH_MAX_REQUESTS: usize = 128;
/// With this many batches in flight, new requests wait and form a larger batch.
pub const TOKEN_BATCHES_IN_FLIGHT: usize = 2;
/// A batch is full once its encoded requests and evaluations reach this size.
pub const TOKEN_BATCH_MAX_BYTES: usize = 24 * 1024;
/// Maximum token requests across all in-flight batches.
pub const TOKENS_IN_FLIGHT_MAX: usize = 512;
/// The token rate per worker thread that is guaranteed, however many verifications arrive.
pub const TOKENS_PER_THREAD_SECOND_MIN: u64 = 500;
/// How often a node measures its load while token requests are queued.
pub const LOAD_MEASURED_EVERY_MS: u64 = 20;
/// The worker thread utilization above which token requests yield to verifications.
pub const THREADS_BUSY_MAX_PERCENT: u64 = 80;

/// Timeout for a delivery attempt, from DNS lookup to the end of the response.
pub const WEBHOOK_TIMEOUT_S: u64 = 15;
/// How long to wait for the response body, which does not affect the attempt's result.
pub const WEBHOOK_BODY_WAIT_MS: u64 = 1_000;
/// How far deliveries may run ahead of the first unfinished event.
pub const WEBHOOK_AHEAD_MAX: u64 = 64;
/// Maximum concurrent attempts per endpoint.
pub const WEBHOOK_ATTEMPTS_PER_ENDPOINT_MAX: usize = 16;
/// Maximum concurrent first attempts per endpoint. Retries have a separate limit of the same size,
/// so that neither starves the other.
pub const WEBHOOK_ATTEMPTS_OF_A_KIND_MAX: usize = 12;
/// The response time at which an endpoint counts as slow.
pub const WEBHOOK_SLOW_MS: u32 = 1_000;
/// How long delivery results are batched for one command.
pub const WEBHOOK_GATHER_MS: u64 = 100;
/// Maximum unrecorded results per endpoint. At the limit, the endpoint pauses.
pub const WEBHOOK_UNRECORDED_MAX: usize = 1_024;
/// Maximum events per read when scanning for matches to an endpoint's filter.
pub const WEBHOOK_QUEUE_MAX_RECORDS: usize = 256;
/// Maximum bytes per read when scanning for matches to an endpoint's filter.
pub const WEBHOOK_QUEUE_MAX_BYTES: usize = 256 * 1024;
/// How many events an endpoint may skip before its new position is recorded.
pub const WEBHOOK_UNREPORTED_EVENTS_MAX: u64 = 4_096;
/// How long an endpoint's new position may go unrecorded if a retention period is set. Events
/// cannot be pruned until the recorded position has passed them.
pub const WEBHOOK_UNREPORTED_MAX_S: u64 = 60;
/// How long an endpoint waits when the node cannot start another attempt.
pub const WEBHOOK_PAUSE_MS: u64 = 200;
/// How long an endpoint waits when its events or its secrets cannot be read.
pub const WEBHOOK_PAUSE_UNREADABLE_MS: u64 = 5_000;
/// How long changes are batched before endpoints are notified.
pub const WEBHOOK_NUDGE_MS: u64 = 20;
/// How long shutdown waits for in-flight deliveries.
pub const WEBHOOK_DRAIN_MS: u64 = 1_500;
/// Maximum idle connections that a node keeps to webhook targets.
pub const WEBHOOK_IDLE_CONNECTIONS_MAX: usize = 256;
/// How long an idle connection to a webhook target is kept.
pub const WEBHOOK_IDLE_S: u64 = 5;
/// The first pause of an overloaded endpoint that sends no `Retry-After`. Each further one doubles.
pub const WEBHOOK_BACKOFF_FIRST_S: u64 = 5;
/// The longest such pause. A 429 that asks for more counts as a failed attempt, so that it shows.
pub const WEBHOOK_BACKOFF_MAX_S: u64 = 60;
/// Maximum consecutive 429s that merely pause an endpoint. Any more count as failed attempts.
pub const WEBHOOK_THROTTLED_MAX: u32 = 9;
/// The longest `Retry-After` that is honored.
pub const WEBHOOK_RETRY_AFTER_MAX_S: u64 = 3_600;
/// Maximum steps in the retry schedule.
pub const WEBHOOK_RETRY_STEPS_MAX: usize = 32;
/// Maximum delay in the retry schedule: 30 days.
pub const WEBHOOK_RETRY_STEP_MAX_S: u64 = 30 * 86_400;

/// Minimum time between two messages to a chat. Slack allows one per second.
pub const CHAT_INTERVAL_MS: u64 = 1_000;
/// Maximum events in one chat message.
pub const CHAT_EVENTS_MAX: usize = 200;
/// Events that a chat message describes individually. The rest are only counted, except for
/// approval requests that fit into a Teams card.
pub const CHAT_ENTRIES_MAX: usize = 10;
/// Lines in a chat message. Each event takes one, and approval details share the rest, but get at
/// least one each.
pub const CHAT_LINES_MAX: usize = 36;
/// Maximum length of a line in a chat message. Keeps a full message within Teams' 28 kB limit.
pub const CHAT_LINE_MAX_BYTES: usize = 500;
/// Maximum arguments of a call in a chat message.
pub const CHAT_ARGUMENTS_MAX: usize = 10;
/// Messages that a Teams connection gets without delay, after a quiet period.
pub const TEAMS_BURST_MESSAGES: u32 = 5;
/// The time between further messages. With the burst, that makes 20 in 300 seconds. The flow bot
/// posts 25, which leaves room for tests, or for a new leader's burst.
pub const TEAMS_INTERVAL_S: u64 = 20;
/// The size up to which a card describes further approval requests. Teams posts about 28 kB.
pub const TEAMS_MESSAGE_MAX_BYTES: usize = 25_000;
/// Maximum characters of one value in a call's headline.
pub const CALL_SUMMARY_VALUE_MAX_CHARS: usize = 60;
/// Maximum arguments in the headline of a tool that has no `summary`.
pub const CALL_SUMMARY_ARGUMENTS_MAX: usize = 3;
/// Maximum characters of a short argument's path or value, once escaped.
pub const ARGUMENT_LINE_MAX_CHARS: usize = 80;
/// Maximum path length at which an object or array is still expanded into separate rows.
pub const ARGUMENT_PATH_MAX_BYTES: usize = 160;
/// Maximum values in a short list. The items of longer lists are displayed after other arguments.
pub const ARGUMENT_LIST_SHORT_MAX: usize = 10;
/// Maximum rows for a call's values. A call with more is shown as an excerpt, and as JSON.
pub const ARGUMENT_ROWS_MAX: usize = 500;
/// Maximum rows in the excerpt of a call that exceeds [`ARGUMENT_ROWS_MAX`].
pub const ARGUMENT_EXCERPT_ROWS: usize = 50;
/// Maximum size of the excerpt of a call that exceeds [`ARGUMENT_ROWS_MAX`].
pub const ARGUMENT_EXCERPT_MAX_BYTES: usize = 64 * 1024;
/// A request can be approved in a batch only if its arguments or scopes fit in this many lines.
pub const BATCHED_LINES_MAX: usize = 20;
/// The step budget for forecasting one approval in a list. It applies separately to token rules and
/// to call rules.
pub const LISTED_FORECAST_STEPS_MAX: u64 = 20_000;

// The core stores every URL that the outbound guard accepts.
const _: () =
    assert!(authrai_net::limits::URL_MAX_BYTES <= authrai_core::limits::WEBHOOK_URL_MAX_BYTES);

/// Maximum voters in `founding.members`.
pub const LISTED_VOTERS_MAX: usize = 9;
/// Maximum nodes in `founding.members`.
pub const LISTED_NODES_MAX: usize = 256;
