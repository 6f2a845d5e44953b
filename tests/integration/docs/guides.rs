//! Runs the cluster guides and runbooks against a real local cluster.
//!
//! A page's `sh` blocks run in order in one shell, and its `sh serve` blocks run in the background.
//! Each runbook starts from the cluster in docs/cluster.md, after the failure it covers. In a
//! command, `…` stands for a value that the reader copies from earlier output.

use std::os::unix::process::CommandExt;

use rustix::process::{Pid, Signal, kill_process_group};

use crate::{
    docs::pages::{self, blocks, fences, read},
    testkit::{cluster::Ports, process::bash},
};

/// `pid_of` prints the process id of node `$1`, and `stop` sends it signal `$2`. `copy` waits for
/// new output that matches `$1`, and prints the match.
const HELPERS: &str = r#"
touch served.log copied.log
exec >> printed.log 2>> errors.log
copy() {
  for _ in $(seq 1200); do
    text=$(grep -ohE "$1" printed.log served.log | grep -vxFf copied.log | head -n 1) || true
    if [[ $text ]]; then tee -a copied.log <<< "$text"; return; fi
    sleep 0.05
  done
  echo "false nothing has printed $1" | tee -a errors.log
}
pid_of() {
  for process in /proc/[0-9]*; do
    [[ "$(cat $process/comm 2>/dev/null)" == authrai ]] || continue
    [[ "$(readlink $process/cwd)" == "$PWD" ]] || continue
    if grep -q "node-$1.toml" $process/cmdline; then echo ${process#/proc/}; fi
  done
}
stop() {
  local pid=$(pid_of $1)
  kill $2 $pid
  while [[ -d /proc/$pid ]]; do sleep 0.05; done
}
"#;

/// Returns a page's commands as a script.
fn script(page: &str) -> String {
    let scripts = fences(page).into_iter().map(|fence| match fence.language {
        _ if fence.title.is_some() => fence.save_command(),
        "sh" => pages::script(fence.text).lines().map(completed).collect(),
        "sh serve" => format!("{{\n{}}} >> served.log 2>&1 &\n", fence.text),
        _ => String::new(),
    });
    scripts.collect()
}

/// Fills in what the reader would copy from earlier output: an operator key, or a whole command.
fn completed(line: &str) -> String {
    match line.replace("rai_op_…", "$(copy 'rai_op_[0-9A-Za-z_-]+')") {
        line if line.contains('…') => format!("$(copy '{}')\n", line.replace('…', "[0-9a-f]+")),
        line => line + "\n",
    }
}

/// Replaces the documented API, peer and metrics ports with the test's own.
fn with_ports(text: &str, ports: &Ports) -> String {
    let ten = |first: u16| format!("127.0.0.1:{}", first / 10);
    text.replace("127.0.0.1:808", &ten(ports.base))
        .replace("127.0.0.1:760", &ten(ports.base + 100))
        .replace("127.0.0.1:946", &ten(ports.base + 150))
}

/// Runs a script in a fresh folder with its own ports, then kills everything it started. Asserts
/// success and returns its standard output.
fn run(script: &str) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    let ports = Ports::claim();
    let script = with_ports(script, &ports);
    let mut shell = bash(&format!("{HELPERS}\n{script}"));
    shell.current_dir(folder.path()).process_group(0).env("HOME", folder.path());
    let mut child = shell.spawn().expect("bash");
    let group = Pid::from_child(&child);
    let status = child.wait().expect("an exit code");
    // Fails if every process in the group has already exited.
    let _ = kill_process_group(group, Signal::KILL);
    let [served, printed, errors] = ["served.log", "printed.log", "errors.log"]
        .map(|log| std::fs::read_to_string(folder.path().join(log)).expect("a log"));
    let ends = [&served, &printed, &errors]
        .map(|text| &text[text.floor_char_boundary(text.len().saturating_sub(2_000))..]);
    assert!(status.success(), "{}", ends.join("\n---\n"));
    printed
}

/// Starts the cluster from docs/cluster.md, then runs `failure`, the page, and `then`.
fn follow(page: &str, failure: &str, then: &str) -> String {
    follow_text(&read(page), failure, then)
}

/// Like `follow`, but takes the text of a page or of one of its sections.
fn follow_text(text: &str, failure: &str, then: &str) -> String {
    let page = script(text);
    assert!(!page.is_empty(), "the page must contain commands");
    let (configure, start) = tutorial_setup();
    run(&format!("{configure}{start}\n{failure}\n{page}\n{then}"))
}

/// Returns the parts of a page before and after `heading`.
fn split_page(path: &str, heading: &str) -> (String, String) {
    let page = read(path);
    let (before, after) = page.split_once(heading).expect("the heading");
    (before.to_owned(), after.to_owned())
}

