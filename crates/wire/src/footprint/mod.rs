//! What a person or an API key can still use or know. Offboarding and the response to a leaked key
//! share this.

pub mod reports;
pub mod seen_secrets;
pub mod suspensions;
#[cfg(test)]
mod tests;
mod traces;

pub use traces::Footprint;
