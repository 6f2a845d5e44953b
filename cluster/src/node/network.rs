//! The consensus engine's network layer: sends its messages to peers and validates the responses.
//!
//! If a message was not sent, the engine gets an "unreachable" error and backs off. If it may have
//! been delivered but got no response, the engine gets a timeout or network error and retries
//! immediately. A node without peers also returns "unreachable" for pre-votes, because by default
//! the engine treats a peer that it cannot ask as granting the pre-vote.
//!
//! The engine trusts every response, and some responses make it halt. A response is therefore
//! passed on only if a correct follower could have sent it. Otherwise, the peer is treated as
//! unreachable.

use std::sync::Arc;
use std::time::Duration;

use authrai_sys::log_limit::should_log;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{AppendError, AppendResult, TransferLeaderError, TransferLeaderResponse};
use openraft::{RaftNetworkFactory, RaftNetworkV2};

use crate::base::codec::Message;
use crate::base::environment::files::File;
use crate::base::environment::network::CallError;
use crate::base::environment::tasks::Tasks;
use crate::base::limits::SNAPSHOT_TRANSFER_MAX;
use crate::base::types::{Member, Snapshot, TypeConfig, Vote};
use crate::node::state::log_retention::LogRetention;
use crate::node::state::peer_roles::{PeerRoles, is_plausible_term};
use crate::node::state::timing::Timing;
use crate::peer::link::{ConnectionKind, Links, Target};
use crate::peer::permissions::PeerRole;
use crate::peer::snapshot;
use crate::peer::wire::Rpc;
use crate::peer::wire::raft::{
    Append, AppendResponse, InstallSnapshotResponse, RequestVote, RequestVoteResponse,
    SnapshotHead, Transfer, TransferResponse,
};
use crate::store::journal::JournalShared;
use crate::store::log::state::next_index;

type RpcResult<T> = Result<T, RPCError<TypeConfig>>;
/// The result of validating a response.
type Checked = Result<(), Unreachable<TypeConfig>>;

/// Creates peer clients.
#[derive(Clone)]
pub(crate) struct EngineNetwork {
    pub tasks: Tasks,
    pub own: u64,
    pub timing: Timing,
    /// `None` for a node without peers.
    pub links: Option<Links>,
    pub peer_roles: Arc<PeerRoles>,
    pub journal: Arc<JournalShared>,
    pub log_retention: Arc<LogRetention>,
}

impl EngineNetwork {
    fn peer(&self, node: u64, member: &Member, kind: ConnectionKind) -> Peer {
        Peer { network: self.clone(), target: Target::member(node, member), kind }
    }
}

impl RaftNetworkFactory<TypeConfig> for EngineNetwork {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, ConnectionKind::Log)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, ConnectionKind::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, ConnectionKind::Snapshot)
    }
}

/// The client for one peer.
pub(crate) struct Peer {
    network: EngineNetwork,
    target: Target,
    kind: ConnectionKind,
}

impl Peer {
    /// Returns the peer with its current address, since the engine keeps using the same client when
    /// a member moves.
    fn current_target(&self) -> Target {
        let mut target = self.target.clone();
        if let Some(address) = self.network.peer_roles.address(target.node) {
            target.address = address;
        }
        target
    }

    /// Sends `msg` and returns the response, or an error for the engine.
    async fn ask<Q: Message, A: Message>(
        &self,
        kind: ConnectionKind,
        rpc: Rpc,
        action: RPCTypes,
        msg: &Q,
        timeout: Duration,
    ) -> RpcResult<A> {
        let response = match &self.network.links {
            Some(links) => links.ask(&self.current_target(), kind, rpc, msg, timeout).await,
            None => Err(CallError::NotSent("this node has no peers".into())),
        };

        let id = self.network.own;
        let target = self.target.node;
        response.map_err(|e| match e {
            CallError::TimedOut => RPCError::Timeout(Timeout { action, id, target, timeout }),
            CallError::NoResponse(_) => {
                RPCError::Network(NetworkError::from_string(format!("node {target}: {e}")))
            }
            CallError::NotSent(_) | CallError::Removed => {
                RPCError::Unreachable(Unreachable::from_string(format!("node {target}: {e}")))
            }
        })
    }

    /// Logs a rejected peer response and returns the error for the engine.
    fn reject_response(&self, why: &'static str) -> Unreachable<TypeConfig> {
        let node = self.target.node;
        if should_log(node, why) {
            tracing::warn!(node, why, "rejected a peer's response");
        }
        Unreachable::from_string(format!("node {node}: {why}"))
    }

    /// Validates the vote in a response (`received`) against the vote in the request (`sent`). A
    /// leader steps down when it sees a higher vote, so only a voter may report one, and only with
    /// a plausible term.
    fn check_vote(&self, sent: &Vote, received: &Vote) -> Checked {
        if received <= sent {
            return Ok(());
        }

        let own_term = sent.leader_id().term;
        let is_voter = self.network.peer_roles.has_vote(self.target.node);
        if is_voter && is_plausible_term(PeerRole::Voter, own_term, received.leader_id().term) {
            return Ok(());
        }
        Err(self.reject_response("the response reports a vote that the peer cannot know"))
    }

