//! Batches the writes to a gateway's log, which gets one line per call.

use std::{
    io::{self, BufWriter, Stderr, Write},
    time::Duration,
};

/// The pause after each flush, and therefore the longest that a line waits to be written.
const PAUSE: Duration = Duration::from_millis(20);
/// Writes up to this size are atomic on a pipe, so lines stay whole (`PIPE_BUF` in POSIX).
const BUFFER_BYTES: usize = 4_096;

/// A buffered stderr writer for the logging thread, which flushes whenever its queue is empty. Each
/// flush is followed by a short sleep, so that lines accumulate instead of each costing a wakeup
/// and a write.
pub struct PacedWriter(BufWriter<Stderr>);

impl PacedWriter {
    pub fn new() -> Self {
        Self(BufWriter::with_capacity(BUFFER_BYTES, io::stderr()))
    }
}

impl Write for PacedWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()?;
        std::thread::sleep(PAUSE);
        Ok(())
    }
}
