//! Validates the rules of a new policy and reports every invalid field by name, such as
//! `rules[2].condition`.
//!
//! Valid rules are guaranteed to compile and to evaluate at a bounded cost.

mod schedule;

use authrai_call::is_tool_char;
use authrai_core::{
    Gate, Version,
    id::ResourceId,
    limits,
    policy::{
        Allow, Approvers, CheckedRules, Effect, Per, Period, RequireApproval, Rule, Throttle,
    },
};
use authrai_token::scope;

use super::{
    Condition, Stage, calendar::is_unknown_zone, condition, selector_cost::selector_steps,
};

/// A rule before validation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RuleDraft {
    /// `allow`, `deny`, `throttle` or `require_approval`.
    pub effect: String,
    /// Patterns for tool names. Makes the rule a call rule.
    pub tools: Option<Vec<String>>,
    /// Patterns for tool names that the rule skips.
    pub except_tools: Option<Vec<String>>,
    /// Patterns for the scopes of the tools that the rule skips.
    pub except_scopes: Option<Vec<String>>,
    /// The resources to which the rule applies.
    pub resources: Option<Vec<ResourceId>>,
    /// Patterns for the requested scopes, or for those that a call needs.
    pub scopes: Option<Vec<String>>,
    /// Patterns for agent names or ids.
    pub agents: Option<Vec<String>>,
    /// Patterns for the agent's owner.
    pub owners: Option<Vec<String>>,
    /// Patterns for the target.
    pub target_services: Option<Vec<String>>,
    /// Patterns for the groups of the person the agent acts for.
    pub groups: Option<Vec<String>>,
    /// For `allow`. Seconds.
    pub max_ttl: Option<u64>,
    /// Matches only signed requests, or only unsigned ones.
    pub signed: Option<bool>,
    /// A CEL expression.
    pub condition: Option<String>,
    /// Shown to a caller whom the rule denies or throttles.
    pub message: Option<String>,
    /// For `throttle`: identifies its counters.
    pub name: Option<String>,
    /// For `throttle` with `tools`: a CEL expression for a call's cost.
    pub cost: Option<String>,
    /// For `throttle`.
    pub limit: Option<u64>,
    /// For `throttle`. Seconds.
    pub window_seconds: Option<u64>,
    /// For `throttle`, instead of `window_seconds`.
    pub period: Option<Period>,
    /// For `throttle` with `period`: an IANA name.
    pub time_zone: Option<String>,
    /// For `throttle`: `agent`, `person`, `owner` or `organization`.
    pub per: Option<String>,
    /// For `require_approval`: the approval's TTL, in seconds.
    pub approval_ttl: Option<u64>,
    /// For `require_approval`: who may approve.
    pub approvers: Option<Approvers>,
}

/// An invalid field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleError {
    /// The field, for example `rules[2].condition`.
    pub field: String,
    /// What is wrong and how to fix it.
    pub message: String,
}

/// Counts the parts of rules that are expensive to validate.
#[derive(Debug, Clone, Copy, Default)]
pub struct ValidationCost {
    /// The number of conditions and costs.
    pub conditions: usize,
    patterns: usize,
    /// An unknown time zone is expensive, because finding a suggestion scans all known zones.
    has_unknown_time_zone: bool,
}

impl ValidationCost {
    /// Counts the expensive parts of `drafts`.
    pub fn of<'a>(drafts: impl IntoIterator<Item = &'a RuleDraft>) -> Self {
        let mut cost = Self::default();
        for draft in drafts {
            cost.conditions += expressions(draft).count();
            cost.has_unknown_time_zone |= draft.time_zone.as_deref().is_some_and(is_unknown_zone);
            cost.patterns += pattern_lists(draft)
                .iter()
                .filter_map(|(_, list)| list.map(Vec::len))
                .sum::<usize>();
        }
        cost
    }

    /// Returns whether [`check`] takes only microseconds.
    pub fn is_small(self) -> bool {
        self.conditions == 0 && self.patterns <= limits::PATTERNS_MAX && !self.has_unknown_time_zone
    }
}

