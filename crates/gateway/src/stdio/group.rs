//! A child in its own process group, which also holds whatever `npx` or `uvx` start.

use std::{
    io,
    process::Stdio,
    sync::{LazyLock, mpsc},
    thread,
    time::Duration,
};

use rustix::process::{
    Pid, Signal, WaitOptions, kill_process_group, test_kill_process_group, waitpgid,
};
use tokio::{
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command},
    runtime::Handle,
    sync::oneshot,
    time::{sleep, timeout},
};

use crate::limits;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

type Job = Box<dyn FnOnce() + Send>;

/// The long-lived thread that starts every process. A command such as `bwrap --die-with-parent` is
/// killed when the thread that started it exits, and the runtime's threads can exit at any time.
static SPAWNER: LazyLock<io::Result<mpsc::Sender<Job>>> = LazyLock::new(|| {
    let (sender, jobs) = mpsc::channel::<Job>();
    thread::Builder::new().name("spawner".into()).spawn(move || {
        for job in jobs {
            job();
        }
    })?;
    Ok(sender)
});

/// Kills the whole group when dropped.
pub struct Group {
    pub leader: Child,
    pub id: Pid,
    /// Whether all of the group's processes have exited. The OS can then reuse the group's ID, so
    /// it must not be signaled again.
    is_empty: bool,
}

pub struct Pipes {
    pub stdin: ChildStdin,
    pub stdout: ChildStdout,
    pub stderr: ChildStderr,
}

impl Group {
    pub async fn spawn(command: Command) -> io::Result<(Self, Pipes)> {
        let spawner = SPAWNER.as_ref().map_err(io::Error::other)?;
        let runtime = Handle::current();
        let (sender, spawned) = oneshot::channel();

        // If the job cannot be queued, its sender is dropped, and the await below fails.
        let _ = spawner.send(Box::new(move || {
            let _context = runtime.enter();
            let _ = sender.send(Self::spawn_here(command));
        }));
        spawned.await.map_err(io::Error::other)?
    }

    fn spawn_here(mut command: Command) -> io::Result<(Self, Pipes)> {
        authrai_sys::platform::hide_memory()?;

        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut leader = command.process_group(0).kill_on_drop(true).spawn()?;

        let gone = io::ErrorKind::BrokenPipe;
        let id = leader.id().and_then(|id| Pid::from_raw(id.cast_signed())).ok_or(gone)?;
        let pipes = Pipes {
            stdin: leader.stdin.take().ok_or(gone)?,
            stdout: leader.stdout.take().ok_or(gone)?,
            stderr: leader.stderr.take().ok_or(gone)?,
        };
        Ok((Self { leader, id, is_empty: false }, pipes))
    }

    /// Sends SIGTERM, and then SIGKILL to whatever remains.
    pub async fn terminate(mut self) {
        for signal in [Signal::TERM, Signal::KILL] {
            // This fails if the group is already empty.
            let _ = kill_process_group(self.id, signal);
            if timeout(limits::PROCESS_EXIT_GRACE, self.wait_until_empty()).await.is_ok() {
                return;
            }
        }
    }

    async fn wait_until_empty(&mut self) {
        let _ = self.leader.wait().await;

        while test_kill_process_group(self.id).is_ok() {
            sleep(POLL_INTERVAL).await;
            // Reap orphaned processes, which the gateway inherits if it is PID 1 in a container.
            while let Ok(Some(_)) = waitpgid(self.id, WaitOptions::NOHANG) {}
        }
        self.is_empty = true;
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if !self.is_empty {
            let _ = kill_process_group(self.id, Signal::KILL);
        }
    }
}
