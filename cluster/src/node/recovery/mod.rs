//! How a node gets back data that it has lost or missed, and what it records for its next start.

pub(crate) mod backfill;
pub(crate) mod next_start;
pub(crate) mod rebuild;
pub(crate) mod repair;
