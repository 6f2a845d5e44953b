//! Runs `authrai` as a user would, in a separate process. Output goes to files, so tests can check
//! it along with the exit status.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use authrai_sys::clock;
use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::testkit::harness::{Caller, TIMEOUT, client, free_address, until_true};

/// Returns the path of the binary under test: `AUTHRAI_BIN` if set (`scripts/cross` uses it for an
/// emulated binary), or else this build's.
pub fn program() -> String {
    std::env::var("AUTHRAI_BIN").unwrap_or_else(|_| env!("CARGO_BIN_EXE_authrai").to_owned())
}

/// Returns an `authrai` command that inherits none of the test's `AUTHRAI_` variables but its
/// clock.
pub fn authrai(arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(arguments).stdin(Stdio::null());
    if arguments.first() == Some(&"dev") {
        // Keep the keys of test nodes out of the developer's home directory.
        command.env("XDG_CONFIG_HOME", env!("CARGO_TARGET_TMPDIR"));
    }
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("AUTHRAI_") && name != clock::testing::VARIABLE {
            command.env_remove(name);
        }
    }
    command
}

/// Returns a command that runs `script` in a shell with `authrai` on its path.
pub fn bash(script: &str) -> Command {
    let binary = program();
    let programs = Path::new(&binary).parent().expect("a directory").display();
    let mut command = Command::new("bash");
    command.args(["-c", &format!("set -euo pipefail\n{script}")]);
    command.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()));
    command
}

/// Wraps `command` to run after the shell commands in `setup`, such as `ulimit` or `umask`.
/// Otherwise, it would inherit this process's settings, which a node in another test may change.
pub fn after(setup: &str, command: &Command) -> Command {
    let mut shell = Command::new("bash");
    shell.arg("-c").arg(format!("{setup}; exec \"$0\" \"$@\"")).stdin(Stdio::null());
    shell.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    shell
}

/// The timeout for commands that exit on their own.
const LONGEST_COMMAND: Duration = Duration::from_secs(180);

/// Runs a command to completion. On timeout, kills it and fails the test.
#[track_caller]
pub fn run_to_end(command: &mut Command) -> Output {
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary");
    let process = Pid::from_child(&child);
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || sender.send(child.wait_with_output()));
    let Ok(output) = receiver.recv_timeout(LONGEST_COMMAND) else {
        kill_process(process, Signal::KILL).expect("a running process");
        panic!("{command:?} did not end within {LONGEST_COMMAND:?}");
    };
    output.expect("the output")
}

/// Runs [`run_to_end`] on a separate thread.
pub async fn output_of(mut command: Command) -> Output {
    tokio::task::spawn_blocking(move || run_to_end(&mut command)).await.expect("a thread")
}

/// Runs an operator command against `operator`'s node.
pub async fn operate(operator: &Caller, arguments: &[&str]) -> Output {
    let mut command = authrai(arguments);
    command.args(["--url", &operator.url]);
    command.env("AUTHRAI_OPERATOR_KEY", operator.key.as_deref().expect("a key"));
    output_of(command).await
}

/// Returns the first word in `printed` that starts with `prefix`.
#[track_caller]
pub fn word_in(printed: &str, prefix: &str) -> String {
    let at = printed.find(prefix).unwrap_or_else(|| panic!("no {prefix} in {printed}"));
    let word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    printed[at..].chars().take_while(|c| word(*c)).collect()
}

/// A node in a separate process, which is killed when dropped.
pub struct Node {
    child: Child,
    address: String,
    /// The folder with the output.
    folder: TempDir,
}

impl Node {
    /// Starts `authrai dev` on a free port.
    pub fn dev(data_dir: &Path, more: &[&str]) -> Self {
        let mut command = authrai(&["dev"]);
        command.arg("--data-dir").arg(data_dir).args(more);
        Self::spawn(command)
    }

    /// Starts a node with `command` on a free port.
    pub fn spawn(mut command: Command) -> Self {
        let address = free_address().to_string();
        command.args(["--listen", &address]);
        Self::spawn_as_configured(command, &address)
    }

    /// Starts a node with `command`, whose configuration contains `address`.
    pub fn spawn_as_configured(command: Command, address: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let file = |name: &str| File::create(folder.path().join(name)).expect("a file").into();
        let outputs = [file("out"), file("err")];
        Self::spawn_with_outputs(command, address, outputs, folder)
    }

    /// Like [`Self::spawn_as_configured`], with custom outputs. `folder` is deleted after the node
    /// exits.
    pub fn spawn_with_outputs(
        mut command: Command,
        address: &str,
        [out, err]: [Stdio; 2],
        folder: TempDir,
    ) -> Self {
        let child = command.stdout(out).stderr(err).spawn().expect("the binary");
        Self { child, address: address.to_owned(), folder }
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn caller(&self, key: &str) -> Caller {
        Caller { client: client(), url: self.url(), key: Some(key.to_owned()) }
    }

    /// Returns a client with the printed API key.
    pub fn api(&self) -> Caller {
        self.caller(&self.shown_key("rai_pk_live_"))
    }

    /// Returns a client with the printed operator key.
    pub fn operator(&self) -> Caller {
        self.caller(&self.shown_key("rai_op_"))
    }

    /// Returns the standard output.
    pub fn printed(&self) -> String {
        fs::read_to_string(self.folder.path().join("out")).expect("output")
    }

    /// Returns the standard error, unless it was redirected.
    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("err")).unwrap_or_default()
    }

    /// Returns the first printed word that starts with `prefix`.
    #[track_caller]
    pub fn shown_key(&self, prefix: &str) -> String {
        word_in(&self.printed(), prefix)
    }

    /// Waits until the node is ready. Fails if the process exits.
    pub async fn ready(mut self) -> Self {
        let nobody = Caller { client: client(), url: self.url(), key: None };
        until_true("readiness", async || {
            let ended = self.child.try_wait().expect("a child");
            assert!(ended.is_none(), "the node ended with {ended:?}: {}", self.log());
            let response = nobody.try_send(Method::GET, "/readyz", None, &[]).await;
            response.is_ok_and(|response| response.status == 200)
        })
        .await;
        self
    }

    pub fn resident_kib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id()));
        let status = status.expect("a running child");
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("VmRSS");
        line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number")
    }

    /// Waits for the process to exit on its own.
    pub fn ended(&mut self) -> ExitStatus {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(status) = self.child.try_wait().expect("a child") {
                return status;
            }
            assert!(Instant::now() < deadline, "the process does not end: {}", self.log());
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Sends SIGTERM, and asserts that the node exits successfully.
    pub fn stop(&mut self) {
        self.signal(Signal::TERM);
        let status = self.ended();
        assert!(status.success(), "{status}: {}", self.log());
    }

    /// Simulates a crash: sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        self.signal(Signal::KILL);
        self.ended();
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("a running child");
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
