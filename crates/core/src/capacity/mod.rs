//! Capacity: what the cluster can hold, and how organizations, agents and people share it.
//!
//! Each voter reports its memory and disk size, and the smallest voter determines the cluster's
//! capacity. The `admission` module checks each write against that capacity, and against the shares
//! that belong to the write's organization and [`Writer`].

pub(crate) mod admission;
mod charges;
mod commands;
mod events;
mod exceeded;
mod headroom;
mod memory;
mod records;
mod retry;
mod shares;
pub(crate) mod sizes;
pub(crate) mod stored;
#[cfg(test)]
mod tests;
mod writer;

pub use commands::{ReportHardware, SetCapacity};
pub use events::CapacityEvent;
pub use exceeded::{CapacityExceeded, CapacityKind, ShareOwner};
pub use headroom::LimitUsage;
pub use records::{Capacity, CapacityOverrides, DiskLevel, Hardware};
pub(crate) use writer::RequestMemory;
pub use writer::Writer;
