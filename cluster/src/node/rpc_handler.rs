//! Handles peer requests.
//!
//! The table in `peer::permissions` decides which peers may make which requests. This module checks
//! that a message's claims match its sender's certificate, and keeps implausible terms away from
//! the engine.

use std::sync::Arc;

use authrai_sys::log_limit::log_limited;
use hyper::body::Bytes;
use openraft::async_runtime::WatchReceiver;
use tokio::time::timeout_at;

use super::attempt::{Attempt, PendingWrite, check_length, until};
use super::core::{Application, Core};
use super::recovery::{backfill::backfill, fetch};
use crate::base::codec::Message;
use crate::base::environment::files::File;
use crate::base::error::Fatal;
use crate::base::limits::ADMITTED_BY_MAX_BYTES;
use crate::base::machine::Machine;
use crate::base::types::{LogId, Snapshot, Vote};
use crate::lease::{Report, Request};
use crate::node::state::peer_roles::is_plausible_term;
use crate::peer::budget::RequestPermit;
use crate::peer::link::Target;
use crate::peer::server::{Rejected, Requester, Service};
use crate::peer::wire::founding::FoundingRequest;
use crate::peer::wire::members::{
    AdmitRequest, Join, ListWaitingRequest, ListWaitingResponse, StatusRequest,
};
use crate::peer::wire::queries::{Query, QueryResponse};
use crate::peer::wire::raft::{
    Append, AppendResponse, RequestVote, SnapshotHead, Transfer, TransferResponse,
};
use crate::peer::wire::{Propose, ProposeResponse, ReadIndex, ReadIndexResponse, Rpc};
use crate::store::snapshot::read_version;

/// Decodes a message from the peer `from`.
fn decode<T: Message>(from: Requester, message: &[u8]) -> Result<T, Rejected> {
    T::from_wire(message).map_err(|error| {
        log_limited!(warn, node = from.node, "cannot decode a peer's message", %error);
        Rejected
    })
}

fn encode(response: &impl Message) -> Result<Vec<u8>, Rejected> {
    response.to_wire().map_err(|error| {
        log_limited!(error, &error, "cannot encode a response to a peer", %error);
        Rejected
    })
}

/// Validates a message's vote. A peer may only campaign or lead as itself, and only in a plausible
/// term. The entries that the message refers to cannot be from a later term.
fn check_vote<'a>(
    from: Requester,
    own_term: u64,
    vote: &Vote,
    stored: impl IntoIterator<Item = &'a LogId>,
) -> Result<(), Rejected> {
    check_sender(from, vote.leader_id().node_id)?;
    let term = vote.leader_id().term;
    let has_later_entry = stored.into_iter().any(|id| id.committed_leader_id().term > term);
    if !has_later_entry && is_plausible_term(from.peer_role, own_term, term) {
        return Ok(());
    }

    let node = from.node;
    log_limited!(warn, node = node, "rejected a message with an implausible term", term, own_term);
    Err(Rejected)
}

/// Checks that a message's claimed sender matches the certificate.
fn check_sender(from: Requester, node: u64) -> Result<(), Rejected> {
    if node == from.node {
        return Ok(());
    }

    log_limited!(
        warn,
        node = from.node,
        "a message claims to be from another sender",
        claimed = node
    );
    Err(Rejected)
}

