//! Limits on statistics, and on the summaries of the audit log from which they are counted.

/// The period of statistics that name no start: a day.
pub const STATS_PERIOD_DEFAULT_S: u64 = 86_400;
/// Buckets of one answer. A week has 2,016 of five minutes.
pub const STATS_MAX_BUCKETS: u64 = 2_500;
/// Buckets of an answer to a request without an interval.
pub const STATS_DEFAULT_MAX_BUCKETS: u64 = 100;
/// The longest interval, which holds all times from 1970 to the year 9999.
pub const STATS_INTERVAL_MAX_S: u64 = 1 << 38;
/// Groups of one answer. With the longest keys and the most buckets, it stays below 1 MiB.
pub const STATS_MAX_GROUPS: u64 = 500;
/// Groups of an answer to a request without a limit.
pub const STATS_DEFAULT_GROUPS: u64 = 20;
/// The memory for the groups that a request counts at a time. More groups take further passes over the period.
pub const STATS_GROUPS_MAX_BYTES: usize = 8 * 1024 * 1024;
/// How long a request counts before it fails. It leaves time within [`super::REQUEST_TIMEOUT_S`].
pub const STATS_MAX_MS: u64 = 20_000;
/// Requests that a node counts for at a time, and that hold groups in memory. Further ones wait.
pub const STATS_COUNTING_MAX: usize = 8;
/// The same for one organisation.
pub const STATS_COUNTING_PER_ORGANIZATION_MAX: usize = 2;
/// The positions in a stretch of a chain. No summary crosses the end of a stretch. A query looks up each key of each
/// summary, so a stretch should hold several events of each agent.
pub const SUMMARY_STRETCH_RECORDS: u64 = 65_536;
/// The keys of a summary, after which it ends before its stretch does.
pub const SUMMARY_KEYS_MAX_BYTES: usize = 1024 * 1024;
/// The texts of the events of a summary, after which it ends before its stretch does.
pub const SUMMARY_EVENTS_MAX_BYTES: u64 = 64 * 1024 * 1024;
/// New events for which a summary is written again. A request reads fewer ones from the journal.
pub const SUMMARY_BEHIND_MAX_RECORDS: u64 = 2_048;
/// How often a node looks for chains with so many new events.
pub const SUMMARY_LOOK_EVERY_MS: u64 = 500;