/// Returns the tutorial's scripts that configure and start the nodes, logging to `served.log`.
fn tutorial_setup() -> (String, String) {
    let (setup, _) = split_page("docs/cluster.md", "### 3.");
    let (configure, start) = setup.split_once("### 2.").expect("the second step");
    (script(configure), script(start).replace("&> node-$n.log", "&>> served.log"))
}

#[tier::extended]
#[test]
fn the_cluster_tutorial_prints_the_documented_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let ports = Ports::claim();
    // Without `disown`, bash reports the killed node at an unpredictable point in the output.
    let page = with_ports(&read("docs/cluster.md"), &ports).replace("=$!\n", "=$!; disown\n");

    let mut steps = pages::steps(&page, "sh");
    let clean_up = "trap 'kill -9 ${pid[@]} 2> /dev/null || true' EXIT";
    steps.insert(0, (clean_up.to_owned(), ""));
    pages::follow(&steps, folder.path(), &[]);
}

/// Creates one key of each kind, in the variables that the pages use.
const KEYS: &str = r#"
org=$(authrai org create Acme --plan unlimited -q)
export AUTHRAI_KEY=$(authrai org create-key $org --name first --environment live --permissions '*' -q)
KEY_ID=$(authrai key create second --environment live -o json | jq -r .id)
AGENT_ID=$(authrai agent create crawler --owner search -o json | jq -r .id)
TOKEN=$(authrai token issue $AGENT_ID --scope db.read -q)
WEBHOOK_ID=$(authrai webhook create https://example.com/hook --events agent.created -o json | jq -r .id)
OPERATOR_KEY_ID=$(authrai cluster operator-keys -q | head -n 1)
KID=$(authrai cluster keys -o json | jq -r '.data[0].kid')
"#;

/// Prints the voters' ids once there are `$1` of them.
const VOTERS: &str = r#"
voters() {
  for _ in $(seq 1200); do
    authrai cluster status --json | jq -ce "[.members[] | select(.voter).id] | select(length == $1)" && return
    sleep 0.05
  done
  return 1
}
"#;

#[tier::extended]
#[test]
fn a_lost_node_is_replaced() {
    let failure = format!(
        "{VOTERS}stop 3 -KILL; rm -r node-3
        until authrai cluster status --json | jq -e '.leader == 1 or .leader == 2' &&
          authrai health; do sleep 0.05; done"
    );
    let (replace, _) = split_page("docs/runbooks/lost-node.md", "## Add a node");
    let printed = follow_text(&replace, &failure, "voters 3");
    assert!(printed.ends_with("[1,2,3]\n"), "{printed}");
}

#[tier::nightly]
#[test]
fn nodes_are_added_by_listing_them_and_by_hand() {
    let (_, page) = split_page("docs/runbooks/lost-node.md", "## Add a node");
    let (list, start) = page.split_once("Restart the existing nodes").expect("the step");
    let restart = "for n in 1 2 3; do
          stop $n -TERM
          authrai serve --config node-$n.toml >> served.log 2>&1 &
          authrai health --url http://127.0.0.1:808$n --wait 60
        done";
    let printed = follow_text(start, &format!("{VOTERS}{}{restart}", script(list)), "voters 5");
    assert!(printed.ends_with("[1,2,3,4,5]\n"), "{printed}");
}

/// Returns the lost-quorum runbook's first two procedures: restarting the missing nodes, and
/// recovering from one survivor.
fn lost_quorum() -> (String, String) {
    let (page, _) = split_page("docs/runbooks/lost-quorum.md", "## Start over");
    let (restart, recover) = page.split_once("## Recover from one survivor").expect("the heading");
    let recover = recover.replace("### 4.", COMPARE_EXPORTS);
    assert!(recover.contains(COMPARE_EXPORTS), "the fourth step must start the nodes");
    (restart.to_owned(), recover)
}

/// Checks offline that the restored directory continues each of the survivor's audit logs.
const COMPARE_EXPORTS: &str = r"```sh
authrai audit export audit-after --data-dir new-1
for log in $(ls audit-before); do
  authrai audit verify audit-after/$log --head $(jq -r 'last.hash' audit-before/$log) \
    --after-seq $(jq 'first.seq - 1' audit-after/$log)
done
```";

/// Follows the runbook's last procedure, which ends by starting the nodes as in the tutorial.
fn start_over(failure: &str) {
    let (_, section) = split_page("docs/runbooks/lost-quorum.md", "## Start over");
    let (_, start) = tutorial_setup();
    follow_text(&section, failure, &start);
}

#[tier::extended]
#[test]
fn a_lost_quorum_returns_with_its_nodes() {
    // Node 1 stays ready until its lease expires.
    let failure = "stop 2 -KILL; stop 3 -KILL; while authrai health; do sleep 0.05; done";
    let (restart, _) = lost_quorum();
    let printed = follow_text(&restart, failure, "");
    assert!(printed.contains("127.0.0.1"), "{printed}");
}

/// Saves the audit logs from node `$1`, then kills all nodes.
const LAST_WORDS: &str = r#"
logs() {
  for key in $AUTHRAI_KEY $AUTHRAI_OPERATOR_KEY; do
    curl -sf http://127.0.0.1:808$1/v1/audit/export -H "Authorization: Bearer $key" | jq -c '.[]'
  done
}
last_words() {
  authrai token revoke $TOKEN
  logs $1 > events-before
  for n in 1 2 3; do stop $n -KILL; done
}
"#;

/// Fails unless the new cluster has three voters, every saved event, and the agent.
const IS_SAVED: &str = r#"
logs 3 > events-after
grep -q token.revoked events-before
if grep -vxFf events-after events-before; then exit 1; fi
authrai token issue $AGENT_ID --scope db.read -q
[[ $(voters 3) == '[1,2,3]' ]]
"#;

#[tier::extended]
#[test]
fn one_survivor_seeds_a_new_cluster_with_every_audit_event() {
    let failure = "
        last_words 2; rm -r node-1 node-3
        # A supervisor restarts the nodes before the operator arrives.
        for n in 1 2 3; do authrai serve --config node-$n.toml >> served.log 2>&1 & done
        until grep -q 'on a survivor' served.log; do sleep 0.05; done
        for n in 1 2 3; do stop $n -KILL; done
        mv node-2 survivor";
    let (_, recover) = lost_quorum();
    follow_text(&recover, &format!("{KEYS}{VOTERS}{LAST_WORDS}{failure}"), IS_SAVED);
}

#[tier::extended]
#[test]
fn a_leader_without_a_quorum_does_not_keep_emptied_nodes_waiting() {
    let failure = "
        until leader=$(authrai cluster status --json | jq -e .leader); do sleep 0.05; done
        followers=$(seq 3 | grep -vx $leader)
        for n in $followers; do stop $n -KILL; rm -r node-$n; done
        for n in $followers; do authrai serve --config node-$n.toml >> served.log 2>&1 & done
        until grep -q 'on a survivor' served.log; do sleep 0.05; done
        for n in 1 2 3; do stop $n -KILL; done";
    start_over(failure);
}

#[tier::extended]
#[test]
fn nodes_that_were_emptied_one_after_another_say_how_to_start_over() {
    let failure = "
        restart_empty() {
          for n in $*; do stop $n -KILL; rm -r node-$n; done
          for n in $*; do authrai serve --config node-$n.toml >> served.log 2>&1 & done
          for n in $*; do until [[ -e node-$n/pledge ]]; do sleep 0.05; done; done
        }
        restart_empty 2 3
        restart_empty 1
        until grep -q 'empty ALL their data directories' served.log; do sleep 0.05; done
        for n in 1 2 3; do stop $n -KILL; done";
    start_over(failure);
}

/// Both followers move their files aside and wait for a leader, which they cannot elect.
#[tier::extended]
#[test]
fn a_cluster_is_saved_after_a_flipped_bit_in_the_log_of_each_follower() {
    let failure = r#"
        last_words 3
        for n in 2 3; do
          log=node-$n/store/db
          # The file ends with zeros.
          at=$(( $(tr -d '\0' < $log | wc -c) * n / 5 ))
          printf "\\$(printf %o $(( $(od -An -tu1 -j$at -N1 $log) ^ 4 )))" |
            dd of=$log bs=1 seek=$at conv=notrunc status=none
          authrai serve --config node-$n.toml >> served.log 2>&1 &
          until grep -qs ^2 node-$n/renewing; do sleep 0.05; done
          stop $n -KILL
        done
        authrai backup create leader.backup --data-dir node-1
        authrai backup create follower.backup --data-dir node-2 > follower.txt
        grep -q 'corrected: 1' follower.txt
        mv node-3 survivor"#;
    let (_, recover) = lost_quorum();
    follow_text(&recover, &format!("{KEYS}{VOTERS}{LAST_WORDS}{failure}"), IS_SAVED);
}

#[tier::extended]
#[test]
fn a_node_recovers_from_a_full_disk() {
    let page = "docs/runbooks/out-of-space.md";
    let printed = follow(page, "stop 3 -KILL", "");
    assert!(printed.contains("MiB free"), "{printed}");
}

#[tier::extended]
#[test]
fn a_corrupt_store_is_rebuilt_from_the_other_nodes() {
    // The damage must precede log entries. At the end of the file, it looks like a torn write.
    let failure = "stop 3 -KILL
        printf damaged | dd of=node-3/store/db bs=1 seek=500 conv=notrunc status=none";
    let then = "grep -q 'this node has been rebuilt' served.log";
    // `cluster/recovery.rs` runs the rest of the page.
    let (repair, _) = split_page("docs/runbooks/damaged-store.md", "## A command that no node");
    follow_text(&repair, failure, then);
}

#[tier::extended]
#[test]
fn every_kind_of_leaked_key_is_replaced() {
    let then = r#"
        if authrai token verify "$TOKEN"; then exit 1; fi
        authrai key contain $KEY_ID --yes
        if authrai key get $KEY_ID; then exit 1; fi"#;
    let page = read("docs/incidents.md");
    let (_, other_secrets) = page.split_once("## Other leaked secrets").expect("the section");
    follow_text(other_secrets, KEYS, then);
}

#[tier::extended]
#[test]
fn a_leaked_key_file_is_rotated() {
    let before = format!("{KEYS}cp node-1/secrets.key stolen.key");
    let then = r#"
        if cmp -s stolen.key secrets.key; then exit 1; fi
        for n in 1 2 3; do cmp secrets.key node-$n/secrets.key; done
        if authrai token verify "$TOKEN"; then exit 1; fi"#;
    let (_, key_file) = split_page("docs/runbooks/rotation.md", "## Rotate the key file");
    follow_text(&key_file, &before, then);
}

#[tier::extended]
#[test]
fn every_key_and_certificate_is_rotated() {
    let then = "stop 3 -TERM
        authrai serve --config node-3.toml >> served.log 2>&1 &
        authrai health --url http://127.0.0.1:8083 --wait 60";
    let (keys, _) = split_page("docs/runbooks/rotation.md", "## Rotate the key file");
    follow_text(&keys, KEYS, then);
}

#[tier::extended]
#[test]
fn a_cluster_is_backed_up_and_its_version_raised() {
    let printed = follow("docs/support.md", "", "");
    assert!(printed.contains("before-upgrade.backup"), "{printed}");
    assert!(printed.contains("Nothing to raise"), "{printed}");
}

/// Omits the package, the service manager, and the public hostname and port.
#[tier::extended]
#[test]
fn a_node_in_production_serves_https() {
    let (page, _) = &split_page("docs/production.md", "## Run in Docker");
    let (settings, _) = blocks(page, "toml")[0];
    let commands = blocks(page, "console").into_iter().flat_map(|(block, _)| block.lines());
    let commands = commands.filter_map(|line| line.strip_prefix("$ "));
    let commands: Vec<_> = commands
        .filter(|command| !command.starts_with("scripts/") && !command.starts_with("apt "))
        .map(|command| match command {
            "systemctl enable --now authrai" => {
                "authrai serve --config /etc/authrai/authrai.toml >> served.log 2>&1 &"
            }
            command => command,
        })
        .collect();
    assert_eq!(commands.len(), 5);
    let script = format!(
        "mkdir etc\n\
         openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 \
           -addext basicConstraints=critical,CA:FALSE \
           -keyout etc/key.pem -out etc/certificate.pem 2> /dev/null\n\
         export AUTHRAI_CA_FILE=$PWD/etc/certificate.pem AUTHRAI_METRICS__LISTEN=127.0.0.1:0\n\
         cat > etc/authrai.toml <<END\n{settings}END\n{}\n\
         curl -sf --cacert $AUTHRAI_CA_FILE -o /dev/null https://auth.example.com/dashboard",
        commands.join("\n")
    );
    let script = script
        .replace("runuser -u authrai -- ", "")
        .replace(
            "--config /etc/authrai/authrai.toml\n",
            "--config etc/authrai.toml | tee init.txt\n",
        )
        .replace("--config /etc/authrai/authrai.toml >>", "--config etc/authrai.toml >>")
        .replace(
            "authrai login https://auth.example.com",
            "authrai health --config etc/authrai.toml --wait 60\n\
             grep -om1 'rai_op_[0-9A-Za-z_-]*' init.txt | authrai login https://auth.example.com",
        )
        .replace("/etc/authrai", "$PWD/etc")
        .replace("/var/lib/authrai", "$PWD/data")
        .replace("0.0.0.0:443", "127.0.0.1:8081")
        .replace("auth.example.com", "127.0.0.1:8081");
    let printed = run(&script);
    assert!(printed.contains("rai_pk_live_"), "{printed}");
}