    /// Validates the vote in a response to a leader's message. No peer can make this node the
    /// leader of a later term.
    fn check_follower_vote(&self, sent: &Vote, received: &Vote) -> Checked {
        let names_this_node = received.leader_id().node_id == self.network.own;
        if received > sent && received.is_committed() && names_this_node {
            let why = "the response names this node as the leader of a later term";
            return Err(self.reject_response(why));
        }
        self.check_vote(sent, received)
    }

    /// Validates the response to `request`, and converts it for the engine.
    fn check_append_response(
        &self,
        request: &Append,
        response: AppendResponse,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let why = match response {
            AppendResponse::Success => {
                let last = request.entries.last().map(|entry| entry.log_id);
                return Ok(Ok(last.or(request.prev_log_id)));
            }
            AppendResponse::Conflict => match request.prev_log_id {
                Some(log_id) => return Ok(Err(AppendError::Conflict { log_id, hint: None })),
                None => "the response reports a conflict without a previous entry",
            },
            AppendResponse::HigherVote(vote) if vote > request.vote => {
                self.check_follower_vote(&request.vote, &vote)?;
                return Ok(Err(AppendError::HigherVote(vote)));
            }
            AppendResponse::HigherVote(_) => {
                "the response reports a higher vote that is not higher"
            }
        };
        Err(self.reject_response(why).into())
    }

    async fn ask_vote(&self, rpc: Rpc, request: &RequestVote) -> RpcResult<RequestVoteResponse> {
        let kind = ConnectionKind::Heartbeat;
        let timeout = self.network.timing.election_timeout_min();
        let response: RequestVoteResponse =
            self.ask(kind, rpc, RPCTypes::Vote, request, timeout).await?;
        self.check_vote(&request.vote, &response.vote)?;
        Ok(response)
    }

    /// Returns whether the peer needs a snapshot because the entries in `rpc` are due to be purged.
    /// Failing this message makes the engine purge them and send a snapshot instead.
    fn needs_snapshot(&self, rpc: &Append) -> bool {
        let first = rpc.entries.first().map(|entry| entry.log_id.index());
        first.is_some_and(|index| self.network.log_retention.has_expired(index))
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = File;

    async fn append_entries(
        &mut self,
        rpc: Append,
        _: RPCOption,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let timeout = match self.kind {
            ConnectionKind::Heartbeat => self.network.timing.heartbeat_timeout(),
            _ => self.network.timing.append_timeout(),
        };
        if self.needs_snapshot(&rpc) {
            let slow = "the peer is replicating too slowly; sending it a snapshot";
            return Err(Unreachable::from_string(slow).into());
        }

        let action = RPCTypes::AppendEntries;
        let response = self.ask(self.kind, Rpc::Append, action, &rpc, timeout).await?;
        self.check_append_response(&rpc, response)
    }

    async fn vote(&mut self, rpc: RequestVote, _: RPCOption) -> RpcResult<RequestVoteResponse> {
        self.ask_vote(Rpc::Vote, &rpc).await
    }

    async fn pre_vote(&mut self, rpc: RequestVote, _: RPCOption) -> RpcResult<RequestVoteResponse> {
        self.ask_vote(Rpc::PreVote, &rpc).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<InstallSnapshotResponse, StreamingError<TypeConfig>> {
        let Some(links) = &self.network.links else {
            return Err(stream_unreachable("this node has no peers".into()));
        };
        // The peer fetches journal records from this node at the address stored in the snapshot.
        if !self.network.peer_roles.is_current(self.network.own, &snapshot.meta.last_membership) {
            self.network.peer_roles.snapshot_request.notify_one();
            return Err(stream_unreachable("the newest snapshot lacks this node's address".into()));
        }

        // The peer will need this snapshot's journal records and the log entries after the
        // snapshot, so keep both from being removed.
        let _records = self.network.journal.needs.hold();
        let next = next_index(snapshot.meta.last_log_id.as_ref());
        self.network.log_retention.sending_snapshot(self.target.node, next);

        let head = SnapshotHead { vote, meta: snapshot.meta };
        let body = snapshot::build_body(&self.network.tasks, &head, snapshot.snapshot)
            .map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        let target = self.current_target();
        let kind = ConnectionKind::Snapshot;
        let sending =
            links.call_streaming(&target, kind, Rpc::Snapshot, body, SNAPSHOT_TRANSFER_MAX);
        let response = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            response = sending => response,
        };

        let response =
            response.map_err(|e| stream_unreachable(format!("node {}: {e}", self.target.node)))?;
        let response = InstallSnapshotResponse::from_wire(&response)
            .map_err(|e| stream_unreachable(e.to_string()))?;
        self.check_follower_vote(&head.vote, &response.vote)?;
        Ok(response)
    }

    async fn transfer_leader(
        &mut self,
        req: Transfer,
        option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        let kind = ConnectionKind::Heartbeat;
        let action = RPCTypes::TransferLeader;
        match self.ask(kind, Rpc::TransferLeader, action, &req, option.hard_ttl()).await? {
            TransferResponse::Taken => Ok(Ok(())),
            TransferResponse::Declined => {
                let expected = req.last_log_id().copied();
                Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual: None }))
            }
        }
    }
}

fn stream_unreachable(reason: String) -> StreamingError<TypeConfig> {
    StreamingError::Unreachable(Unreachable::from_string(reason))
}
