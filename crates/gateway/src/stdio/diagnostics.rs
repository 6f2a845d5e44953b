//! Logs what a process writes besides its messages, and keeps the last lines to explain a failure.

use std::{collections::VecDeque, sync::Arc};

use authrai_sys::log_limit::log_limited;
use authrai_text::untrusted;
use governor::DefaultDirectRateLimiter;
use parking_lot::Mutex;
use tokio::process::ChildStderr;

use super::{
    lines::{Line, Lines},
    program::Program,
};
use crate::limits;

/// One process's output for the operator.
pub struct Diagnostics {
    program: Arc<Program>,
    /// Shared by the upstream's processes.
    rate: Arc<DefaultDirectRateLimiter>,
    pid: i32,
    last_lines: Mutex<VecDeque<String>>,
}

impl Diagnostics {
    pub fn new(program: Arc<Program>, rate: Arc<DefaultDirectRateLimiter>, pid: i32) -> Self {
        Self { program, rate, pid, last_lines: Mutex::default() }
    }

    pub async fn read_stderr(&self, stderr: ChildStderr) {
        let mut lines = Lines::new(stderr, limits::STDERR_LINE_MAX_BYTES);
        while let Some(line) = lines.next().await {
            match line {
                Line::Complete(bytes) => self.record("stderr", &bytes),
                // Truncating the line could split a secret, which would then escape redaction.
                Line::TooLong => self.record("stderr", b"[a line that is too long to log]"),
            }
        }
    }

    pub fn record(&self, stream: &str, bytes: &[u8]) {
        let text = self.program.secrets.redact(String::from_utf8_lossy(bytes).trim_end());
        let line = untrusted::line(&untrusted::shortened(&text, limits::LOGGED_LINE_MAX_CHARS));
        if line.is_empty() {
            return;
        }

        let upstream = &self.program.name;
        if self.rate.check().is_ok() {
            tracing::info!(%upstream, pid = self.pid, stream, %line, "output of a process");
        } else {
            log_limited!(warn, upstream, "dropping excess output of a process", %upstream);
        }

        let mut last_lines = self.last_lines.lock();
        if last_lines.len() == limits::QUOTED_LINES_MAX {
            last_lines.pop_front();
        }
        last_lines.push_back(line);
    }

    pub fn last_lines(&self) -> Vec<String> {
        self.last_lines.lock().iter().cloned().collect()
    }
}
