//! Encodes freshness in types. Handlers load views only through this module, so each one declares
//! whether it needs a lease.
//!
//! Exact revocation requires reading the clock, the lease and the view in that order
//! (`docs/guarantee.md`, rule 5). Only [`PublishedViews`] implements that order.

use std::sync::Arc;

use arc_swap::Guard;
use authrai_cluster::{
    Handle,
    lease::{Staleness, TimeBounds},
};
use authrai_core::verify::{View, Views};
use authrai_node::machine::AuthMachine;

/// The newest view at the time it was loaded.
pub type LatestView = Guard<Arc<View>>;

/// The published views of this node.
#[derive(Clone)]
pub struct PublishedViews(Views);

impl PublishedViews {
    /// Wraps the views that the state machine publishes.
    pub fn new(views: Views) -> Self {
        Self(views)
    }

    /// Reads the clock, then checks the lease, then loads the view. Returns `None` without a lease.
    pub fn serve(&self, handle: &Handle<AuthMachine>) -> Option<Serving> {
        let now = handle.time_bounds()?;
        Some(Serving { now, stale_s: None, view: self.0.load() })
    }

    /// Like `serve`, for verifications that accept a stale result (rule 11). Returns `None` if the
    /// last lease expired more than `max_staleness_s` seconds ago. Never use this to authenticate a
    /// caller.
    pub fn serve_stale(
        &self,
        handle: &Handle<AuthMachine>,
        max_staleness_s: u64,
    ) -> Option<Serving> {
        let Staleness { age_ns, latest_ms } = handle.staleness()?;
        let stale_s = age_ns.div_ceil(1_000_000_000).max(1);
        if stale_s > max_staleness_s {
            return None;
        }

        // Use only the upper bound. Without a lease the bounds keep drifting apart, so waiting
        // would never settle whether a token has expired.
        let now = TimeBounds { earliest_ms: latest_ms, latest_ms };
        Some(Serving { now, stale_s: Some(stale_s), view: self.0.load() })
    }

    /// Loads this node's latest view, which may be missing a revocation that another node has
    /// acknowledged.
    ///
    /// Never use this view to verify a token. Only `last_known` may use it to authenticate a
    /// caller. After authentication, use the caller's `view` method instead.
    pub fn without_lease(&self) -> LatestView {
        self.0.load()
    }
}

/// A view that was loaded while this node held a lease. If the request accepts stale results, the
/// lease may already have expired.
///
/// Token and key expiry is checked against cluster time, which the leader sends with each lease, or
/// against the timestamp of the view's newest log entry if that is later. The local wall clock is
/// never read, so setting it wrong cannot extend a token's lifetime.
pub struct Serving {
    now: TimeBounds,
    stale_s: Option<u64>,
    view: Guard<Arc<View>>,
}

impl Serving {
    /// Returns the bounds on cluster time.
    pub fn now(&self) -> TimeBounds {
        self.now
    }

    /// Returns the seconds since the last lease expired, rounded up, or `None` under a lease.
    pub fn stale_s(&self) -> Option<u64> {
        self.stale_s
    }

    pub fn view(&self) -> &View {
        &self.view
    }
}