impl<M: Machine> Service for Arc<Core<M>> {
    async fn respond(
        &self,
        from: Requester,
        rpc: Rpc,
        message: Bytes,
        permit: &RequestPermit,
    ) -> Result<Vec<u8>, Rejected> {
        let raft = &self.raft;
        match rpc {
            // This node may have lost entries that it acknowledged; see `recovery::rebuild`.
            Rpc::Vote | Rpc::PreVote | Rpc::TransferLeader if self.is_rebuilding() => Err(Rejected),
            Rpc::Append => {
                let append: Append = decode(from, &message)?;
                let Append { vote, prev_log_id, entries, leader_commit } = &append;
                let stored = entries
                    .iter()
                    .map(|entry| &entry.log_id)
                    .chain(prev_log_id)
                    .chain(leader_commit);
                check_vote(from, self.own_term(), vote, stored)?;
                let result = raft.append_entries(append).await.map_err(|_| Rejected)?;
                encode(&AppendResponse::from(result))
            }
            Rpc::Vote | Rpc::PreVote => {
                let request: RequestVote = decode(from, &message)?;
                check_vote(from, self.own_term(), &request.vote, &request.last_log_id)?;
                let response = if rpc == Rpc::Vote {
                    raft.vote(request).await
                } else {
                    raft.pre_vote(request).await
                };
                encode(&response.map_err(|_| Rejected)?)
            }
            Rpc::TransferLeader => {
                let transfer: Transfer = decode(from, &message)?;
                check_vote(from, self.own_term(), transfer.from_leader(), transfer.last_log_id())?;
                match raft.handle_transfer_leader(transfer).await.map_err(|_| Rejected)? {
                    Ok(()) => encode(&TransferResponse::Taken),
                    Err(_) => encode(&TransferResponse::Declined),
                }
            }
            Rpc::Propose => self.propose(from, &message).await,
            Rpc::ReadIndex => {
                let ReadIndex { wait_ms } = decode(from, &message)?;
                let response = self.read_index_here(until(wait_ms)).await;
                encode(&response.unwrap_or(ReadIndexResponse::NoQuorum))
            }
            // The granter checks whether the sender is a member.
            Rpc::Lease => {
                let request: Request = decode(from, &message)?;
                check_sender(from, request.node)?;
                encode(&self.leasing.request(from.node, request).await.ok_or(Rejected)?)
            }
            Rpc::LeaseReport => {
                let report: Report = decode(from, &message)?;
                check_sender(from, report.node)?;
                self.leasing.report(from.node, report).await;
                encode(&())
            }
            Rpc::Join => {
                let join: Join = decode(from, &message)?;
                check_sender(from, join.node)?;
                if join.voter != from.may_vote {
                    return Err(Rejected);
                }
                encode(&self.handle_join(&join, from.fingerprint).await)
            }
            Rpc::Founding => {
                let FoundingRequest {} = decode(from, &message)?;
                self.listed.find(from.node, from.fingerprint).ok_or(Rejected)?;
                encode(&self.founding_report())
            }
            Rpc::Voters => encode(&self.report_voters(decode(from, &message)?)),
            Rpc::Change => encode(&self.change(decode(from, &message)?).await),
            Rpc::Admit => {
                let admit: AdmitRequest = decode(from, &message)?;
                if admit.by.len() > ADMITTED_BY_MAX_BYTES {
                    return Err(Rejected);
                }
                encode(&self.admit(&admit).await)
            }
            Rpc::Waiting => {
                let ListWaitingRequest {} = decode(from, &message)?;
                encode(&ListWaitingResponse { nodes: self.waiting.list() })
            }
            Rpc::Status => {
                let StatusRequest { wants_time_zones } = decode(from, &message)?;
                let mut status = self.own_status();
                if !*wants_time_zones {
                    status.time_zone_release = Default::default();
                }
                encode(&status)
            }
            Rpc::Records => {
                let request = decode(from, &message)?;
                let journal = self.journal.clone();
                let permit = permit.clone();
                let serving = self.environment.tasks.spawn_blocking(move || {
                    let _permit = permit;
                    encode(&fetch::serve(&journal, from.node, request))
                });
                serving.await.map_err(|_| Rejected)?
            }
            Rpc::Query => {
                let query = decode(from, &message)?;
                encode(&self.handle_query(from.node, query, permit.clone()).await?)
            }
            // Snapshots are streamed through the `snapshot` method instead.
            Rpc::Snapshot => Err(Rejected),
        }
    }

    async fn snapshot(
        &self,
        from: Requester,
        SnapshotHead { vote, meta }: SnapshotHead,
        mut file: File,
    ) -> Result<Vec<u8>, Rejected> {
        check_vote(from, self.own_term(), &vote, &meta.last_log_id)?;
        let node = from.node;
        let Some(sender) = meta.last_membership.membership().get_node(&node) else {
            log_limited!(warn, node = node, "rejected a snapshot that lacks its sender's address");
            return Err(Rejected);
        };
        let sender = Target::member(node, sender);

        // Verify the file before handing it to the engine, where a corrupt snapshot would halt this
        // node.
        let core = self.clone();
        let checking = self.environment.tasks.spawn_blocking(move || {
            // Stop if this binary is outdated, rather than reject the snapshot as corrupt forever.
            let newest = core.newest_version;
            if let Ok(version) = read_version(&mut file)
                && version > newest
            {
                core.fatal.fail(Fatal::VersionUnknown { version, newest });
                return None;
            }

            let retained_ranges = core.snapshots.check_received::<M>(node, &mut file)?;
            Some((retained_ranges, file))
        });
        let Ok(Some((retained_ranges, file))) = checking.await else { return Err(Rejected) };

        let index = meta.last_log_id.map_or(0, |id| id.index());
        if let Err(error) = backfill(self, &sender, index, retained_ranges).await {
            log_limited!(
                warn, node = node,
                "cannot fetch the journal records for a snapshot",
                %error
            );
            return Err(Rejected);
        }

        let snapshot = Snapshot { meta, snapshot: file };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        encode(&installed.map_err(|_| Rejected)?)
    }
}

