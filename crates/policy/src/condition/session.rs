//! Per-request evaluation state.

use super::{meter::Meter, spelling::Spellings};

/// State shared by all conditions evaluated for one request: the step meter and an index of
/// argument names. Must not be reused across requests.
#[derive(Debug)]
pub struct Session {
    pub(crate) meter: Meter,
    pub(super) spellings: Spellings,
}

impl Session {
    /// Starts an attempt that is abandoned if it would exceed `steps`.
    pub(crate) fn within(steps: u64) -> Self {
        Self { meter: Meter::new(steps), spellings: Spellings::default() }
    }
}

impl Default for Session {
    fn default() -> Self {
        Self::within(u64::MAX)
    }
}
