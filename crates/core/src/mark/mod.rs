//! Keeps configuration files from undoing what someone did by hand.
//!
//! Any write outside an apply *marks* the object whose configuration it changes, and the name that
//! it frees by deleting or renaming one. An apply that would change a marked object, or reuse a
//! marked name, is a [`Conflict`] unless it was told to overwrite. Only an apply clears a mark, by
//! overwriting the object or by holding an entry that equals it.

mod object;
mod records;
mod tracking;

pub use object::ConfigObject;
pub use records::{Mark, MarkKey, Marks, ObjectKind};
pub use tracking::Conflict;

#[cfg(test)]
mod tests;
