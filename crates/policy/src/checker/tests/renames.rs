//! A rename must not escape a rule just because something else keeps the old name.

use authrai_core::{policy::UpdatePolicy, testing::samples::update_policy};

use super::*;

const MIRROR: u8 = 3;
const FORCED: &str = "has(call.arguments.force) && call.arguments.force";

/// Returns a tenant with this rule, in which `Mirror` has the same tools as `Git`.
fn mirrored(rule: &Value) -> Tenant {
    let mirror = resource(MIRROR, "Mirror", Some(git_tools()));
    Tenant::new().with([mirror.into()]).with_rules(std::slice::from_ref(rule))
}

fn push_as(name: &str) -> Tool {
    Tool { name: name.into(), ..git_tools().remove(1) }
}

fn push_with(schema: &Value) -> Tool {
    tool("git_push", "git.write", schema)
}

fn hidden(tool: Tool) -> Tool {
    Tool { hidden: true, ..tool }
}

fn replace_push(replacements: Vec<Tool>) -> Action {
    let mut tools = git_tools();
    tools.splice(1..2, replacements);
    set_tools(GIT, tools)
}

#[test]
fn a_tool_cannot_be_renamed_out_of_a_rule() {
    for rule in [
        json!({"tools": ["git_push"], "resources": [GIT, MIRROR]}),
        json!({"tools": ["git_push"]}),
        json!({"tools": ["git_*"], "resources": [GIT]}),
        on("*", "call.tool == 'git_push'"),
    ] {
        for replacements in [
            vec![push_as("upload")],
            vec![push_as("upload"), hidden(push_as("git_push"))],
            vec![Tool::new("push", "git.write")],
        ] {
            let findings = mirrored(&rule).check([replace_push(replacements)]);
            let finding = assert_first(&findings, Level::Error, r#""git_push" under a new name"#);
            assert_eq!(finding.field, "tools[1].name");
        }
    }
}

#[test]
fn a_tool_can_be_removed_or_added_or_renamed_together_with_its_rule() {
    let tenant = mirrored(&json!({"tools": ["*_push"]}));
    assert_eq!(tenant.check([replace_push(vec![])]), []);
    assert_eq!(tenant.check([replace_push(vec![push_as("git_push"), push_as("upload")])]), []);
    assert_eq!(tenant.check([replace_push(vec![push_as("repo_push")])]), []);

    let rules = Some(policy(1, &[json!({"tools": ["*_push", "upload"]})]).rules);
    let edit = UpdatePolicy { rules, ..update_policy(1) };
    assert_eq!(tenant.check([replace_push(vec![push_as("upload")]), edit.into()]), []);
}

#[test]
fn a_doubtful_rename_gets_a_warning() {
    let tenant = mirrored(&json!({"tools": ["git_push"]}));
    let unlike = replace_push(vec![Tool::new("upload", "git.write")]);
    assert_first(&tenant.check([unlike]), Level::Warning, "under a new name");

    let split = replace_push(vec![push_as("git_send"), push_as("upload")]);
    let findings = mirrored(&json!({"tools": ["git_*"]})).check([split]);
    assert_first(&findings, Level::Warning, r#"Add "upload""#);

    let rewritten = tool("upload", "git.write", &json!({"properties": {"hard": {}}}));
    let findings = mirrored(&on("*", FORCED)).check([replace_push(vec![rewritten])]);
    assert_first(&findings, Level::Warning, "reads the new name");

    let rules = Some(policy(1, &[json!({"tools": ["git_push", "refund"]})]).rules);
    let other_edit = UpdatePolicy { rules, ..update_policy(1) };
    let findings = tenant.check([replace_push(vec![push_as("upload")]), other_edit.into()]);
    assert_first(&findings, Level::Warning, "under a new name");

    let allowlist = mirrored(&json!({"tools": ["*"], "except_tools": ["*_log"]}));
    let findings = allowlist.check([replace_push(vec![push_as("push_log")])]);
    assert_first(&findings, Level::Warning, "is exempt from");

    // `gateway pin` hides both names, and someone later unhides the new one.
    let pin = replace_push(vec![hidden(push_as("git_push")), hidden(push_as("upload"))]);
    assert_first(&tenant.check([pin]), Level::Warning, "under a new name");

    let removed = hidden(Tool::new("git_push", "git.write"));
    let unlike = replace_push(vec![removed.clone(), hidden(Tool::new("upload", "git.read"))]);
    let findings = mirrored(&json!({"scopes": ["git.write"]})).check([unlike]);
    assert_first(&findings, Level::Warning, "takes it out");

    let pin = replace_push(vec![removed.clone(), hidden(push_as("upload"))]);
    let unhide = replace_push(vec![removed, push_as("upload")]);
    assert_first(&tenant.with([pin]).check([unhide]), Level::Warning, "under a new name");
}

#[test]
fn an_argument_or_an_enum_value_cannot_be_renamed_out_of_a_rule() {
    let renamed = json!({"properties": {"overwrite": {"type": "boolean"}}});
    let open = json!({"properties": renamed["properties"], "additionalProperties": true});
    let uppercase = json!({"properties": {"mode": {"enum": ["REBASE"]}}, "required": ["mode"]});

    for (rule, schema) in [
        (on("git_*", FORCED), &renamed),
        (on("git_push", FORCED), &open),
        (on("git_push", "call.arguments.mode == 'rebase'"), &uppercase),
    ] {
        let tenant = mirrored(&rule);
        let findings = tenant.check([replace_push(vec![push_with(schema)])]);
        assert_first(&findings, Level::Error, "loses what rule 1 (deny)");

        let findings = tenant.check([replace_push(vec![hidden(push_with(schema))])]);
        assert_first(&findings, Level::Warning, "before you unhide");
    }
}

#[test]
fn one_tool_of_a_pattern_can_drop_an_argument_or_use_another_name_that_the_rule_reads() {
    let without = push_with(&json!({"properties": {"remote": {"type": "string"}}}));
    assert_accepted(&mirrored(&on("git_*", FORCED)).check([replace_push(vec![without])]));

    let either = on("git_*", "has(call.arguments.force) || has(call.arguments.count)");
    let counted = push_with(&json!({"properties": {"count": {"type": "integer"}}}));
    assert_accepted(&mirrored(&either).check([replace_push(vec![counted])]));
}

#[test]
fn losing_a_default_that_a_rule_relies_on_gets_a_warning() {
    let forced = push_with(&json!({"properties": {"force": {"default": true}}}));
    let tenant = mirrored(&on("git_push", FORCED)).with([replace_push(vec![forced])]);

    let optional = push_with(&json!({"properties": {"force": {}}}));
    assert_first(&tenant.check([replace_push(vec![optional])]), Level::Warning, "has() is false");
    assert_eq!(tenant.check([replace_push(vec![push_as("git_push")])]), []);
}

#[test]
fn a_tool_cannot_move_to_a_resource_outside_its_rule() {
    let split =
        [replace_push(vec![]), resource(4, "Remotes", Some(vec![push_as("git_push")])).into()];

    let scoped = mirrored(&json!({"tools": ["git_*"], "resources": [GIT]}));
    assert_first(&scoped.check(split.clone()), Level::Error, r#"from "Git" to "Remotes""#);
    let copy = policy(2, &[json!({"tools": ["git_push"], "resources": [4]})]);
    assert_eq!(scoped.check(split.clone().into_iter().chain([copy.into()])), []);

    for rule in [
        json!({"scopes": ["git.write"], "resources": [GIT]}),
        json!({"condition": "request.target_service == 'https://r1.example'"}),
    ] {
        assert_first(&mirrored(&rule).check(split.clone()), Level::Warning, r#"of "Remotes""#);
    }
    assert_eq!(mirrored(&json!({"tools": ["git_*"]})).check(split), []);
}
