//! Text for people: numbers with units, spelling suggestions, and safe display of untrusted text.

pub mod spelling;
pub mod units;
pub mod untrusted;
