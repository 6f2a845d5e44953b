//! A deterministic simulation of whole nodes: this crate's code on a simulated network, disk and
//! clocks, which each node receives as its [`environment`].
//!
//! Real: the consensus engine, the ordered writer, the log, marks, journal, segments and snapshots
//! with their checksums, recovery, the lease protocol and its driver, founding, joining,
//! replacement, forwarding, backfill, and both ends of every request.
//!
//! Simulated: tasks and threads ([`executor`],
//! [`tasks`]), time and clocks, sled below the rows ([`rows`], which assumes sled's guarantees),
//! files ([`disk`], [`files`]), and TLS, TCP and HTTP/2 ([`network`]). Omitted: the journal
//! scrubber.
//!
//! Everything runs on one thread with paused time, and all randomness comes from the seed, so the
//! same seed produces a byte-identical run. A failure prints the command that replays it.
//!
//! - `AUTHRAI_SIM_SEEDS=N` runs N seeds, starting at `AUTHRAI_SIM_SEED` or 1.
//! - `AUTHRAI_SIM_SEED=S` runs one seed, and prints its last messages and disk operations.
//! - `AUTHRAI_SIM_ECHO=1` prints every message and disk operation immediately.

mod catch_up;
mod clients;
mod clocks;
mod cluster;
mod disk;
mod distance;
mod environment;
mod executor;
mod faults;
mod files;
mod history;
mod latency;
mod membership;
mod network;
mod pruning;
mod rows;
mod runs;
mod tasks;
mod trace;
mod vault;
mod world;

use crate::lease_model::dice;
