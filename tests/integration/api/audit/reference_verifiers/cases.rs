//! Test cases for the reference verifiers, and forgeries of them.

use proptest::{prelude::RngExt, test_runner::TestRng};

/// A file that a third party checks.
#[derive(Clone)]
pub struct Case {
    pub kind: Kind,
    /// The verifier keys. Each signature of a checkpoint must be valid under one of them.
    pub keys: Vec<String>,
    pub file: Vec<u8>,
}

#[derive(Debug, Clone)]
pub enum Kind {
    Checkpoint,
    Receipt,
    /// The file holds the proof hashes between these checkpoints, one per line.
    Consistency {
        older: String,
        newer: String,
    },
}

impl Case {
    /// Returns one copy per line of the file, with one bit of that line flipped.
    pub fn forgeries(&self, random: &mut TestRng) -> Vec<Self> {
        let (mut start, mut forgeries) = (0, Vec::new());
        for line in self.file.split_inclusive(|byte| *byte == b'\n') {
            let mut place = start + random.random_range(0..line.len());
            // The last base64 character before the padding has unused bits.
            if self.file.get(place + 1) == Some(&b'=') {
                place += 1;
            }
            let mut forgery = self.clone();
            forgery.file[place] ^= 1 << random.random_range(0..8);
            forgeries.push(forgery);
            start += line.len();
        }
        forgeries
    }
}

impl std::fmt::Display for Case {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} under {:?}:\n{}", self.kind, self.keys, String::from_utf8_lossy(&self.file))
    }
}
