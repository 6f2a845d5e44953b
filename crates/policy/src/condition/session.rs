//! The state that the conditions of one request share.

use super::{meter::Meter, spelling::Spellings};

/// What the conditions of one request share: its remaining steps, and an index of its arguments.
/// It must not be used for another request.
#[derive(Debug)]
pub struct Session {
    pub(crate) meter: Meter,
    pub(super) spellings: Spellings,
}

impl Session {
    /// Starts an attempt that is abandoned instead of taking more than `steps`.
    pub(crate) fn within(steps: u64) -> Self {
        Self { meter: Meter::new(steps), spellings: Spellings::default() }
    }
}

impl Default for Session {
    fn default() -> Self {
        Self::within(u64::MAX)
    }
}