impl<M: Machine> Core<M> {
    /// Returns the newest term that the engine has accepted.
    fn own_term(&self) -> u64 {
        self.raft.server_metrics().borrow_watched().vote.leader_id().term
    }

    async fn propose(&self, from: Requester, message: &[u8]) -> Result<Vec<u8>, Rejected> {
        let Propose { everywhere, wait_ms, command } = decode(from, message)?;
        check_length(&command).map_err(|_| Rejected)?;
        if self.check_writable().is_err() {
            return encode(&ProposeResponse::NotAppended);
        }
        let Ok(permits) = self.in_flight.acquire(command.len()) else {
            return encode(&ProposeResponse::Overloaded);
        };

        let pending = PendingWrite { bytes: command.into(), everywhere, until: until(wait_ms) };
        let response = match self.append(&pending, &mut Some(permits)).await {
            Attempt::Committed { index, reply } => {
                ProposeResponse::Committed { index, reply: M::encode_reply(&reply) }
            }
            Attempt::NotAppended | Attempt::Clock(_) => ProposeResponse::NotAppended,
            Attempt::Unproposable(error) => {
                let node = from.node;
                log_limited!(warn, node = node, "rejected a command that a peer forwarded", %error);
                ProposeResponse::NotAppended
            }
            Attempt::Overloaded => ProposeResponse::Overloaded,
            Attempt::Unknown => ProposeResponse::Unknown,
            Attempt::EpochEnded(reply) => {
                ProposeResponse::EpochEnded { reply: M::encode_reply(&reply) }
            }
        };
        encode(&response)
    }

    /// Sets or removes the application that handles queries.
    pub(crate) fn set_application(&self, application: Option<Application>) {
        *self.application.lock() = application;
    }

    /// Handles a query from the member `from`. An error means that the outcome is unknown.
    async fn handle_query(
        &self,
        from: u64,
        query: Query,
        permit: RequestPermit,
    ) -> Result<QueryResponse, Rejected> {
        let Query { wait_ms, bytes } = query;
        let application = self.application.lock().clone();
        let Some(Application { handler, runtime }) = application else {
            return Ok(QueryResponse::NotAccepted);
        };
        if self.check_running().is_err() {
            return Ok(QueryResponse::NotAccepted);
        }

        // The task completes even if the sender disconnects.
        let task = runtime.spawn(async move {
            let response = handler.respond(from, bytes).await;
            drop(permit);
            response
        });
        match timeout_at(until(wait_ms), task).await {
            Ok(Ok(None)) => Ok(QueryResponse::NotAccepted),
            Ok(Ok(Some(response))) => Ok(QueryResponse::Responded(response)),
            Ok(Err(_)) | Err(_) => Err(Rejected),
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::peer::permissions::PeerRole;

    #[test]
    fn messages_with_a_spoofed_sender_are_rejected() {
        let from =
            Requester { node: 7, fingerprint: [0; 32], may_vote: true, peer_role: PeerRole::Voter };
        for (node, expected) in [(7, Ok(())), (1, Err(Rejected)), (0, Err(Rejected))] {
            assert_eq!(check_sender(from, node), expected, "{node}");
            let vote = Vote::new_committed(3, node);
            assert_eq!(check_vote(from, 3, &vote, []), expected, "{node}");
        }
        let later = LogId::new(RaftLeaderId::new(4, 7), 1);
        assert_eq!(check_vote(from, 3, &Vote::new_committed(3, 7), [&later]), Err(Rejected));
        assert_eq!(check_vote(from, 3, &Vote::new(u64::MAX, 7), []), Err(Rejected));
    }
}
