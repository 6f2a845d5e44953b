//! Attacks on a real node using stolen certificates. Each test shows the harm that accepting the
//! message would do.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use hyper::body::Bytes;
use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, EntryPayload};
use tokio::sync::watch;

use crate::base::cluster_state::ClusterState;
use crate::base::codec::Message;
use crate::base::environment::files::File;
use crate::base::environment::network::CallError;
use crate::base::environment::system_files;
use crate::base::environment::tasks::Tasks;
use crate::base::ids::ClusterId;
use crate::base::limits::COMMAND_MAX_BYTES;
use crate::base::machine::Machine;
use crate::base::types::{Command as Logged, Entry, LogId, Member, Proposed, Vote};
use crate::certs::{Ca, Files};
use crate::handle::Handle;
use crate::node::config::Config;
use crate::node::membership::joining::JoinTarget;
use crate::node::run::Node;
use crate::node::state::members::Members;
use crate::node::state::not_ready::NotReady;
use crate::node::state::peer_roles::PeerRoles;
use crate::peer::budget::RequestPermit;
use crate::peer::config::PeerConfig;
use crate::peer::link::{ConnectionKind, Links, Target, Transport};
use crate::peer::server::{Rejected, Requester, Server, Service, listen, serve};
use crate::peer::tls::Credentials;
use crate::peer::wire::Rpc;
use crate::peer::wire::members::{Admission, Role, WaitingNode};
use crate::peer::wire::raft::{
    Append, AppendResponse, InstallSnapshotResponse, RequestVote, SnapshotHead,
};
use crate::store::identity::Identity;
use crate::store::progress::AppliedCluster;
use crate::toy::{Command, Counter, add};

const CLUSTER: ClusterId = [0xc1; 16];
const DEADLINE: Duration = Duration::from_secs(30);

struct Victim {
    dir: tempfile::TempDir,
    ca: Ca,
    node: Node<Counter>,
}

/// Returns the settings for `node`, with a new voter's certificate issued by `ca`.
pub(super) fn peers(ca: &Ca, dir: &Path, node: u64) -> PeerConfig {
    peers_with(ca, ca.issue(dir, &CLUSTER, node))
}

/// Like [`peers`], with a learner's certificate.
pub(super) fn learner_peers(ca: &Ca, dir: &Path, node: u64) -> PeerConfig {
    peers_with(ca, ca.issue_as(dir, &CLUSTER, node, false))
}

fn peers_with(ca: &Ca, files: Files) -> PeerConfig {
    PeerConfig {
        listen: (Ipv4Addr::LOCALHOST, 0).into(),
        advertise: String::new(),
        connect_from: None,
        ca: ca.path.clone(),
        certificate: files.certificate,
        key: files.key,
    }
}

fn directory(node: u64) -> u64 {
    node * 11
}

fn target(of: &Node<Counter>) -> Target {
    let address = of.peer_address().expect("it listens").to_string();
    let Identity { node, directory, .. } = of.handle().core.identity;
    Target { node, address, directory: Some(directory) }
}

impl Victim {
    /// Starts node 1 as the leader of a single-node cluster.
    async fn start() -> Victim {
        Victim::start_with(|_| {}).await
    }

    async fn start_with(change: impl FnOnce(&mut Config)) -> Victim {
        let dir = tempfile::tempdir().expect("a directory");
        let ca = Ca::new(dir.path(), "ca");
        let peers = Some(peers(&ca, dir.path(), 1));
        let mut config = Config { peers, ..Config::new(dir.path().join("data")) };
        change(&mut config);
        let node = Node::start(config, Counter::default(), true).await.expect("founds");
        let ready = tokio::time::timeout(DEADLINE, node.handle().ready()).await;
        ready.expect("ready in time");
        Victim { dir, ca, node }
    }

    fn handle(&self) -> Handle<Counter> {
        self.node.handle()
    }

    fn credentials(&self, node: u64) -> watch::Receiver<Credentials> {
        let config = peers(&self.ca, self.dir.path(), node);
        watch::channel(Credentials::of_node(&config, node).expect("they fit")).1
    }

    async fn send(&self, node: u64, rpc: Rpc, message: &impl Message) -> Result<Bytes, CallError> {
        self.send_to(&self.node, node, rpc, message).await
    }

    async fn send_to(
        &self,
        to: &Node<Counter>,
        node: u64,
        rpc: Rpc,
        message: &impl Message,
    ) -> Result<Bytes, CallError> {
        let links =
            Links::new(Transport::Tls(self.credentials(node)), directory(node), Tasks::default());
        let message = message.to_wire().expect("encodes");
        links.call(&target(to), ConnectionKind::Log, rpc, message, DEADLINE).await
    }

