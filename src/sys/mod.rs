//! What a node reads from its operating system: the clock, randomness for ids, the limit on open
//! files, environment variables, and the state of the machine.

pub mod clock;
pub mod descriptors;
pub mod forecast;
pub mod host;
pub mod mint;
pub mod variables;
