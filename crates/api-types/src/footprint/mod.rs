//! The access and secrets that a person or an API key may still have. Used for offboarding, and for
//! containing a leaked key.

pub mod reports;
pub mod seen_secrets;
pub mod suspensions;
#[cfg(test)]
mod tests;
mod traces;

pub use traces::Footprint;
