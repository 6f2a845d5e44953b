//! Runs the commands in `docs/` against nodes started as documented.
//!
//! `sh` blocks need one node, and `bash` blocks the cluster of `scripts/cluster`.

mod commands;
mod lint;
mod rules;

pub use self::commands::{blocks, fences, follow, read, script, steps};

use crate::testkit::{
    cluster::Script,
    dns::DnsServer,
    harness::TestNode,
    process::{Node, bash, run_to_end},
};

/// Starts `authrai dev` with `flags`, pastes its `export` line, and runs the page's commands.
/// Returns the node's output, rewritten to use the documented address.
pub async fn follow_with_dev(path: &str, flags: &[&str]) -> String {
    follow_edited(path, flags, |_| {}).await
}

/// Like `follow_with_dev`, but `edit` adds what the reader does outside the terminal.
async fn follow_edited(path: &str, flags: &[&str], edit: fn(&mut Vec<(String, &str)>)) -> String {
    let page = read(path);
    let start = ["dev"].iter().chain(flags).copied().collect::<Vec<_>>().join(" ");
    let says_how = ["authrai ", "scripts/"].iter().any(|it| page.contains(&format!("{it}{start}")));
    assert!(says_how, "{path} must say how to start its node");
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(&folder.path().join(".authrai"), flags).ready().await;
    let welcome = node.printed();
    let export = welcome.lines().find(|line| line.trim().starts_with("export "));
    let page = page.replace(SHOWN_ADDRESS, node.address());
    let mut steps = steps(&page, "sh");
    assert!(!steps.is_empty(), "{path} must contain its commands");
    edit(&mut steps);
    steps.insert(0, (export.expect("an export line").to_owned(), ""));
    follow(&steps, folder.path(), &[]);
    node.stop();
    welcome.replace(node.address(), SHOWN_ADDRESS)
}

/// The address of `authrai dev`.
const SHOWN_ADDRESS: &str = "127.0.0.1:8080";
/// The addresses of `scripts/cluster`, without the last digit.
const SHOWN_PORTS: &str = "127.0.0.1:818";

