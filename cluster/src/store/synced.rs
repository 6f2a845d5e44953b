//! A file that is synced incrementally as it is written.
//!
//! A single sync at the end of a large snapshot or segment would occupy the disk long enough to
//! stall log syncs, and with them all client writes.

use std::io::{self, Write};

use crate::base::environment::files::File;
use crate::base::limits::FILE_SYNC_BYTES;

/// A file with at most about [`FILE_SYNC_BYTES`] of unsynced data.
pub(crate) struct SyncedInSteps {
    file: File,
    unsynced: usize,
}

impl SyncedInSteps {
    pub(crate) fn new(file: File) -> SyncedInSteps {
        SyncedInSteps { file, unsynced: 0 }
    }

    /// Syncs the remaining data and the file's metadata.
    pub(crate) fn finish(self) -> io::Result<()> {
        self.file.sync_all()
    }
}

impl Write for SyncedInSteps {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced >= FILE_SYNC_BYTES {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        let written = self.file.write(bytes)?;
        self.unsynced += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
