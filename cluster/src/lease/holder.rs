//! The holder's side of the lease protocol: requests leases from the leader and decides when they
//! are usable.
//!
//! A lease is timed from a clock reading taken before its request was sent (rule 2). It is used
//! only once the published view has reached its commit index (rule 4); until then, the previous
//! lease stays in the gate. Leases exist only in this state machine and in the [`Gate`] (rule 10).
//! The state machine is pure: it takes clock readings, grants and published indexes, and produces
//! messages.

use std::collections::VecDeque;
use std::sync::Arc;

use super::gate::{Gate, Offsets};
use super::messages::{LeaseGrant, Reason, Report, Request};
use super::params::{HOLDER_PENDING_MAX, Params};
use super::rules::{Rule, Rules};
use crate::base::clock::{Reading, signed};
use crate::base::ids::{Boot, NodeId};

/// The result of processing a grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GrantResult {
    /// The lease is in effect.
    Usable,
    /// The lease becomes usable once the published view reaches this index.
    Waits {
        /// The log index that the view must reach.
        until: u64,
    },
    /// The grant matches no outstanding request from this process, for example because it is a
    /// duplicate.
    Unmatched,
    /// The lease had already expired when the grant arrived.
    Expired,
    /// The leases were released.
    Closed,
}

/// A granted lease whose commit index the view has not reached yet.
#[derive(Debug, Clone, Copy)]
struct WaitingLease {
    at: Reading,
    commit: u64,
    offsets: Offsets,
}

/// A process's leases.
#[derive(Debug)]
pub struct Holder {
    params: Params,
    node: NodeId,
    boot: Boot,
    gate: Arc<Gate>,
    published: u64,
    digest: u64,
    next_nonce: u64,
    last_sent: Option<Reading>,
    /// The nonces and send times of outstanding requests.
    sent: VecDeque<(u64, Reading)>,
    waiting: Vec<WaitingLease>,
    closed: bool,
    rules: Rules,
}

impl Holder {
    /// Creates a holder with no lease. `boot` must be freshly randomized, so that a previous
    /// process's lease is never used.
    #[must_use]
    pub fn new(params: Params, node: NodeId, boot: Boot) -> Holder {
        Holder {
            params,
            node,
            boot,
            gate: Arc::new(Gate::new(&params)),
            published: 0,
            digest: 0,
            next_nonce: 1,
            last_sent: None,
            sent: VecDeque::new(),
            waiting: Vec::new(),
            closed: false,
            rules: params.rules,
        }
    }

    /// Returns the gate that verifications check.
    #[must_use]
    pub fn gate(&self) -> Arc<Gate> {
        Arc::clone(&self.gate)
    }

    /// Returns the nanoseconds until the next request is due, or 0 if it is due now. After a leader
    /// change, the request may be sent early.
    #[must_use]
    pub fn due_in_ns(&self, now: Reading) -> u64 {
        match self.last_sent {
            Some(last) => self.params.renew_ns.saturating_sub(now.longest_since(last)),
            None => 0,
        }
    }

    /// Returns the next request, or `None` once the leases have been released. The caller must read
    /// `now` immediately before this call, and send the request to the leader afterward.
    pub fn request(&mut self, now: Reading, wall_ms: u64) -> Option<Request> {
        if self.closed {
            return None;
        }

        let nonce = self.next_nonce;
        self.next_nonce += 1;
        if self.sent.len() == HOLDER_PENDING_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back((nonce, now));
        self.last_sent = Some(now);

        let Holder { node, boot, published, digest, .. } = *self;
        Some(Request { node, boot, nonce, published, digest, wall_ms })
    }

