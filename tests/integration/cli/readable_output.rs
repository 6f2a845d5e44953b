//! Human-readable CLI output, on a terminal and in a pipe.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use console::{measure_text_width, strip_ansi_codes};
use serde_json::json;
use tokio::task::block_in_place;

use crate::{
    cli::remote::User,
    testkit::{
        harness::{TestNode, text, until_true},
        process::output_of,
    },
};

/// Runs a command on a pseudo-terminal. The first argument is the number of columns.
const TERMINAL: &str = "
import os, pty, struct, subprocess, sys, fcntl, termios
ours, theirs = pty.openpty()
fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack('4H', 24, int(sys.argv[1]), 0, 0))
subprocess.Popen(sys.argv[2:], stdout=theirs, stderr=theirs)
os.close(theirs)
try:
    while piece := os.read(ours, 4096): sys.stdout.buffer.write(piece)
except OSError: pass
";

async fn on_terminal(user: &User, columns: usize, words: &[&str], no_color: bool) -> String {
    let (inner, mut python) = (user.command(words), Command::new("python3"));
    python.args(["-c", TERMINAL, &columns.to_string()]).arg(inner.get_program()).args(words);
    python.env_clear().env("PATH", std::env::var_os("PATH").expect("a path"));
    python
        .env("HOME", user.path(""))
        .env("TERM", "xterm")
        .envs(no_color.then_some(("NO_COLOR", "1")));
    String::from_utf8(output_of(python).await.stdout).expect("UTF-8")
}

async fn logged_in(node: &TestNode) -> User {
    User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_terminal_gets_colors_and_lines_that_fit_and_a_pipe_gets_everything() {
    let node = TestNode::start().await;
    let user = logged_in(&node).await;
    assert!(
        user.get(&["token", "list"]).await.ends_with("authrai token issue AGENT --scope SCOPE")
    );
    let name = "検索".repeat(40);
    let agent = node.api.agent(&name).await;
    node.api.post("/v1/tokens", &json!({"agent_id": agent, "scope": ["a.b"]})).await.expect(201);
    for words in
        [&["token", "list"][..], &["audit", "list"], &["agent", "get", &agent], &["audit", "stats"]]
    {
        let shown = on_terminal(&user, 60, words, false).await;
        assert!(shown.contains("\u{1b}[") && shown.contains("検索"), "{shown}");
        assert!(strip_ansi_codes(&shown).lines().all(|it| measure_text_width(it) <= 60), "{shown}");
        let piped = user.get(words).await;
        assert!(piped.contains(&name) && !piped.contains('\u{1b}'), "{piped}");
    }
    let plain = on_terminal(&user, 60, &["agent", "list"], true).await;
    assert!(plain.contains("active") && !plain.contains('\u{1b}'), "{plain}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_is_printed_once_on_its_own_last_line_after_a_warning() {
    let node = TestNode::start().await;
    let user = logged_in(&node).await;
    let agent = node.api.agent("a").await;
    for (words, start) in [
        (&["agent", "create", "b", "--owner", "o"][..], "sk_live_"),
        (&["agent", "rotate-key", &agent, "--yes"], "sk_live_"),
        (&["token", "issue", &agent, "--scope", "a"], "rai_live_"),
        (&["key", "create", "k", "--environment", "live"], "rai_pk_live_"),
        (&["person", "create", "Grace", "--roles", "member"], "http"),
    ] {
        let shown = user.get(words).await;
        let [.., warning, "", secret] = shown.lines().collect::<Vec<_>>()[..] else {
            panic!("{shown}")
        };
        assert!(warning.contains("not shown again") && secret.starts_with(start), "{shown}");
        assert_eq!(shown.matches(secret).count(), 1, "{shown}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pasted_token_leads_to_its_agent_and_tail_shows_its_revocation_by_name() {
    let node = TestNode::start().await;
    let user = logged_in(&node).await;
    let agent = node.api.agent("mailer").await;
    let request = json!({"agent_id": agent, "scope": ["mail.send"]});
    let issued = node.api.post("/v1/tokens", &request).await.expect(201);
    let found = user.get(&["search", &text(&issued, "token")]).await;
    assert!(found.contains(&text(&issued, "token_id")) && found.contains("mailer"), "{found}");
    let said = user.get(&["agent", "revoke", &agent, "--yes"]).await;
    assert!(
        said.contains(&format!("mailer ({agent}) and its 1 active token. Every node")),
        "{said}"
    );

    let other = node.api.agent("other").await;
    let mut tail = user.command(&["audit", "tail", "--event", "token.*,agent.revoked", "-n", "1"]);
    let mut tail = tail.stdout(Stdio::piped()).spawn().expect("runs");
    let mut lines = BufReader::new(tail.stdout.take().expect("a pipe")).lines();
    let mut line = || block_in_place(|| lines.next().expect("a line").expect("UTF-8"));
    assert!(line().ends_with("revoked the agent mailer and 1 token"));
    node.api.agent("not wanted").await;
    let request = json!({"agent_id": other, "scope": ["a.b"]});
    node.api.post("/v1/tokens", &request).await.expect(201);
    assert!(line().ends_with("other got a.b at any resource"));

    // As in `authrai audit tail | head -2`.
    drop(lines);
    until_true("the end of the tail", async || {
        node.api.post("/v1/tokens", &request).await.expect(201);
        tail.try_wait().expect("a status").is_some()
    })
    .await;
    assert!(tail.wait().expect("a status").success());
    node.stop().await;
}