#[tier::extended]
#[test]
fn the_commands_that_kill_a_leader_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join(".authrai-cluster");
    let script = Script::new(&data_dir);
    let page = read("docs/cluster.md")
        .replace(SHOWN_PORTS, script.address(0).strip_suffix('0').expect("ten ports"))
        .replace("\nscripts/cluster", &format!("\n{}", script.command()));

    let paste = r#"
        cluster=.authrai-cluster/cluster.json
        export AUTHRAI_KEY=$(jq -r .api_key $cluster) AUTHRAI_URL=$(jq -r '[.nodes[].url] | join(",")' $cluster)"#;
    let kill_leader = r#"
        leader=$(AUTHRAI_OPERATOR_KEY=$(jq -r .operator_key $cluster) authrai cluster status --json | jq .leader)
        kill -9 $(jq ".nodes[] | select(.id == $leader) | .pid" $cluster)"#;
    let ask_every_node = "
        for url in ${AUTHRAI_URL//,/ }; do
          authrai token verify $token --url $url  # exits with 1
          authrai audit check --url $url --json | jq -c '{ok, length}'
        done";
    let responses = "… not valid: revoked. …\n{\"ok\":true,\"length\":4}\n".repeat(3);

    let mut steps = steps(&page, "bash");
    steps.insert(4, (ask_every_node.to_owned(), &responses));
    steps.insert(2, (kill_leader.to_owned(), ""));
    steps.insert(1, (paste.to_owned(), ""));
    follow(&steps, folder.path(), &Script::environment());
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_beginners_print_the_documented_output() {
    follow_with_dev("docs/getting-started.md", &[]).await;
    follow_with_dev("docs/command-line.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_the_http_api_print_the_documented_output() {
    let welcome = follow_edited("docs/http-api.md", &[], |steps| {
        // The reader copies the agent's ID and the token from the first two responses.
        for (index, (commands, _)) in steps.iter_mut().enumerate() {
            *commands = format!("{} | tee {index}.json", commands.trim_end())
                .replace("agent_…", "'$(jq -r .id 0.json)'")
                .replace("rai_live_…", "'$(jq -r .token 1.json)'");
        }
    })
    .await;

    let page = read("docs/http-api.md");
    assert!(commands::shows(blocks(&page, "console")[0].1, &welcome), "{welcome}");
    follow_with_dev("docs/idempotency.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_plans_and_audits_print_the_documented_output() {
    follow_with_dev("docs/plans.md", &["--plan", "free"]).await;
    follow_with_dev("docs/audit.md", &[]).await;
    follow_with_dev("docs/audit-events.md", &[]).await;
    follow_with_dev("docs/stats.md", &[]).await;
    follow_with_dev("docs/denials.md", &[]).await;
    follow_with_dev("docs/audit-monitor.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_a_siem_print_the_documented_output() {
    follow_with_dev("docs/audit-siem.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_policies_print_the_documented_output() {
    follow_with_dev("docs/policies.md", &[]).await;
    follow_with_dev("docs/approve-one-action.md", &[]).await;
    follow_with_dev("docs/budgets.md", &[]).await;
    follow_with_dev("docs/activity.md", &[]).await;
    follow_with_dev("docs/replay.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_delegation_print_the_documented_output() {
    follow_with_dev("docs/delegation.md", &[]).await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_for_somebody_who_leaves_print_the_documented_output() {
    const IN_THE_DASHBOARD: &str = r#"
        link=$(authrai person sign-in-link Ada -q --yes)
        curl -s -c ada.jar $AUTHRAI_URL/sign-in/link -H "Origin: $AUTHRAI_URL" -d "secret=${link#*#}"
        ada() { curl -s -b ada.jar -H 'AuthRAI-Session: 1' "$AUTHRAI_URL/v1/$@"; }
        laptop=$(ada api-keys --json '{"name":"laptop","environment":"live"}' | jq -r .key)
        production=$(ada api-keys --json '{"name":"production","environment":"live"}' | jq -r .key)
        ada agents --json '{"name":"crawler","owner":"search"}' -o /dev/null"#;
    const STATUSES: &str = r#"
        ada me -o /dev/null -w '%{http_code} '
        for key in $laptop $production; do
          curl -s $AUTHRAI_URL/v1/agents -H "Authorization: Bearer $key" -o /dev/null -w '%{http_code} '
        done"#;
    const PERSONAL_DATA: &str = r#"
        authrai audit export audit.json > /dev/null
        grep --count -e 'Ada"' -e ada@acme audit.json  # exits with 1"#;

    follow_edited("docs/offboarding.md", &[], |steps| {
        steps.push((PERSONAL_DATA.to_owned(), "0"));
        steps.insert(4, (STATUSES.to_owned(), "401 401 401"));
        steps.insert(3, (STATUSES.to_owned(), "401 401 200"));
        steps.insert(1, (IN_THE_DASHBOARD.to_owned(), ""));
    })
    .await;
}

#[tier::extended]
#[tokio::test]
async fn the_commands_on_fleets_print_the_documented_output() {
    follow_with_dev("docs/fleet.md", &[]).await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn the_commands_on_domains_print_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let dns = DnsServer::start().await;
    let node = TestNode::start_with(&[("dns.servers", &dns.setting())]).await;
    let key = node.api.key.clone().expect("a key");
    let environment = [("AUTHRAI_URL", node.api.url.clone()), ("AUTHRAI_KEY", key)];

    let page = read("docs/domains.md");
    let (before, after) = page.split_once("Create the record").expect("the step");
    follow(&steps(before, "sh"), folder.path(), &environment);

    let domains = node.api.get("/v1/domains").await.expect(200);
    let value = domains["data"][0]["txt_record"]["value"].as_str().expect("a value");
    dns.set("_authrai-challenge.acme.example", &[value]);

    follow(&steps(after, "sh"), folder.path(), &environment);
    node.stop().await;
}

/// Runs a page that needs no node. Returns its folder.
fn follow_offline(path: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    follow(&steps(&read(path), "sh"), folder.path(), &[]);
    folder
}

#[test]
fn the_template_against_prompt_injection_passes_its_tests() {
    follow_offline("docs/prompt-injection.md");
}

#[test]
fn the_documented_check_job_fails_on_a_misspelled_tool_and_on_a_warning() {
    let folder = follow_offline("docs/test-policies.md");
    let page = read("docs/test-policies.md");
    let (workflow, _) = blocks(&page, "yaml").pop().expect("a workflow");
    let (_, job) = workflow.split_once("- run: ").expect("a command");

    for (tools, passes) in [("refund", true), ("refnud", false), ("refund, 'wipe_*'", false)] {
        let rule = format!("{{effect: deny, resources: [Store], tools: [{tools}], groups: [a]}}");
        let policy = format!("policies: [{{name: Freeze, rules: [{rule}]}}]");
        std::fs::write(folder.path().join("authrai/freeze.yaml"), policy).expect("written");

        let output = run_to_end(bash(job).current_dir(folder.path()));
        assert_eq!(output.status.success(), passes, "{tools}: {output:?}");
    }
}
