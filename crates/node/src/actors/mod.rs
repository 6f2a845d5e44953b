//! Actors: a node's background tasks, which outlive any single request.
//!
//! A [`Supervisor`] starts the actors and restarts those that fail. Each actor owns one kind of
//! work:
//!
//! - `agents`: token request queuing and batching, and agent mutations;
//! - `policies`: the compiled policy cache;
//! - `keys`: signing key rotation, this node's part in key file rotation, and its hardware report;
//! - `webhooks`: webhook delivery, with one actor per endpoint;
//! - `domains`: periodic DNS rechecks of verified domains;
//! - `archive`: archiving and pruning the audit log;
//! - `summaries`: precomputed rollups for statistics;
//! - `upkeep`: time-driven commands.
//!
//! Callers use typed handles such as [`Agents`] and [`Keys`], which stay valid across restarts.
//! Mailboxes in ractor are unbounded, so a client request must hold a permit before entering one.
//! Every actor can rebuild its state from the replicated state and disk, so a crash never loses an
//! acknowledged write.

mod agents;
mod archive;
mod command;
mod discovery;
mod domains;
mod fetch_cache;
mod hardware;
pub mod key_file;
mod key_store;
mod keys;
mod node;
mod policies;
mod proposals;
mod sandbox;
mod slot;
mod summaries;
mod supervisor;
mod trust;
mod upkeep;
mod webhooks;

pub use agents::{
    Agents, CallBatch, CallOutcome, CallPermit, NewAgent, QueuedCall, RequestOutcome, SignedToken,
    TokenOutcome,
};
pub use archive::{ARCHIVE_FAILURES_METRIC, ArchiveReport, ArchiveReports, PruningHold};
pub use command::{
    CommandError, Completed, IdempotentRequest, Lane, ProposalResult, RequestContext,
};
pub use discovery::FetchFailure;
pub use domains::LookupError;
pub use fetch_cache::{CacheError, FetchCache, FetchResult, OnFailure};
pub use key_store::{KeyStore, KeyStoreError};
pub use keys::Keys;
pub use node::{ArchiveConfig, NodeContext};
pub use policies::{
    CheckError, Explained, Policies,
    forecast::{Forecast, Forecaster},
    replay,
    turns::Writer,
};
pub use proposals::Proposals;
pub use sandbox::{Sandbox, SandboxDecision};
pub use supervisor::{Actors, Supervisor};
pub use trust::{KeySource, TrustedKeys};
pub use upkeep::KeyUse;
pub use webhooks::{ATTEMPT_SECONDS_METRIC, ATTEMPTS_METRIC, OPEN_RETRIES_METRIC};
