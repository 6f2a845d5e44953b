//! The journal scrubber: a rate-limited background thread that repeatedly verifies every segment's
//! checksums. It reports corruption but does not repair it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::JournalShared;
use crate::base::environment::tasks::{Tasks, Worker};

/// Bytes to verify between pauses.
const STEP_BYTES: u64 = 256 * 1024;

/// The journal scrubber's results.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScrubReport {
    /// The number of complete passes over the journal.
    pub passes: u64,
    /// The number of bytes verified since startup.
    pub bytes: u64,
}

/// A running scrubber.
#[derive(Default)]
pub(crate) struct Scrub {
    state: Mutex<State>,
    stop: Condvar,
}

#[derive(Default)]
struct State {
    report: ScrubReport,
    must_stop: bool,
}

impl Scrub {
    /// Starts scrubbing `journal` until all other references to it are dropped. `between` is the
    /// pause between passes.
    pub(crate) fn spawn(
        tasks: &Tasks,
        journal: &Arc<JournalShared>,
        bytes_per_second: u64,
        between: Duration,
    ) -> (Arc<Scrub>, Worker) {
        let scrub = Arc::new(Scrub::default());
        let running = scrub.clone();
        let journal = Arc::downgrade(journal);
        let worker =
            tasks.background_check(move || running.run(&journal, bytes_per_second.max(1), between));
        (scrub, worker)
    }

    pub(crate) fn report(&self) -> ScrubReport {
        self.state.lock().report.clone()
    }

    pub(crate) fn stop(&self) {
        self.state.lock().must_stop = true;
        self.stop.notify_all();
    }

    /// Waits for `time`, and returns whether the scrubber should continue.
    fn pause(&self, time: Duration) -> bool {
        let mut state = self.state.lock();
        self.stop.wait_while_for(&mut state, |state| !state.must_stop, time);
        !state.must_stop
    }

    fn run(&self, journal: &Weak<JournalShared>, per_second: u64, between: Duration) {
        while let Some(segments) = journal.upgrade().map(|journal| journal.segments()) {
            // Keep only ids, because a reference would delay deleting a compacted file.
            let ids: Vec<u64> = segments.into_iter().map(|segment| segment.file.id).collect();
            for id in ids {
                let mut next = Some(0);
                while let Some(chunk) = next
                    && let Some(journal) = journal.upgrade()
                {
                    let (resume_at, bytes) = self.step(&journal, id, chunk);
                    next = resume_at;
                    drop(journal);

                    self.state.lock().report.bytes += bytes;
                    if !self.pause(Duration::from_micros(bytes * 1_000_000 / per_second)) {
                        return;
                    }
                }
            }

            self.state.lock().report.passes += 1;
            if !self.pause(between) {
                return;
            }
        }
    }

    /// Verifies segment `id` starting at chunk `next`. Returns the chunk to resume from, if any,
    /// and the number of bytes verified.
    fn step(&self, journal: &JournalShared, id: u64, mut next: usize) -> (Option<usize>, u64) {
        let segment = journal.segments().into_iter().find(|segment| segment.file.id == id);
        let Some(segment) = segment else { return (None, 0) };

        let mut bytes = 0;
        while bytes < STEP_BYTES {
            match segment.verify(next) {
                Ok(Some(len)) => {
                    next += 1;
                    bytes += u64::from(len);
                }
                Ok(None) => return (None, bytes),
                Err(fatal) => {
                    journal.report(&segment, &fatal);
                    return (None, bytes);
                }
            }
        }
        (Some(next), bytes)
    }
}
