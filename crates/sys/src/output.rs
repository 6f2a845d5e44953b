//! Writes that may block forever, such as those to a full pipe that nobody reads.

use std::{sync::mpsc, thread};

use crate::limits::OUTPUT_PATIENCE;

/// Runs `write` on its own thread, returning `None` on timeout.
pub fn within_timeout<T: Send + 'static>(write: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .name("output".to_owned())
        .spawn(move || {
            // The receiver is gone after the timeout.
            let _ = sender.send(write());
        })
        .ok()?;

    receiver.recv_timeout(OUTPUT_PATIENCE).ok()
}