/// Validates the rules of a policy.
pub fn check(drafts: &[RuleDraft]) -> Result<CheckedRules, Vec<RuleError>> {
    let count = drafts.len();
    let max = limits::RULES_MAX;
    if count == 0 || count > max {
        return Err(policy_error(format!("has {count} rules; a policy must have 1 to {max}")));
    }

    let checked = if ValidationCost::of(drafts).conditions == 0 {
        check_each(drafts, compile)?
    } else {
        // If the parser panics, we cannot tell which expression caused it, so all get an error.
        condition::on_parser_stack(|| check_each(drafts, compile)).unwrap_or_else(|| {
            check_each(drafts, |_, _| Err("could not be parsed; simplify it".to_owned()))
        })?
    };

    let steps = checked.steps;
    if steps > limits::POLICY_STEPS_PER_TENANT_MAX {
        return Err(policy_error(format!(
            "can take up to {steps} steps in total, but the limit is {}; use fewer conditions and \
             patterns",
            limits::POLICY_STEPS_PER_TENANT_MAX
        )));
    }

    let bytes = checked.stored_bytes();
    if bytes > limits::POLICY_MAX_BYTES {
        return Err(policy_error(format!(
            "take {bytes} bytes when stored, but the limit per policy is {}; use fewer or shorter \
             patterns and conditions, or split the policy",
            limits::POLICY_MAX_BYTES
        )));
    }

    Ok(checked)
}

/// Reports a problem with the rules as a whole.
fn policy_error(message: String) -> Vec<RuleError> {
    vec![RuleError { field: "rules".to_owned(), message }]
}

/// Validates each rule, and adds up their worst-case steps.
fn check_each(
    drafts: &[RuleDraft],
    compile: fn(&str, Stage) -> Result<Condition, String>,
) -> Result<CheckedRules, Vec<RuleError>> {
    let mut errors = FieldErrors { all: Vec::new(), rule: 0 };
    let mut rules = Vec::with_capacity(drafts.len());
    let mut steps: u64 = 0;
    let mut version = Version::FIRST;

    for (index, draft) in drafts.iter().enumerate() {
        errors.rule = index;
        for (field, text, stage) in expressions(draft) {
            match compile(text, stage) {
                Ok(compiled) => {
                    steps = steps.saturating_add(compiled.steps);
                    version = version.max(compiled.version);
                }
                Err(message) => errors.add(field, message),
            }
        }

        if draft.tools.is_some() && draft.scopes.is_some() {
            version = version.max(Gate::CallRuleScopes.since());
        }

        check_stage(draft, &mut errors);
        check_texts(draft, &drafts[..index], &mut errors);
        check_patterns(draft, &mut errors);
        if let Some(effect) = check_effect(draft, &mut errors) {
            let rule = build_rule(draft, effect);
            steps = steps.saturating_add(selector_steps(&rule));
            rules.push(rule);
        }
    }

    if !errors.all.is_empty() {
        return Err(errors.all);
    }
    Ok(CheckedRules { rules: rules.into(), steps, version })
}

struct FieldErrors {
    all: Vec<RuleError>,
    rule: usize,
}

impl FieldErrors {
    /// Records an error for `field` of the current rule, unless the error limit has been reached.
    fn add(&mut self, field: &str, message: impl Into<String>) {
        if self.all.len() >= limits::FIELD_ERRORS_MAX {
            return;
        }

        let field = format!("rules[{}].{field}", self.rule);
        self.all.push(RuleError { field, message: message.into() });
    }
}

/// Returns a rule's CEL expressions, each with its field and stage.
fn expressions(draft: &RuleDraft) -> impl Iterator<Item = (&'static str, &String, Stage)> {
    let stage = if draft.tools.is_some() { Stage::Call } else { Stage::Token };
    let condition = draft.condition.as_ref().map(|text| ("condition", text, stage));
    let cost = draft.cost.as_ref().map(|text| ("cost", text, Stage::Cost));
    condition.into_iter().chain(cost)
}

fn compile(text: &str, stage: Stage) -> Result<Condition, String> {
    Condition::compile(text, stage).map_err(|error| error.to_string())
}

type PatternList<'a> = (&'static str, Option<&'a Vec<String>>);

fn pattern_lists(draft: &RuleDraft) -> [PatternList<'_>; 8] {
    [
        ("tools", draft.tools.as_ref()),
        ("except_tools", draft.except_tools.as_ref()),
        ("except_scopes", draft.except_scopes.as_ref()),
        ("scopes", draft.scopes.as_ref()),
        ("agents", draft.agents.as_ref()),
        ("owners", draft.owners.as_ref()),
        ("target_services", draft.target_services.as_ref()),
        ("groups", draft.groups.as_ref()),
    ]
}