    async fn learner(&self, node: u64, address: String) {
        let nodes = BTreeMap::from([(node, Member::new(address, directory(node)))]);
        let handle = self.handle();
        let raft = &handle.core.raft;
        raft.change_membership(ChangeMembers::AddNodes(nodes), true).await.expect("commits");
    }

    fn term(&self) -> u64 {
        self.handle().status().term
    }

    /// Checks that the node is still the leader in `term`, accepts writes, and has stored nothing
    /// from the attacker.
    async fn check_unharmed(&self, term: u64) {
        assert_eq!((self.handle().status().role, self.term()), (Role::Leader, term));
        let before = self.handle().journal().head(b"\x01");
        self.handle().propose(add(1, before + 1), DEADLINE).await.expect("commits");
        assert_eq!(self.handle().journal().head(b"\x01"), before + 1);
    }
}

/// Forges an append message, with one entry, from a leader that was never elected.
fn forged(victim: &Victim, node: u64, term: u64) -> Append {
    let handle = victim.handle();
    let last = handle.core.raft.metrics().borrow_watched().last_applied;
    let index = last.map_or(0, |id| id.index()) + 1;
    let vote = Vote::new_committed(term, node);
    let log_id = LogId::new(*vote.leader_id(), index);
    let bytes = Arc::from(Counter::encode_command(&add(1, 999)));
    let command = Logged::new(1, false, bytes);
    let payload = EntryPayload::Normal(Proposed::Command(command));
    let entries = vec![Entry { log_id, payload }];
    Append { vote, prev_log_id: last, entries, leader_commit: Some(log_id) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_from_a_forged_leader_are_rejected() {
    let victim = Victim::start().await;
    victim.learner(3, "127.0.0.1:1".into()).await;
    let term = victim.term();
    // Node 3 is a learner, and node 9 never joined.
    for node in [3, 9] {
        let append = forged(&victim, node, term + 1);
        let response = victim.send(node, Rpc::Append, &append).await;
        assert!(response.is_err(), "node {node}: {response:?}");
        victim.check_unharmed(term).await;
    }
    victim.node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn maximum_term_is_rejected_from_every_node() {
    let victim = Victim::start().await;
    let term = victim.term();
    let ask = |node| RequestVote {
        vote: Vote::new(u64::MAX, node),
        last_log_id: Some(LogId::new(*Vote::new(u64::MAX, node).leader_id(), u64::MAX)),
        leadership_transfer_from: Some(Vote::new_committed(term, 1)),
    };
    for rpc in [Rpc::Vote, Rpc::PreVote] {
        assert!(victim.send(9, rpc, &ask(9)).await.is_err(), "{rpc:?} of one that never joined");
    }
    victim.check_unharmed(term).await;
    // The maximum term is rejected even from a voter. Node 2 is being promoted.
    victim.learner(2, "127.0.0.1:1".into()).await;
    let (handle, ids) = (victim.handle(), BTreeSet::from([2]));
    let promoting = tokio::spawn(async move {
        handle.core.raft.change_membership(ChangeMembers::AddVoterIds(ids), true).await
    });
    let end = Instant::now() + DEADLINE;
    while !victim.handle().core.peer_roles.has_vote(2) {
        assert!(Instant::now() < end, "the change begins in time");
        tokio::task::yield_now().await;
    }
    let response =
        victim.send(2, Rpc::Vote, &RequestVote { vote: Vote::new(0, 2), ..ask(2) }).await;
    assert!(response.is_err(), "an entry of a later term than the candidate's: {response:?}");
    let old = RequestVote::new(Vote::new(0, 2), None);
    assert!(victim.send(2, Rpc::Vote, &old).await.is_ok(), "a voter gets a response");
    for rpc in [Rpc::Vote, Rpc::PreVote] {
        assert!(victim.send(2, rpc, &ask(2)).await.is_err(), "{rpc:?} of a voter");
    }
    assert!(victim.send(2, Rpc::Append, &forged(&victim, 2, u64::MAX)).await.is_err());
    assert_eq!((victim.handle().status().role, victim.term()), (Role::Leader, term));
    promoting.abort();
    victim.node.shutdown().await.expect("stops");
}

/// Responds to a leader's messages by cycling through a script.
#[derive(Default)]
struct ScriptedPeer {
    answers: Vec<ResponseFn>,
    requests: Arc<AtomicU64>,
    /// The index of the last received entry.
    sent: Arc<AtomicU64>,
    /// The delay before responding to a message with entries.
    store_delay: Duration,
}

/// Builds an attacker's response to a message with the given vote.
type ResponseFn = fn(Vote) -> AppendResponse;

/// Reports node 3's vote for itself, `terms` terms ahead.
fn higher_vote(sent: Vote, terms: u64) -> AppendResponse {
    AppendResponse::HigherVote(Vote::new_committed(sent.leader_id().term + terms, 3))
}

impl Service for ScriptedPeer {
    async fn respond(
        &self,
        _: Requester,
        rpc: Rpc,
        message: Bytes,
        _: &RequestPermit,
    ) -> Result<Vec<u8>, Rejected> {
        if rpc != Rpc::Append {
            return Err(Rejected);
        }
        let Append { vote: sent, entries, .. } =
            Append::from_wire(&message).map_err(|_| Rejected)?;
        if let Some(last) = entries.last() {
            self.sent.fetch_max(last.log_id.index(), Ordering::SeqCst);
            tokio::time::sleep(self.store_delay).await;
        }
        let turn = self.requests.fetch_add(1, Ordering::SeqCst) as usize;
        let response = self.answers[turn % self.answers.len()];
        response(sent).to_wire().map_err(|_| Rejected)
    }

    async fn snapshot(
        &self,
        _: Requester,
        head: SnapshotHead,
        _: File,
    ) -> Result<Vec<u8>, Rejected> {
        let vote = Vote::new_committed(head.vote.leader_id().term, 3);
        InstallSnapshotResponse::new(vote).to_wire().map_err(|_| Rejected)
    }
}

/// Serves as node 3 until the returned sender is dropped. Also returns the address and a counter of
/// received messages.
async fn start_scripted_peer(
    victim: &Victim,
    answers: Vec<ResponseFn>,
) -> (SocketAddr, Arc<AtomicU64>, watch::Sender<bool>) {
    let members = Arc::new(Members::new(3, BTreeSet::new()));
    members.note_named_leader(1, None);
    let requests = Arc::new(AtomicU64::new(0));
    let service = ScriptedPeer { answers, requests: requests.clone(), ..ScriptedPeer::default() };
    let (address, stop) = serve_as_node_3(victim, members, service).await;
    (address, requests, stop)
}

/// Serves as node 3 with the membership `members`.
async fn serve_as_node_3(
    victim: &Victim,
    members: Arc<Members>,
    service: ScriptedPeer,
) -> (SocketAddr, watch::Sender<bool>) {
    let (stop, stopping) = watch::channel(false);
    let server = Server {
        own: directory(3),
        members: Arc::new(PeerRoles::new(members)),
        service,
        incoming: victim.dir.path().join("incoming"),
        files: system_files::system(),
        tasks: Tasks::default(),
        stopping,
    };
    let (listener, address) = listen((Ipv4Addr::LOCALHOST, 0).into()).await.expect("a free port");
    serve(listener, victim.credentials(3), server);
    (address, stop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_voter_can_report_a_removal_and_a_lease_outweighs_it() {
    let victim = Victim::start().await;
    let term = victim.term();
    let members = Arc::new(Members::new(3, BTreeSet::new()));
    members.replace(ClusterState { removed: BTreeSet::from([1]), ..ClusterState::default() });
    let answers: Vec<ResponseFn> = vec![|sent| higher_vote(sent, 0)];
    let service = ScriptedPeer { answers, ..ScriptedPeer::default() };
    let (address, _serving) = serve_as_node_3(&victim, members, service).await;
    victim.learner(3, address.to_string()).await;
    let handle = victim.handle();
    let removed_by = || handle.core.links.as_ref().expect("it has peers").removed_by();
    wait_until("the report arrives", || removed_by() == BTreeSet::from([3])).await;
    assert_eq!(handle.core.removed_by(), None, "the report of a learner does not count");
    assert_eq!(handle.not_ready(), None);
    victim.check_unharmed(term).await;
    // The promotion cannot commit without a response from node 3. But node 3 may now be a voter,
    // and so could know of a removal.
    let (promoted, ids) = (handle.clone(), BTreeSet::from([3]));
    let promoting = tokio::spawn(async move {
        promoted.core.raft.change_membership(ChangeMembers::AddVoterIds(ids), true).await
    });
    wait_until("the change begins", || handle.core.peer_roles.has_vote(3)).await;
    assert_eq!(handle.core.removed_by(), Some(3));
    let removed = Some(NotReady::ReportedRemoved { by: 3 });
    wait_until("its lease runs out", || handle.not_ready() == removed).await;
    assert_eq!(handle.status().removed, Vec::<u64>::new(), "the node only reports it");
    promoting.abort();
    victim.node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_promotion_leaves_no_joint_configuration() {
    let victim = Victim::start().await;
    let members = Arc::new(Members::new(3, BTreeSet::new()));
    members.note_named_leader(1, None);
    let stores = ScriptedPeer {
        answers: vec![|_| AppendResponse::Success],
        store_delay: Duration::from_millis(300),
        ..ScriptedPeer::default()
    };
    let (address, _serving) = serve_as_node_3(&victim, members, stores).await;
    victim.learner(3, address.to_string()).await;
    let handle = victim.handle();
    let voters = || {
        let metrics = handle.core.raft.metrics();
        let now = metrics.borrow_watched().membership_config.clone();
        now.membership().get_joint_config().clone()
    };
    let (raft, ids) = (&handle.core.raft, BTreeSet::from([3]));
    tokio::select! {
        biased;
        () = wait_until("the change begins", || handle.core.peer_roles.has_vote(3)) => {}
        done = raft.change_membership(ChangeMembers::AddVoterIds(ids), true) => panic!("{done:?}"),
    }
    wait_until("the promotion is applied", || handle.is_voter(3)).await;
    assert_eq!(voters(), [BTreeSet::from([1, 3])]);
    victim.node.shutdown().await.expect("stops");
}

async fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let end = Instant::now() + DEADLINE;
    while !condition() {
        assert!(Instant::now() < end, "{what} in time");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_learner_response_halts_or_deposes_the_leader() {
    let scripts: [Vec<ResponseFn>; 6] = [
        vec![|sent| higher_vote(sent, 1)],
        vec![|sent| higher_vote(sent, u64::MAX / 2)],
        // The same term, but a node with a higher id.
        vec![|sent| higher_vote(sent, 0)],
        vec![|_| AppendResponse::Conflict],
        vec![|_| AppendResponse::Success, |_| AppendResponse::Success, |_| {
            AppendResponse::Conflict
        }],
        // The leader's own vote, and one from a term in which it was not elected.
        vec![AppendResponse::HigherVote, |sent| {
            AppendResponse::HigherVote(Vote::new_committed(sent.leader_id().term + 1, 1))
        }],
    ];
    for (number, answers) in scripts.into_iter().enumerate() {
        let victim = Victim::start().await;
        let term = victim.term();
        let (address, requests, _serving) = start_scripted_peer(&victim, answers).await;
        victim.learner(3, address.to_string()).await;
        for count in [5, 10, 15] {
            let what = format!("script {number} receives {count} requests");
            wait_until(&what, || requests.load(Ordering::SeqCst) >= count).await;
            victim.check_unharmed(term).await;
        }
        victim.node.shutdown().await.expect("stops");
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_keeps_a_bounded_log_for_a_slow_learner() {
    let few = |config: &mut Config| {
        (config.snapshot_every_entries, config.log_keep_entries) = (20, 5);
        config.log_catch_up_bytes = COMMAND_MAX_BYTES as u64;
    };
    let victim = Victim::start_with(few).await;
    let term = victim.term();
    let members = Arc::new(Members::new(3, BTreeSet::new()));
    members.note_named_leader(1, None);
    let sent = Arc::<AtomicU64>::default();
    let store_delay = Duration::from_millis(1_000);
    let answers: Vec<ResponseFn> = vec![|_| AppendResponse::Success];
    let slow = ScriptedPeer { answers, sent: sent.clone(), store_delay, ..ScriptedPeer::default() };
    let (address, _serving) = serve_as_node_3(&victim, members, slow).await;
    victim.learner(3, address.to_string()).await;
    let handle = victim.handle();
    let sent = || sent.load(Ordering::SeqCst);
    let write = async |padding| {
        let id = handle.journal().head(b"\x01") + 1;
        let command = Command::Add { chain: 1, id, padding };
        handle.propose(command, DEADLINE).await.expect("commits").index
    };
    // The second write follows the response to the first, when the leader knows the learner's
    // position.
    for _ in 0..2 {
        let index = write(0).await;
        wait_until("the learner receives the entry", || sent() >= index).await;
    }
    // Only a few of the following entries fit into one message.
    let purged = || handle.core.log.purged().map_or(0, |id| id.index());
    let end = Instant::now() + DEADLINE;
    while purged() <= sent() {
        assert!(Instant::now() < end, "the missing entries are purged in time");
        // The learner's lag must keep growing.
        if handle.last_log_index() < 2 * sent() + 60 {
            write(COMMAND_MAX_BYTES / 2).await;
        } else {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    // The learner gets a snapshot and responds with a vote for itself.
    victim.check_unharmed(term).await;
    victim.node.shutdown().await.expect("stops");
}

#[path = "named_leader_tests.rs"]
mod named_leaders;
