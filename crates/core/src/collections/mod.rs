//! Persistent, ordered collections for the state. They maintain their own indexes and are identical
//! on every replica that has applied the same events.

mod counts;
mod expiring;
mod merge;
mod name_index;
mod span;
mod table;
mod tree;

pub use counts::{Counts, Estimate};
pub use expiring::{Expires, Expiring};
pub(crate) use merge::merge;
pub(crate) use name_index::NameIndex;
pub use span::{Found, Span};
pub(crate) use table::deref_to_table;
pub use table::{Record, Table};
pub(crate) use tree::TreeBuilder;
pub use tree::{Keyed, Tree};
