//! An endpoint's outbox: its position in the tenant's audit chain, open retries and recent
//! deliveries.
//!
//! Every event up to the position has been sent, filtered out or queued for retry.

use std::{collections::BTreeSet, sync::Arc};

use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};

use super::{CHECKPOINT_SEQ, QueuedCheckpoint};
use crate::{
    Head, Millis,
    codec::stored_tags,
    id::{DeliveryId, EventId},
    limits,
};

stored_tags! {
    pub enum DeliveryStatus {
        /// All attempts so far have failed, and a retry is scheduled.
        1 => Pending = "pending",
        /// The endpoint accepted the event.
        2 => Delivered = "delivered",
        /// The final attempt failed. The delivery is only retried on request.
        3 => Failed = "failed",
    }
}

stored_tags! {
    /// Why a delivery attempt failed.
    pub enum DeliveryError {
        /// The response status was not 2xx.
        1 => Status = "bad_status",
        /// The endpoint did not respond in time.
        2 => Timeout = "timed_out",
        /// There is no route to the host, or the network blocks the connection.
        3 => Unreachable = "unreachable",
        /// The endpoint's address is not allowed for webhooks.
        4 => Forbidden = "forbidden_address",
        /// The host name does not resolve.
        5 => Unresolved = "name_not_resolved",
        /// The DNS server failed or did not respond.
        6 => DnsFailed = "dns_failed",
        /// Nothing is listening on the port.
        7 => Refused = "connection_refused",
        /// The connection attempt timed out.
        8 => ConnectTimeout = "connection_timed_out",
        /// The connection closed before a response arrived.
        9 => Closed = "connection_closed",
        /// The response is not HTTP.
        10 => NotHttp = "not_http",
        /// The URL is `https`, but the port does not speak TLS.
        11 => NotTls = "not_tls",
        /// The TLS handshake failed for a reason unrelated to certificates.
        12 => TlsFailed = "tls_failed",
        /// The certificate is not signed by a trusted CA.
        13 => UnknownCa = "certificate_of_unknown_ca",
        /// The certificate does not match the host name.
        14 => WrongName = "certificate_for_other_name",
        /// The certificate has expired.
        15 => CertificateExpired = "certificate_expired",
        /// The certificate is not yet valid.
        16 => CertificateNotYetValid = "certificate_not_yet_valid",
        /// The server presented a CA certificate as its own.
        17 => CertificateOfCa = "certificate_is_ca",
        /// The certificate is otherwise invalid.
        18 => BadCertificate = "certificate_invalid",
        /// The server requires a client certificate.
        19 => ClientCertificate = "client_certificate_required",
        /// The proxy is unreachable.
        20 => ProxyUnreachable = "proxy_unreachable",
        /// The proxy responded with 407.
        21 => ProxyLogin = "proxy_authentication_failed",
        /// The proxy did not open the tunnel.
        22 => ProxyRejected = "proxy_rejected",
        /// The URL cannot be used in an HTTP request.
        23 => InvalidUrl = "invalid_url",
        /// The event was lost to disk damage, so nothing was sent.
        24 => EventLost = "event_lost",
    }
}

/// The delivery of one event to one endpoint, as of its latest attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// Derived from the endpoint and event ids.
    pub id: DeliveryId,
    /// The event's sequence number in its chain, or [`CHECKPOINT_SEQ`].
    pub seq: u64,
    pub event: EventId,
    pub event_name: String,
    pub status: DeliveryStatus,
    /// The number of attempts.
    pub attempts: u32,
    /// When the latest attempt started.
    pub last_attempt_at: Millis,
    /// When the next attempt is due.
    pub next_attempt_at: Option<Millis>,
    /// The duration of the latest attempt.
    pub latency_ms: u32,
    /// The HTTP response status.
    pub response_status: Option<u16>,
    /// Why the latest attempt failed.
    pub fault: Option<DeliveryError>,
    /// The start of the response body, if the attempt failed.
    pub response_body: Option<String>,
}

/// A delivery that will be retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRetry {
    /// The number of attempts so far.
    pub attempts: u32,
    /// When the next attempt is due.
    pub due_at: Millis,
}