fn check_patterns(draft: &RuleDraft, errors: &mut FieldErrors) {
    if draft.resources.as_ref().is_some_and(Vec::is_empty) {
        errors.add("resources", "is empty and would match nothing; omit it to match everything");
    }

    for (name, list) in pattern_lists(draft) {
        let Some(list) = list else { continue };
        if list.is_empty() {
            let fix = match name {
                "tools" => "use [\"*\"] to match every tool",
                "except_tools" | "except_scopes" => "omit it",
                _ => "omit it to match everything",
            };
            errors.add(name, format!("is empty and would match nothing; {fix}"));
        }
        if list.len() > limits::PATTERNS_MAX {
            errors.add(
                name,
                format!("has {} patterns; the limit is {}", list.len(), limits::PATTERNS_MAX),
            );
        }

        for (index, pattern) in list.iter().enumerate() {
            let error = match name {
                "scopes" | "except_scopes" => scope_error(pattern),
                "tools" | "except_tools" => tool_error(pattern),
                _ => text_error(pattern),
            };
            if let Some(message) = error {
                errors.add(&format!("{name}[{index}]"), message);
            }
        }
    }
}

fn text_error(pattern: &str) -> Option<String> {
    if pattern.len() > limits::PATTERN_MAX_BYTES {
        return Some(format!("is longer than {} bytes", limits::PATTERN_MAX_BYTES));
    }
    pattern.chars().any(char::is_control).then(|| "contains a control character".to_owned())
}

fn tool_error(pattern: &str) -> Option<String> {
    if let Some(error) = text_error(pattern) {
        return Some(error);
    }
    if pattern.is_empty() || !pattern.chars().all(|c| c == '*' || is_tool_char(c)) {
        let error =
            "must consist of ASCII letters, digits and _ . / -, and `*` matches any number of them";
        return Some(error.to_owned());
    }
    None
}

fn scope_error(pattern: &str) -> Option<String> {
    if pattern.is_empty() {
        return Some("is empty; a scope must have at least one character".to_owned());
    }

    if let Some(invalid) = pattern.chars().find(|&c| !scope::is_name_char(c) && !".*".contains(c)) {
        return Some(format!(
            "contains {invalid:?} in {}; a scope may contain visible ASCII characters except `\"`, \
             `\\` and `,`, and `*` matches any number of them",
            scope::shown(pattern)
        ));
    }

    if pattern.len() > limits::SCOPE_MAX_BYTES {
        return Some(format!("is longer than {} bytes", limits::SCOPE_MAX_BYTES));
    }

    None
}

/// Lists the fields that this kind of rule (token or call) must not have, as
/// `(field, is_given, error)`.
fn foreign_fields(draft: &RuleDraft) -> Vec<(&'static str, bool, &'static str)> {
    const FOR_CALLS: &str = "only applies to call rules; add `tools` to this rule";
    const FOR_TOKENS: &str = "only applies to token rules; this rule has `tools`";

    if draft.tools.is_none() {
        return vec![
            ("except_tools", draft.except_tools.is_some(), FOR_CALLS),
            ("except_scopes", draft.except_scopes.is_some(), FOR_CALLS),
            ("cost", draft.cost.is_some(), FOR_CALLS),
        ];
    }

    vec![
        ("signed", draft.signed.is_some(), FOR_TOKENS),
        (
            "target_services",
            draft.target_services.is_some(),
            "only applies to token rules; in a rule with `tools`, list the names of registered \
             resources in `resources`",
        ),
    ]
}

/// Rejects token rule fields in a call rule, and vice versa. Also checks that a budget on tools has
/// its required fields.
fn check_stage(draft: &RuleDraft, errors: &mut FieldErrors) {
    for (field, is_given, error) in foreign_fields(draft) {
        if is_given {
            errors.add(field, error);
        }
    }

    match draft.effect.as_str() {
        "allow" if draft.tools.is_some() => errors.add(
            "effect",
            "cannot be allow, because call rules only restrict. To allow only some tools, deny \
             tools [\"*\"] and list them in except_tools",
        ),
        "throttle" if draft.tools.is_some() => {
            for (field, is_given, purpose) in [
                ("name", draft.name.is_some(), "so that edits keep what was spent"),
                ("per", draft.per.is_some(), "to say who shares the limit"),
                (
                    "resources",
                    draft.resources.is_some(),
                    "so that calls to another resource cannot spend it",
                ),
            ] {
                if !is_given {
                    errors.add(field, format!("is missing; a budget on tools needs it {purpose}"));
                }
            }
        }
        _ => {}
    }
}

