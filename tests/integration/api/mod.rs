//! The HTTP API, tested against real nodes.

mod access;
mod audit;
mod calls;
pub mod contract;
mod limits;
pub mod people;
mod policies;
mod tokens;
