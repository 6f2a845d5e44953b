//! Runs `scripts/cluster`, which starts three nodes as local processes.

use std::{net::TcpListener, path::Path, process::Command, time::Duration};

use reqwest::header::{HeaderMap, RETRY_AFTER};
use serde_json::Value;

use crate::testkit::harness::{Caller, SINGLE_PORTS, client};

/// A cluster that stops at the end of the test.
pub struct Script<'a> {
    dir: &'a Path,
    ports: Ports,
    more: Vec<(&'static str, String)>,
}

impl<'a> Script<'a> {
    /// Reserves ports for a cluster in `dir`, without starting it.
    pub fn new(dir: &'a Path) -> Self {
        Self { dir, ports: Ports::claim(), more: Vec::new() }
    }

    /// Adds environment variables for the nodes.
    pub fn with(mut self, more: &[(&'static str, &str)]) -> Self {
        self.more = more.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self
    }

    /// Changes the peer address for nodes started after this call.
    pub fn move_peers_of(&mut self, node: u16, to: &str) -> String {
        let address = format!("{to}:{}", self.ports.base + 100 + node);
        self.more.push(("AUTHRAI_PEERS__LISTEN", address.clone()));
        address
    }

    pub fn command(&self) -> String {
        let program = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/cluster");
        format!("{program} --data-dir '{}' --base-port {}", self.dir.display(), self.ports.base)
    }

    pub fn environment() -> [(&'static str, String); 5] {
        [
            ("AUTHRAI_BIN", crate::testkit::process::program()),
            // The test receivers listen on loopback.
            ("AUTHRAI_WEBHOOKS__PRIVATE_HOSTS", "*".to_owned()),
            // There is no load balancer to drain.
            ("AUTHRAI_SERVER__DRAIN_MS", "100".to_owned()),
            // Nothing listens there.
            ("AUTHRAI_DNS__SERVERS", "127.0.0.1:1".to_owned()),
            ("AUTHRAI_DNS__TIMEOUT_MS", "100".to_owned()),
        ]
    }

    /// Returns the API address of `node` (zero-based).
    pub fn address(&self, node: u16) -> String {
        format!("127.0.0.1:{}", self.ports.base + node)
    }

    pub fn run(&self, more: &str) {
        let mut bash = Command::new("bash");
        let command = format!("{} {more}", self.command());
        bash.args(["-c", &command]).envs(Self::environment()).envs(self.more.iter().cloned());
        let output = bash.output().expect("bash runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    /// Starts any nodes that are not running. Returns the contents of `cluster.json`.
    pub fn start(&self) -> Value {
        self.start_with("")
    }

    pub fn start_with(&self, more: &str) -> Value {
        self.run(more);
        let info = std::fs::read(self.dir.join("cluster.json")).expect("cluster.json");
        serde_json::from_slice(&info).expect("JSON")
    }
}

impl Drop for Script<'_> {
    fn drop(&mut self) {
        if self.dir.exists() {
            self.run("--stop");
        }
    }
}

/// The largest number of nodes in these tests.
const NODES_MAX: u16 = 4;

/// One cluster's ports: API ports start at `base`, and peer ports at `base` + 100. `_claim`
/// reserves all 200 against other tests by listening on the last one. They are below the ephemeral
/// range, so other programs rarely use them.
pub struct Ports {
    pub base: u16,
    _claim: TcpListener,
}

impl Ports {
    pub fn claim() -> Self {
        let listen = |port: u16| TcpListener::bind(("127.0.0.1", port)).ok();
        (SINGLE_PORTS.end..31_000)
            .step_by(200)
            .find_map(|base: u16| {
                let claim = listen(base + 199)?;
                let free = (0..NODES_MAX).flat_map(|n| [base + n, base + 100 + n]);
                free.map(listen).collect::<Option<Vec<_>>>()?;
                Some(Self { base, _claim: claim })
            })
            .expect("free ports")
    }
}

pub fn signal(info: &Value, node: usize, signal: &str) {
    // Use the shell builtin, since minimal Debian has no `kill` binary.
    let kill = format!("kill {signal} {}", info["nodes"][node]["pid"]);
    assert!(Command::new("bash").args(["-c", &kill]).status().expect("bash runs").success());
}

/// Returns whether a node has exited. A zombie counts only once its other threads are gone, since
/// they keep its port and data directory locked.
pub fn has_ended(info: &Value, node: usize) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", info["nodes"][node]["pid"]));
    status.map_or(true, |it| it.contains("\nState:\tZ") && it.contains("\nThreads:\t1\n"))
}

pub fn caller(info: &Value, node: usize, key: &str) -> Caller {
    let url = info["nodes"][node]["url"].as_str().expect("a URL").to_owned();
    let key = Some(info[key].as_str().expect("a key").to_owned());
    Caller { client: client(), url, key }
}

/// Returns the leader's index among the nodes.
pub async fn leader(operator: &Caller) -> Option<usize> {
    let members = operator.get("/v1/cluster").await.expect(200)["members"].clone();
    let leads = |member: &&Value| member["role"] == "leader";
    let id = members.as_array()?.iter().find(leads)?["id"].as_u64()?;
    usize::try_from(id - 1).ok()
}

/// Returns the duration in `Retry-After`, or zero.
pub fn retry_after(headers: &HeaderMap) -> Duration {
    let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Duration::from_secs(seconds.unwrap_or_default())
}
