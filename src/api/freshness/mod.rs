//! Gives a handler a view of the state that is fresh enough, or the error for a node that has none.

pub mod barrier;
pub mod catch_up;
pub mod last_known;
pub mod rounds;
pub mod serving;
pub mod verdicts;
pub mod views;