fn check_texts(draft: &RuleDraft, earlier: &[RuleDraft], errors: &mut FieldErrors) {
    for (field, text, max) in [
        ("name", &draft.name, limits::NAME_MAX_CHARS),
        ("message", &draft.message, limits::RULE_MESSAGE_MAX_CHARS),
    ] {
        let Some(text) = text else { continue };
        if text.trim().is_empty() || text.chars().count() > max || text.contains(char::is_control) {
            let fix =
                if text.ends_with('\n') { ". In YAML, write >- instead of > or |" } else { "" };
            errors.add(field, format!("must be one line of 1 to {max} characters{fix}"));
        }
    }

    if draft.name.is_some() && earlier.iter().any(|other| other.name == draft.name) {
        errors.add("name", "is the name of an earlier rule, and would share its budget");
    }
}

/// Validates the effect. Fields that belong to a different effect are errors.
fn check_effect(draft: &RuleDraft, errors: &mut FieldErrors) -> Option<Effect> {
    let earlier_errors = errors.all.len();
    let effect = match draft.effect.as_str() {
        "allow" => Some(Effect::Allow(Allow { max_ttl_s: draft.max_ttl })),
        "deny" => Some(Effect::Deny),
        "throttle" => check_throttle(draft, errors).map(Effect::Throttle),
        "require_approval" => Some(Effect::RequireApproval(RequireApproval {
            approval_ttl_s: draft.approval_ttl.unwrap_or(limits::APPROVAL_TTL_DEFAULT_S),
            approvers: draft.approvers.clone().unwrap_or_default(),
        })),
        other => {
            errors.add(
                "effect",
                format!("is {other:?}; it must be allow, deny, throttle or require_approval"),
            );
            return None;
        }
    };

    check_range(errors, "max_ttl", draft.max_ttl, limits::TTL_MAX_S);
    check_range(errors, "approval_ttl", draft.approval_ttl, limits::APPROVAL_TTL_MAX_S);

    for (field, is_given, owner) in [
        ("max_ttl", draft.max_ttl.is_some(), "allow"),
        ("limit", draft.limit.is_some(), "throttle"),
        ("window_seconds", draft.window_seconds.is_some(), "throttle"),
        ("period", draft.period.is_some(), "throttle"),
        ("time_zone", draft.time_zone.is_some(), "throttle"),
        ("per", draft.per.is_some(), "throttle"),
        ("name", draft.name.is_some(), "throttle"),
        ("cost", draft.cost.is_some(), "throttle"),
        ("approval_ttl", draft.approval_ttl.is_some(), "require_approval"),
        ("approvers", draft.approvers.is_some(), "require_approval"),
    ] {
        if is_given && draft.effect != owner {
            errors.add(field, format!("only applies to {owner}; this rule is {}", draft.effect));
        }
    }

    if errors.all.len() > earlier_errors {
        return None;
    }
    effect
}

fn check_throttle(draft: &RuleDraft, errors: &mut FieldErrors) -> Option<Throttle> {
    if draft.limit.is_none() {
        errors.add("limit", "is missing; a budget allows `limit` per `period` or `window_seconds`");
    }
    check_range(errors, "limit", draft.limit, limits::THROTTLE_LIMIT_MAX);

    let schedule = schedule::check(draft.window_seconds, draft.period, draft.time_zone.as_deref());
    if let Err((field, message)) = &schedule {
        errors.add(field, message);
    }

    let per = match draft.per.as_deref() {
        None | Some("agent") => Per::Agent,
        Some("person") => Per::Person,
        Some("owner") => Per::Owner,
        Some("organization") => Per::Organization,
        Some(other @ ("day" | "week" | "month")) => {
            errors
                .add("per", format!("says who shares the limit; write `period: {other}` instead"));
            return None;
        }
        Some(other) => {
            errors.add(
                "per",
                format!("is {other:?}; it must be agent, person, owner or organization"),
            );
            return None;
        }
    };

    Some(Throttle {
        name: draft.name.clone(),
        cost: draft.cost.clone(),
        limit: draft.limit?,
        schedule: schedule.ok()?,
        per,
    })
}

fn check_range(errors: &mut FieldErrors, field: &str, value: Option<u64>, max: u64) {
    if value.is_some_and(|value| value == 0 || value > max) {
        errors.add(field, format!("must be 1 to {max}"));
    }
}

fn build_rule(draft: &RuleDraft, effect: Effect) -> Rule {
    let draft = draft.clone();
    Rule {
        effect,
        tools: draft.tools,
        except_tools: draft.except_tools,
        except_scopes: draft.except_scopes,
        resources: draft.resources,
        message: draft.message,
        scopes: draft.scopes,
        agents: draft.agents,
        owners: draft.owners,
        target_services: draft.target_services,
        groups: draft.groups,
        signed: draft.signed,
        condition: draft.condition,
    }
}

#[cfg(test)]
mod tests;
