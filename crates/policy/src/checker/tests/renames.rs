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

/// Returns what a plan says about a valid change.
fn coverage(tenant: &Tenant, actions: &[Action]) -> Vec<String> {
    assert_accepted(&tenant.check(actions.to_vec()));
    let after = tenant.with(actions.to_vec());
    crate::describe_coverage(tenant.state(), after.state(), ALICE_TENANT, &agents())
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
            let finding = assert_first(&findings, Level::Error, r#"takes the tool "git_push""#);
            assert_eq!(finding.field, "tools[1]");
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
fn the_new_tool_need_not_resemble_the_old_one() {
    let tenant = mirrored(&json!({"tools": ["git_push"]}));
    let unlike = replace_push(vec![Tool::new("upload", "git.write")]);
    assert_first(&tenant.check([unlike]), Level::Error, "outside it");

    let split = replace_push(vec![push_as("git_send"), push_as("upload")]);
    let findings = mirrored(&json!({"tools": ["git_*"]})).check([split]);
    assert_first(&findings, Level::Error, r#"leaves the tool "upload""#);

    let rewritten = tool("upload", "git.write", &json!({"properties": {"hard": {}}}));
    let findings = mirrored(&on("*", FORCED)).check([replace_push(vec![rewritten])]);
    assert_first(&findings, Level::Error, "reads the argument");

    let allowlist = mirrored(&json!({"tools": ["*"], "except_tools": ["*_log"]}));
    let findings = allowlist.check([replace_push(vec![push_as("push_log")])]);
    assert_first(&findings, Level::Error, "outside it");
}

#[test]
fn a_rename_over_several_writes_passes_but_each_plan_shows_its_part() {
    let tenant = mirrored(&json!({"tools": ["git_push"]}));
    let rule = r#"1 (deny) of the policy "Policy 1""#;
    let loss = format!(r#"Rule {rule} loses the tool "git_push" of "Git"."#);
    let arrival = r#"The tool "upload" of "Git" is restricted by no rule."#;

    // `gateway pin` hides both names, and someone later unhides the new one.
    let pin = replace_push(vec![hidden(push_as("git_push")), hidden(push_as("upload"))]);
    assert_eq!(coverage(&tenant, std::slice::from_ref(&pin)), [loss.as_str()]);

    let pinned = tenant.with([pin]);
    let rename = replace_push(vec![push_as("upload")]);
    assert_eq!(coverage(&pinned, std::slice::from_ref(&rename)), [arrival]);
    assert_eq!(
        coverage(&pinned, &[set_tools(GIT, git_tools())]),
        [format!(r#"The tool "git_push" of "Git" is restricted by rule {rule}."#)]
    );

    let rules = Some(policy(1, &[json!({"tools": ["git_push", "refund"]})]).rules);
    let other_edit = UpdatePolicy { rules, ..update_policy(1) };
    assert_eq!(coverage(&tenant, &[rename, other_edit.into()]), [loss.as_str(), arrival]);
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
        assert_first(&findings, Level::Error, "out of rule 1 (deny)");

        let findings = tenant.check([replace_push(vec![hidden(push_with(schema))])]);
        assert_accepted(&findings);
    }
}

#[test]
fn one_tool_of_a_pattern_cannot_drop_an_argument_that_the_rule_reads() {
    let without = push_with(&json!({"properties": {"remote": {"type": "string"}}}));
    assert_first(
        &mirrored(&on("git_*", FORCED)).check([replace_push(vec![without])]),
        Level::Error,
        "force",
    );

    let either = on("git_*", "has(call.arguments.force) || has(call.arguments.count)");
    let counted = push_with(&json!({"properties": {"count": {"type": "integer"}}}));
    assert_first(&mirrored(&either).check([replace_push(vec![counted])]), Level::Error, "force");
}

#[test]
fn a_tool_cannot_lose_a_default_that_a_rule_relies_on() {
    let forced = push_with(&json!({"properties": {"force": {"default": true}}}));
    let tenant = mirrored(&on("git_push", FORCED)).with([replace_push(vec![forced])]);

    let optional = push_with(&json!({"properties": {"force": {}}}));
    assert_first(&tenant.check([replace_push(vec![optional])]), Level::Error, "reads the argument");
}

#[test]
fn an_argument_that_a_rule_reads_cannot_become_optional() {
    let optional = push_with(&json!({"properties": {"force": {"type": "boolean"}}}));
    let loosen = replace_push(vec![optional]);

    for condition in [
        FORCED,
        "'force' in call.arguments && call.arguments.force",
        "call.arguments.force != null && call.arguments.force",
        "size(call.arguments) > 0 && call.arguments.force",
        "call.arguments.force",
    ] {
        let tenant = mirrored(&on("git_push", condition));
        assert_first(&tenant.check([loosen.clone()]), Level::Error, "optional");
        assert_accepted(&tenant.with([loosen.clone()]).check([set_tools(GIT, git_tools())]));
    }
}

#[test]
fn a_tool_cannot_move_to_a_resource_outside_its_rule() {
    let split =
        [replace_push(vec![]), resource(4, "Remotes", Some(vec![push_as("git_push")])).into()];

    let scoped = mirrored(&json!({"tools": ["git_*"], "resources": [GIT]}));
    assert_first(&scoped.check(split.clone()), Level::Error, r#"of "Remotes" outside"#);
    let rules = Some(policy(1, &[json!({"tools": ["git_*"], "resources": [GIT, 4]})]).rules);
    let edit = UpdatePolicy { rules, ..update_policy(1) };
    assert_eq!(scoped.check(split.clone().into_iter().chain([edit.into()])), []);

    for rule in [
        json!({"scopes": ["git.write"], "resources": [GIT]}),
        json!({"condition": "request.target_service == 'https://r1.example'"}),
    ] {
        assert_first(&mirrored(&rule).check(split.clone()), Level::Error, r#"of "Remotes""#);
    }
    assert_eq!(mirrored(&json!({"tools": ["git_*"]})).check(split), []);
}

#[test]
fn only_its_first_schema_can_give_a_tool_an_argument_that_a_rule_reads() {
    let tenant = mirrored(&on("git_*", FORCED));
    let declared =
        tenant.with([replace_push(vec![push_with(&json!({"properties": {"remote": {}}}))])]);
    assert_first(&declared.check([set_tools(GIT, git_tools())]), Level::Error, "force");

    let undeclared = tenant.with([replace_push(vec![Tool::new("git_push", "git.write")])]);
    assert_accepted(&undeclared.check([set_tools(GIT, git_tools())]));
}
