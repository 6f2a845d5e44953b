//! Which files `check` accepts, although it knows nothing about their environment.

use super::{STORE, check, tests};

#[test]
fn a_misspelled_tool_is_an_error_and_a_warning_fails_only_with_strict() {
    let policy = |tool: &str| {
        format!(
            "policies:\n- name: a\n  rules: [{{effect: deny, resources: [Store], tools: [{tool}]}}]"
        )
    };
    check(&[STORE, &policy("refund")], &["--strict"]).expect(0);

    let error = check(&[STORE, &policy("refnud")], &[]).expect(65).stderr;
    assert!(error.contains("b.yaml:3: item 1 of tools in rule 1 "), "{error}");

    let idle = policy("refund, 'wipe_*'");
    let shown = check(&[STORE, &idle], &[]).expect(0).stdout;
    assert!(shown.starts_with("warning: b.yaml:3: item 2 of tools in rule 1: "), "{shown}");
    check(&[STORE, &idle], &["--strict"]).expect(65);
}

#[test]
fn files_for_a_real_environment_pass_without_it() {
    let files = "
agents:
  - {id: agent_01j1qz4zk8e6m2v7x9c3b5n0ah, name: twin, owner: support}
  - {id: agent_01j1qz4zk8e6m2v7x9c3b5n0aj, name: twin, owner: support}
resources:
  - {id: res_01j1qz4zk8e6m2v7x9c3b5n0ah, name: Mail, identifier: https://mail.example, scopes: [{name: mail}]}
policies:
  - id: pol_01j1qz4zk8e6m2v7x9c3b5n0ah
    name: Twins
    rules:
      - {effect: deny, agents: [agent_01j1qz4zk8e6m2v7x9c3b5n0ah], resources: [res_01j1qz4zk8e6m2v7x9c3b5n0ah]}
      - {effect: require_approval, groups: [contractors], approvers: {groups: [finance], count: 2}}
webhooks:
  - {id: wh_01j1qz4zk8e6m2v7x9c3b5n0ah, events: [token.denied]}
  - {name: chat, format: slack, url_env: UNSET_IN_THIS_TEST}
  - {name: internal, url: 'https://10.0.0.1/events', events: [token.denied]}
trusted_issuers:
  - name: GitHub
    kind: workload
    issuer: https://token.actions.githubusercontent.com
    identities: [{agent: refund-bot, claims: {repository: acme/shop, ref: refs/heads/main}}]
";
    let section = tests(&[
        "agent: agent_01j1qz4zk8e6m2v7x9c3b5n0ah, resource: Mail, tool: send, expect: denied",
        "agent: agent_01j1qz4zk8e6m2v7x9c3b5n0aj, resource: Mail, tool: send, expect: allowed",
    ]);
    check(&[STORE, files, &section], &["--strict"]).expect(0);
}

#[test]
fn agents_that_the_files_do_not_manage_are_assumed_to_exist() {
    let files = "
resources:
  - {name: Mail, identifier: https://mail.example, scopes: [{name: mail}], agent: mail-server}
policies:
  - {name: a, rules: [{effect: deny, agents: [crawler], owners: [search], resources: [Mail]}]}
";
    let section = tests(&["agent: {name: crawler, owner: search}, scope: [mail], expect: denied"]);
    check(&[files, &section], &["--strict"]).expect(0);

    // Once the files list the agents, a name that they lack is probably a mistake.
    let shown = check(&[files, "agents: [{name: a, owner: b}]"], &["--strict"]).expect(65).stdout;
    assert!(shown.contains("mail-server") && shown.contains("crawler"), "{shown}");
}

#[test]
fn no_plan_quota_or_apply_limit_applies() {
    let mut files = "settings: {default_effect: deny}\nagents:\n".to_owned();
    for index in 0..100 {
        files += &format!("- {{name: a{index}, owner: b}}\n");
    }

    // With the settings, one apply could not make these changes together.
    files += "resources:\n";
    for index in 0..1_000 {
        let identifier = format!("https://r{index}.example");
        files +=
            &format!("- {{name: r{index}, identifier: {identifier}, scopes: [{{name: a}}]}}\n");
    }
    check(&[&files], &["--strict"]).expect(0);
}

#[test]
fn without_resources_references_are_unchecked_and_tests_are_an_error() {
    let policy =
        "policies:\n- name: a\n  rules: [{effect: deny, resources: [Git], tools: [git_comit]}]";

    let shown = check(&[policy], &[]).expect(0).stdout;
    assert!(shown.starts_with("warning: a.yaml:3: ") && shown.contains("unchecked"), "{shown}");
    check(&[policy], &["--strict"]).expect(65);

    let section = tests(&["resource: Git, tool: git_comit, expect: denied"]);
    let error = check(&[policy, &section], &[]).expect(65).stderr;
    assert!(error.contains("b.yaml:1: tests need the resources"), "{error}");
}
