//! How a handler gets a view of the state that is fresh enough, and what it answers without one.

pub mod catch_up;
pub mod last_known;
pub mod rounds;
pub mod serving;
pub mod views;