/// An endpoint's progress through its tenant's chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Every event up to this sequence number has been handled: sent, filtered out or queued for
    /// retry.
    pub position: u64,
    /// Later events that have also been handled.
    pub ahead: BTreeSet<u64>,
    /// When the current run of failures began.
    pub failing_since: Option<Millis>,
    /// The latest checkpoint, whether or not it was delivered.
    pub checkpoint: Option<QueuedCheckpoint>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outbox {
    pub progress: Progress,
    /// Open retries by the event's sequence number.
    pub open: OrdMap<u64, OpenRetry>,
    /// Recent deliveries, newest last.
    pub log: Vector<Arc<Delivery>>,
}

impl Outbox {
    /// Creates an outbox that starts after `position`.
    pub fn starting_after(position: u64) -> Self {
        Self { progress: Progress { position, ..Progress::default() }, ..Self::default() }
    }

    /// Replaces the previous checkpoint and its delivery with one for `head`, due immediately.
    pub(super) fn queue_checkpoint(&mut self, head: Head, at: Millis) {
        self.progress.checkpoint = Some(QueuedCheckpoint { head, at });
        self.open.insert(CHECKPOINT_SEQ, OpenRetry { attempts: 0, due_at: at });
        self.remove_delivery(CHECKPOINT_SEQ);
    }

    /// Whether the event has been handled. An event that is queued for retry counts as handled.
    pub fn is_finished(&self, seq: u64) -> bool {
        seq <= self.progress.position || self.progress.ahead.contains(&seq)
    }

    /// Returns the events awaiting a retry, in ascending order.
    pub(super) fn open_events(&self) -> impl Iterator<Item = u64> {
        self.open.keys().copied().filter(|seq| *seq != CHECKPOINT_SEQ)
    }

    /// Returns the last event that can be pruned without the endpoint missing anything.
    pub fn prunable_through(&self) -> u64 {
        let before_retries = self.open_events().next().map_or(u64::MAX, |seq| seq - 1);
        self.progress.position.min(before_retries)
    }

    /// Skips events up to `pruned`, which the nodes no longer have.
    pub(super) fn skip_pruned(&mut self, pruned: u64) {
        let lost: Vec<u64> = self.open_events().take_while(|seq| *seq <= pruned).collect();
        for seq in &lost {
            self.open.remove(seq);
        }
        for delivery in self.log.iter_mut().filter(|delivery| lost.contains(&delivery.seq)) {
            let delivery = Arc::make_mut(delivery);
            delivery.status = DeliveryStatus::Failed;
            delivery.next_attempt_at = None;
        }

        self.advance_to(pruned);
    }

    /// Looks up a recent delivery by id.
    pub fn delivery(&self, id: DeliveryId) -> Option<&Arc<Delivery>> {
        self.log.iter().find(|delivery| delivery.id == id)
    }

    /// Appends a delivery to the recent list.
    pub(super) fn log_delivery(&mut self, delivery: Delivery) {
        self.remove_delivery(delivery.seq);
        self.log.push_back(Arc::new(delivery));
        while self.log.len() > limits::WEBHOOK_DELIVERIES_KEPT {
            self.log.pop_front();
        }
    }

    /// Removes event `seq`'s delivery from the recent list.
    pub(super) fn remove_delivery(&mut self, seq: u64) {
        if let Some(index) = self.log.iter().position(|delivery| delivery.seq == seq) {
            self.log.remove(index);
        }
    }

    /// Advances to `position`, and then past any directly following events that are already
    /// handled.
    ///
    /// Nodes never send events far beyond the position, so the `ahead` set normally stays small. If
    /// it does grow too large, its last entries are dropped. At worst, those events are delivered
    /// twice.
    pub(super) fn advance_to(&mut self, position: u64) {
        let progress = &mut self.progress;
        progress.position = progress.position.max(position);
        while progress.ahead.remove(&progress.position.saturating_add(1)) {
            progress.position = progress.position.saturating_add(1);
        }

        progress.ahead = progress.ahead.split_off(&progress.position.saturating_add(1));
        while progress.ahead.len() > limits::WEBHOOK_AHEAD_KEPT_MAX {
            progress.ahead.pop_last();
        }
    }
}
