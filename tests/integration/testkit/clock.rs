//! Lets a test advance the clock that lifetimes, rate limits and retention read.

use std::{env, fs, process::Command, thread, time::Duration};

use authrai_sys::clock::testing::{self, VARIABLE};

use crate::testkit::harness::until_true;

pub const SECOND: Duration = Duration::from_secs(1);
pub const MINUTE: Duration = Duration::from_mins(1);
pub const HOUR: Duration = Duration::from_hours(1);
pub const DAY: Duration = Duration::from_hours(24);

/// The clock of one test, and of every node, gateway and command that it starts.
#[derive(Clone, Copy)]
pub struct Clock(());

impl Clock {
    /// Gives the calling test its own clock. Make this its first line:
    /// `let Some(clock) = Clock::own() else { return };`
    ///
    /// `cargo test` runs all tests in one process, which has one clock. So this runs the test again
    /// in a new process, where it returns the clock. Here, it returns `None` once that run passed.
    pub fn own() -> Option<Self> {
        if testing::is_enabled() {
            return Some(Self(()));
        }
        if let Ok(binary) = env::var("AUTHRAI_BIN") {
            let search = Command::new("grep").args(["-qF", VARIABLE, &binary]).status();
            assert!(
                search.expect("grep").success(),
                "this test advances the clock, which {binary} cannot do. Unset AUTHRAI_BIN"
            );
        }

        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("clock");
        fs::write(&file, "0").expect("written");

        let test = thread::current();
        let output = Command::new(env::current_exe().expect("the test binary"))
            .args(["--exact", test.name().expect("the thread of a test"), "--nocapture"])
            .env(VARIABLE, &file)
            .output()
            .expect("the test binary");

        let report = String::from_utf8_lossy(&output.stdout);
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && report.contains(" 1 passed"), "{report}{log}");
        None
    }

    /// Advances the clock. Every later request sees the new time, at every node.
    pub fn advance(self, by: Duration) {
        testing::advance(by);
    }

    /// Advances the clock by `step` at a time until `condition` holds. Use it for background work,
    /// whose stages each wait for their own time.
    pub async fn run_until(
        self,
        step: Duration,
        what: &str,
        mut condition: impl AsyncFnMut() -> bool,
    ) {
        until_true(what, async || {
            let holds = condition().await;
            if !holds {
                self.advance(step);
            }
            holds
        })
        .await;
    }
}
