//! The result of a check. Paths such as `tests[3]` refer to the merged configuration.

use authrai_api_types::configuration::{plan::PlanWarning, test_case::Outcome};
use serde::Serialize;

/// The result of checking a valid configuration.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The checker's warnings and notes.
    pub warnings: Vec<PlanWarning>,
    /// One result per test, in order.
    pub tests: Vec<TestResult>,
    /// The active rules that no test triggered. Empty if there are no tests.
    pub untested_rules: Vec<NamedRule>,
}

/// The result of one test.
#[derive(Debug, Serialize)]
pub struct TestResult {
    pub name: String,
    /// The test's path, or the path of the `before` entry that failed.
    pub path: String,
    pub passed: bool,
    /// The outcome that the request at `path` should have.
    pub expected: Outcome,
    /// The actual outcome.
    pub actual: Outcome,
    /// Why the test failed, as complete sentences.
    pub problem: Option<String>,
    /// The deciding rule, if there is one.
    pub rule: Option<NamedRule>,
    /// The reason for the outcome, if no rule decided it.
    pub reason: Option<String>,
    /// Why `rule` could not be evaluated, if that error caused the outcome.
    pub evaluation_error: Option<String>,
}

/// A rule, and its place in the configuration.
#[derive(Debug, Clone, Serialize)]
pub struct NamedRule {
    /// The name of its policy.
    pub policy: String,
    /// Its zero-based index in the policy.
    pub index: u16,
    /// Its entry, such as `policies[2].rules[0]`.
    pub path: String,
}