    /// Handles a grant from the leader.
    pub fn granted(&mut self, now: Reading, grant: &LeaseGrant) -> GrantResult {
        if self.closed {
            return GrantResult::Closed;
        }
        if grant.boot != self.boot {
            return GrantResult::Unmatched;
        }

        let position = self.sent.iter().position(|(nonce, _)| *nonce == grant.nonce);
        let Some((_, requested)) = position.and_then(|position| self.sent.remove(position)) else {
            return GrantResult::Unmatched;
        };

        let at = if self.rules.keep(Rule::MeasuredFromRequest) { requested } else { now };
        if now.longest_since(at) >= self.params.length_ns() && self.rules.keep(Rule::Expiry) {
            return GrantResult::Expired;
        }

        let offsets = self.offsets(requested, now, grant);
        let lease = WaitingLease { at, commit: grant.commit, offsets };
        if lease.commit <= self.published || !self.rules.keep(Rule::CaughtUp) {
            self.open(lease);
            return GrantResult::Usable;
        }

        let length_ns = self.params.length_ns();
        self.waiting.retain(|old| now.longest_since(old.at) < length_ns);
        if self.waiting.len() < HOLDER_PENDING_MAX {
            self.waiting.push(lease);
        }
        GrantResult::Waits { until: lease.commit }
    }

    /// Drops the rejected request with this nonce. If the leader rejected the node itself or its
    /// state, stale reads are disabled until a later request is granted.
    pub fn rejected(&mut self, nonce: u64, reason: Reason) {
        self.sent.retain(|(sent, _)| *sent != nonce);
        match reason {
            Reason::Diverged | Reason::NotMember => {
                self.sent.retain(|(sent, _)| *sent > nonce);
                self.waiting.clear();
                self.gate.reject();
            }
            Reason::NotLeader
            | Reason::EpochStarting
            | Reason::Lagging
            | Reason::NoQuorum
            | Reason::TooMany
            | Reason::Slow => {}
        }
    }

    /// Records that the published view has reached log index `index`. `everywhere` is true if the
    /// proposer of any newly published entry is waiting for all holders. In that case, this returns
    /// a report, which must be sent to the leader immediately.
    pub fn published(&mut self, index: u64, everywhere: bool) -> Option<Report> {
        self.published = self.published.max(index);
        let caught_up = self.waiting.iter().filter(|lease| lease.commit <= self.published);
        if let Some(newest) = caught_up.max_by_key(|lease| lease.at.raw_ns).copied() {
            self.waiting.retain(|lease| !newest.at.not_before(lease.at));
            self.open(newest);
        }

        (everywhere && !self.closed).then(|| self.report())
    }

    /// Returns whether a granted lease is waiting for the view to reach its commit index.
    pub(crate) fn has_waiting_lease(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Permanently releases all leases and stops serving verifications. The returned report tells
    /// the leader that revocations no longer need to wait for this process.
    pub fn release(&mut self) -> Report {
        self.closed = true;
        self.gate.close();
        self.waiting.clear();
        self.sent.clear();
        self.report()
    }

    /// Sets the digest of the records written up to the last published index. The next request
    /// carries it, and the leader compares it with its own.
    pub fn set_digest(&mut self, digest: u64) {
        self.digest = digest;
    }

    fn report(&self) -> Report {
        let Holder { node, boot, published, closed, .. } = *self;
        Report { node, boot, published, released: closed }
    }

    /// Returns bounds on the offset from this node's `CLOCK_BOOTTIME` to cluster time.
    ///
    /// The leader read its clock at some point between `requested` and `now`. The bounds also allow
    /// for clock drift during the lease. That drift is at most half the difference between the
    /// granter's wait and the lease length.
    fn offsets(&self, requested: Reading, now: Reading, grant: &LeaseGrant) -> Offsets {
        let error_ms = signed(self.params.drift_ns().div_ceil(1_000_000)) + 1;
        Offsets {
            earliest_ms: offset_ms(grant.time.earliest_ms, now).saturating_sub(error_ms),
            latest_ms: offset_ms(grant.time.latest_ms, requested).saturating_add(error_ms),
        }
    }

    fn open(&self, lease: WaitingLease) {
        let length_ns = self.params.length_ns();
        let end = Reading {
            boottime_ns: lease.at.boottime_ns.saturating_add(length_ns),
            raw_ns: lease.at.raw_ns.saturating_add(length_ns),
        };
        self.gate.open(end, lease.offsets);
    }
}

/// Returns `time_ms` minus the `CLOCK_BOOTTIME` value in `reading`.
fn offset_ms(time_ms: u64, reading: Reading) -> i64 {
    signed(time_ms).saturating_sub(signed(reading.boottime_ns / 1_000_000))
}

#[cfg(test)]
mod tests;
