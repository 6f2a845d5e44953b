//! Limits on policies, and on checking and evaluating them.

use authrai_json::JSON_INTEGER_MAX;

/// Maximum policies per environment.
pub const POLICIES_PER_TENANT_MAX: usize = 1_000;
/// Extra policies allowed beyond [`POLICIES_PER_TENANT_MAX`] in an emergency. They may contain only
/// deny rules without conditions.
pub const EMERGENCY_POLICIES_MAX: usize = 100;
/// Extra steps allowed beyond [`POLICY_STEPS_PER_TENANT_MAX`] for emergency policies.
pub const EMERGENCY_POLICY_STEPS_MAX: u64 = 50_000;
/// Maximum encoded size of a policy.
pub const POLICY_MAX_BYTES: usize = 64 * 1024;
/// Maximum policy changes per request.
pub const POLICY_CHANGES_MAX: usize = 1_000;
/// Maximum total encoded size of the policies changed by one request.
pub const POLICY_CHANGES_MAX_BYTES: usize = 512 * 1024;
/// Maximum changes in a change set. All policy changes count as one.
pub const CHANGES_MAX: usize = 1_000;
/// Maximum names that are marked individually after being freed by hand, per tenant and kind.
pub const MARKED_NAMES_MAX: u64 = 10_000;
/// The size, in 64-bit words, of the Bloom filter that holds any further names.
pub const MARK_FILTER_WORDS: u16 = 32_768;
/// Maximum audit data of a change set.
pub const CHANGES_MAX_BYTES: usize = 4 * 1024 * 1024;
/// Maximum suspensions in one log entry.
pub const SUSPENSIONS_MAX: usize = 250;
/// Maximum rules per policy.
pub const RULES_MAX: usize = 100;
/// Highest policy priority.
pub const PRIORITY_MAX: u16 = 10_000;
/// Default policy priority.
pub const PRIORITY_DEFAULT: u16 = 100;
/// Maximum patterns in each of a rule's lists.
pub const PATTERNS_MAX: usize = 64;
/// Maximum pattern length.
pub const PATTERN_MAX_BYTES: usize = 200;
/// Maximum throttles that can apply to one token request. A request that matches more is denied.
pub const THROTTLES_PER_EVALUATION_MAX: usize = 64;
/// Maximum requests, or total cost, that a throttle can allow per window.
pub const THROTTLE_LIMIT_MAX: u64 = JSON_INTEGER_MAX;
/// Maximum length of a rule's `message`.
pub const RULE_MESSAGE_MAX_CHARS: usize = 250;
/// Maximum throttle window: 31 days.
pub const THROTTLE_WINDOW_MAX_S: u64 = 31 * 86_400;
/// Maximum length of a time zone's name.
pub const TIME_ZONE_MAX_BYTES: usize = 64;
/// Default time an approval waits for a decision.
pub const APPROVAL_TTL_DEFAULT_S: u64 = 3_600;
/// Maximum time an approval can wait for a decision: 30 days.
pub const APPROVAL_TTL_MAX_S: u64 = 30 * 86_400;
/// Maximum length of a rule's condition.
pub const CONDITION_MAX_BYTES: usize = 1_024;
/// Maximum nesting depth of a condition.
pub const CONDITION_DEPTH_MAX: usize = 16;
/// Maximum cost of evaluating one condition, in steps.
///
/// Each subexpression costs about one step, as does every 64 bytes read. Costs inside a loop are
/// multiplied by the number of iterations. For each byte that a regular expression reads, it costs
/// one step per 16 automaton states.
pub const CONDITION_STEPS_MAX: u64 = 20_000;
/// When a policy is saved, the cost of its conditions is estimated for call arguments of this JSON
/// size.
pub const NOMINAL_ARGUMENTS_BYTES: u64 = 2 * 1024;
/// Maximum steps that a condition or cost expression may take on a call's actual arguments. That is
/// enough for the most expensive allowed regular expression to search 64 KiB.
pub const CONDITION_RUN_STEPS_MAX: u64 = 1_000_000;
/// Maximum total steps for evaluating one call, summed over all call rules and all agents in the
/// delegation chain.
pub const CALL_RUN_STEPS_MAX: u64 = 4_000_000;
/// Maximum cost of evaluating all of an environment's active policies, in steps.
pub const POLICY_STEPS_PER_TENANT_MAX: u64 = 500_000;
/// Maximum warnings reported per policy. The same limit applies to notes.
pub const WARNINGS_MAX: usize = 20;
/// Maximum warnings reported by one check. The same limit applies to notes.
pub const FINDINGS_MAX: usize = 1_000;
/// Maximum work spent looking for errors in one change or configuration, in steps of about ten
/// nanoseconds.
pub const CHECK_STEPS_MAX: usize = 300_000_000;
/// Maximum work per request for each warning-only pass of a check, in the same unit as
/// [`CHECK_STEPS_MAX`].
pub const CHECK_ADVICE_STEPS_MAX: usize = 30_000_000;
/// Base cost of a rule, excluding its patterns and condition.
pub const RULE_STEPS: u64 = 1;
/// Cost of a pattern, and of each `*` after the first.
pub const PATTERN_STEPS: u64 = 16;
/// Cost multiplier for each `*` after the first in a scope pattern. Scope patterns cost more
/// because they are matched against every requested scope.
pub const SCOPE_SEARCHES: u64 = 16;
/// Maximum length of a string built by a condition.
pub const CONDITION_TEXT_MAX_BYTES: u64 = 64 * 1024;
/// Maximum memory per compiled regular expression in a condition.
pub const CONDITION_REGEX_MAX_BYTES: usize = 64 * 1024;
/// Fixed cost of a regular expression, charged once per condition because its compiled form stays
/// in memory.
pub const REGEX_STEPS: u64 = 50;
/// Cost of a non-ASCII class in a case-insensitive regular expression. Compiling one iterates over
/// all its characters, up to a million.
pub const FOLDED_CLASS_STEPS: u64 = 4_000;
/// Stack size of the condition parser thread. The parser uses about 150 KiB per nesting level.
pub const CONDITION_PARSER_STACK_BYTES: usize = 16 * 1024 * 1024;
