//! The parts of the audit log that work without a node: export formats, archive objects, offline
//! verification, OCSF conversion, and rendering events as sentences.

pub mod archive;
pub mod format;
pub mod limits;
pub mod ocsf;
pub mod offline;
pub mod period;
pub mod record;
#[cfg(any(test, feature = "testing"))]
pub mod sample;
pub mod sentence;
pub mod table;

pub use format::Format;
pub use record::{Entry, EventFields};
