//! An in-process cluster of real nodes, connected over real TLS through links that can be cut.
//!
//! The lease model checks the protocol; these tests check real nodes: writes through any node,
//! leader failures, membership changes, and the rejection of unauthorized peers. Above all, no node
//! serves a view that predates an acknowledged revocation.

mod admitted;
mod backups;
pub mod certs;
mod clocks;
mod damaged;
mod diverged;
mod failover;
mod harness;
mod isolation;
mod learners;
mod links;
mod members;
mod pruned;
mod refused;
mod renewed;
mod replaced;
mod revokes;
mod skipped;
mod snapshots;
mod upgrade;
