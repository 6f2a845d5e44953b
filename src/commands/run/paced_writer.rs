//! Writes a gateway's log, which has a line per call, in batches.

use std::{
    io::{self, BufWriter, Stderr, Write},
    time::Duration,
};

/// The longest that a line waits.
const PAUSE: Duration = Duration::from_millis(20);
/// Writes up to this size are atomic on a pipe, so lines stay whole (`PIPE_BUF` in POSIX).
const BUFFER_BYTES: usize = 4_096;

/// Standard error, for the log's own thread. That thread flushes whenever its queue is empty. It
/// then pauses here, so that each further line does not cost a wakeup and a write.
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
