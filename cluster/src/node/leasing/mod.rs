//! The leases of one node. [`driver`] is the task that connects the lease protocol with the engine,
//! the network and the clocks. The rest of the node uses the task through [`handle`].

mod actions;
mod agreement;
pub(crate) mod driver;
pub(crate) mod handle;
