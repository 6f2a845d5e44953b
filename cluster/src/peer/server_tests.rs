//! Tests every kind of request from a node of every role, over real TLS.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use authrai_scheduling::Capacity;
use http_body_util::{BodyExt, Full};
use tokio::sync::Barrier;

use super::*;
use crate::base::cluster_state::ClusterState;
use crate::base::codec::Message;
use crate::base::environment::network::CallError;
use crate::base::environment::system_files;
use crate::base::limits::{
    COMMAND_MAX_BYTES, PEER_CONNECTIONS_PER_NODE, PEER_HANDSHAKES, PEER_IN_PROGRESS_MAX_BYTES,
    PEER_MESSAGE_MAX, PEER_STALL_MAX, PEER_WINDOW_BYTES,
};
use crate::base::types::{LogId, Member, Membership, SnapshotMeta, StoredMembership, Vote};
use crate::certs::Ca;
use crate::node::state::members::Members;
use crate::node::state::peer_roles::PeerRoles;
use crate::peer::attack_tests::{learner_peers, peers};
use crate::peer::link::{ConnectionKind, Links, Target, Transport, connect};
use crate::peer::wire::members::{ChangeResponse, JoinResponse, StatusResponse};
use crate::peer::wire::queries::QueryResponse;
use crate::peer::wire::raft::{
    AppendResponse, InstallSnapshotResponse, RequestVoteResponse, TransferResponse,
};
use crate::peer::wire::{ProposeResponse, ReadIndexResponse};
use crate::store::progress::AppliedCluster;

const OWN: DirectoryId = 100;

/// Responds with the sender's role.
struct EchoRole;

impl Service for EchoRole {
    async fn respond(
        &self,
        from: Requester,
        _: Rpc,
        _: Bytes,
        _: &RequestPermit,
    ) -> Result<Vec<u8>, Rejected> {
        Ok(format!("{:?}", from.peer_role).into_bytes())
    }

    async fn snapshot(
        &self,
        from: Requester,
        _: SnapshotHead,
        _: File,
    ) -> Result<Vec<u8>, Rejected> {
        Ok(format!("{:?}", from.peer_role).into_bytes())
    }
}

/// Sends a large response to every request, and counts those sent to learners.
struct LargeResponses(Arc<AtomicUsize>);

const LONG_BYTES: usize = 1 << 20;

impl Service for LargeResponses {
    async fn respond(
        &self,
        from: Requester,
        _: Rpc,
        _: Bytes,
        _: &RequestPermit,
    ) -> Result<Vec<u8>, Rejected> {
        self.0.fetch_add(usize::from(from.peer_role == PeerRole::Learner), Ordering::SeqCst);
        Ok(vec![7; LONG_BYTES])
    }

    async fn snapshot(&self, _: Requester, _: SnapshotHead, _: File) -> Result<Vec<u8>, Rejected> {
        Err(Rejected)
    }
}

/// Sends a large response, except to `Records` and `Waiting`, which never get one. The barrier
/// waits until all of those have arrived.
struct HoldRecords(Arc<Barrier>);

impl Service for HoldRecords {
    async fn respond(
        &self,
        _: Requester,
        rpc: Rpc,
        _: Bytes,
        _: &RequestPermit,
    ) -> Result<Vec<u8>, Rejected> {
        if matches!(rpc, Rpc::Records | Rpc::Waiting) {
            self.0.wait().await;
            std::future::pending::<()>().await;
        }
        Ok(vec![7; LONG_BYTES])
    }

    async fn snapshot(&self, _: Requester, _: SnapshotHead, _: File) -> Result<Vec<u8>, Rejected> {
        Err(Rejected)
    }
}

/// Node 1 is the server, node 2 a voter, and node 4 a learner. Node 3's promotion is not applied
/// yet. Node 5 was removed. Nodes 6 and 7 are unknown, but node 7 was reported as the leader.
fn node_of(peer_role: PeerRole) -> u64 {
    match peer_role {
        PeerRole::Voter => 2,
        PeerRole::ChangingVoter => 3,
        PeerRole::Learner => 4,
        PeerRole::Removed => 5,
        PeerRole::NonMember => 6,
        PeerRole::NamedLeader => 7,
    }
}

fn membership(voters: &[&[u64]]) -> StoredMembership {
    let voters = voters.iter().map(|ids| ids.iter().copied().collect()).collect();
    let member = |id| Member::new("a".into(), directory(id));
    let nodes = (1..=4).map(|id| (id, member(id))).collect::<BTreeMap<_, _>>();
    StoredMembership::new(None, Membership::new(voters, nodes).expect("valid"))
}

fn directory(node: u64) -> DirectoryId {
    if node == 1 { OWN } else { node * 10 }
}

fn credentials(ca: &Ca, dir: &Path, node: u64) -> watch::Receiver<Credentials> {
    watch::channel(Credentials::of_node(&peers(ca, dir, node), node).expect("they fit")).1
}

async fn start_server(ca: &Ca, dir: &Path) -> (SocketAddr, watch::Sender<bool>) {
    start_server_with(ca, dir, EchoRole).await
}

async fn start_server_with<S: Service>(
    ca: &Ca,
    dir: &Path,
    service: S,
) -> (SocketAddr, watch::Sender<bool>) {
    let members = Arc::new(Members::new(1, BTreeSet::new()));
    members.replace(ClusterState {
        membership: membership(&[&[1, 2]]),
        removed: BTreeSet::from([5]),
        ..ClusterState::default()
    });
    members.note_named_leader(7, None);
    let peer_roles = PeerRoles::new(members);
    let newest = Arc::new(membership(&[&[1, 2], &[1, 2, 3]]));
    peer_roles.read_engine(move || [newest.clone(), Arc::new(membership(&[&[1, 2]]))]);
    let (stop, stopping) = watch::channel(false);
    let incoming = dir.join("incoming");
    let server = Server {
        own: OWN,
        members: Arc::new(peer_roles),
        service,
        incoming,
        files: system_files::system(),
        tasks: Tasks::default(),
        stopping,
    };
    let (listener, address) = listen((Ipv4Addr::LOCALHOST, 0).into()).await.expect("a free port");
    serve(listener, credentials(ca, dir, 1), server);
    (address, stop)
}

/// Returns the header of an empty snapshot from `node`.
fn snapshot_of(node: u64) -> Vec<u8> {
    let meta = SnapshotMeta { last_log_id: None::<LogId>, last_membership: membership(&[&[1]]) };
    let head = SnapshotHead { vote: Vote::new_committed(1, node), meta };
    let head = head.to_wire().expect("encodes");
    [(head.len() as u32).to_le_bytes().as_slice(), &head].concat()
}

async fn ask(links: &Links, target: &Target, node: u64, rpc: Rpc) -> Result<Bytes, CallError> {
    let body = if rpc == Rpc::Snapshot { snapshot_of(node) } else { b"anything".to_vec() };
    let body = Full::new(Bytes::from(body)).map_err(|never| match never {}).boxed_unsync();
    let deadline = Duration::from_secs(20);
    links.call_streaming(target, ConnectionKind::Request, rpc, body, deadline).await
}

async fn answer_of(links: &Links, target: &Target, node: u64, rpc: Rpc) -> Option<Bytes> {
    ask(links, target, node, rpc).await.ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_request_is_allowed_for_exactly_the_roles_in_the_table() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    let (address, stop) = start_server(&ca, dir.path()).await;
    let target = |to| Target { node: 1, address: address.to_string(), directory: to };
    for peer_role in PeerRole::ALL {
        let node = node_of(peer_role);
        let transport = || Transport::Tls(credentials(&ca, dir.path(), node));
        let links = Links::new(transport(), directory(node), Tasks::default());
        let wiped = Links::new(transport(), directory(node) + 1, Tasks::default());
        for rpc in Rpc::ALL {
            let response = answer_of(&links, &target(Some(OWN)), node, rpc).await;
            let expected = is_allowed(peer_role, rpc).then(|| format!("{peer_role:?}"));
            assert_eq!(
                response.as_deref(),
                expected.as_deref().map(str::as_bytes),
                "{peer_role:?} {rpc:?}"
            );
            // The message is addressed to a previous data directory of this node.
            let response = answer_of(&links, &target(Some(OWN + 1)), node, rpc).await;
            assert_eq!(response, None, "{peer_role:?} {rpc:?} to another directory");
            // Only these requests may omit the receiver's data directory.
            let response = answer_of(&links, &target(None), node, rpc).await;
            assert_eq!(
                response.is_some(),
                [Rpc::Join, Rpc::Founding, Rpc::Voters].contains(&rpc)
                    && is_allowed(peer_role, rpc),
                "{peer_role:?} {rpc:?}"
            );
            // Sent from a different data directory than the member's.
            if [PeerRole::Voter, PeerRole::ChangingVoter, PeerRole::Learner].contains(&peer_role) {
                let response = answer_of(&wiped, &target(Some(OWN)), node, rpc).await;
                assert_eq!(
                    response.is_some(),
                    is_allowed(PeerRole::NonMember, rpc),
                    "{peer_role:?} {rpc:?} wiped"
                );
            }
        }
    }
    stop.send_replace(true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_removed_node_learns_of_its_removal_and_of_nothing_else() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    let (address, stop) = start_server(&ca, dir.path()).await;
    let target = |to| Target { node: 1, address: address.to_string(), directory: to };
    for peer_role in PeerRole::ALL {
        let node = node_of(peer_role);
        let links = Links::new(
            Transport::Tls(credentials(&ca, dir.path(), node)),
            directory(node),
            Tasks::default(),
        );
        for rpc in Rpc::ALL {
            let removed = peer_role == PeerRole::Removed;
            let response = ask(&links, &target(Some(OWN)), node, rpc).await;
            assert_eq!(
                response == Err(CallError::Removed),
                removed,
                "{peer_role:?} {rpc:?}: {response:?}"
            );
            assert_eq!(links.removed_by().contains(&1), removed, "{peer_role:?} {rpc:?}");
            // The message is addressed to a previous data directory, so it is meant for another
            // node.
            let response = ask(&links, &target(Some(OWN + 1)), node, rpc).await;
            assert!(
                matches!(response, Err(CallError::NoResponse(_))),
                "{peer_role:?} {rpc:?}: {response:?}"
            );
        }
    }
    stop.send_replace(true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learners_certificate_never_gets_a_voters_permissions() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    let (address, stop) = start_server(&ca, dir.path()).await;
    let target = Target { node: 1, address: address.to_string(), directory: Some(OWN) };

    for peer_role in [PeerRole::Voter, PeerRole::ChangingVoter, PeerRole::NamedLeader] {
        let node = node_of(peer_role);
        let credentials = Credentials::of_node(&learner_peers(&ca, dir.path(), node), node);
        let transport = Transport::Tls(watch::channel(credentials.expect("they fit")).1);
        let links = Links::new(transport, directory(node), Tasks::default());
        for rpc in Rpc::ALL {
            let is_served = ask(&links, &target, node, rpc).await.is_ok();
            assert_eq!(is_served, is_allowed(PeerRole::NonMember, rpc), "{peer_role:?} {rpc:?}");
        }
    }
    stop.send_replace(true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_messages_are_not_read() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    let (address, stop) = start_server(&ca, dir.path()).await;
    let target = Target { node: 1, address: address.to_string(), directory: Some(OWN) };
    let links =
        Links::new(Transport::Tls(credentials(&ca, dir.path(), 2)), directory(2), Tasks::default());
    for rpc in Rpc::ALL.into_iter().filter(|rpc| *rpc != Rpc::Snapshot) {
        let most = RequestRule::of(rpc).message_max_bytes;
        for (size, is_read) in [(most, true), (most + 1, false)] {
            let message = vec![7; size];
            let deadline = Duration::from_secs(20);
            let response =
                links.call(&target, ConnectionKind::Request, rpc, message, deadline).await;
            assert_eq!(response.is_ok(), is_read, "{rpc:?} of {size} bytes: {response:?}");
        }
    }
    stop.send_replace(true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peer_that_stops_reading_is_limited_and_disconnected() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    let made = Arc::new(AtomicUsize::new(0));
    let (address, stop) = start_server_with(&ca, dir.path(), LargeResponses(made.clone())).await;
    let target = Target { node: 1, address: address.to_string(), directory: Some(OWN) };
    let own = |node| credentials(&ca, dir.path(), node);
    let of_learner = own(4).borrow().clone();
    let mut learner =
        connect(&of_learner, &target, ConnectionKind::Request).await.expect("connects");
    let begun = std::time::Instant::now();
    let mut unread = JoinSet::new();
    for _ in 0..500 {
        let directories = Directories { from: directory(4), to: target.directory };
        let request = Request::post(format!("https://peer{}", Rpc::Records.path()))
            .header(DIRECTORIES, directories.header())
            .body(Full::new(Bytes::new()).map_err(|never| match never {}).boxed_unsync());
        // The response headers arrive, but the body is never read.
        unread.spawn(learner.send_request(request.expect("valid")));
    }
    let voter = Links::new(Transport::Tls(own(2)), directory(2), Tasks::default());
    let mut held = 0;
    while !learner.is_closed() {
        // The disconnection frees the budget, which lets waiting requests make more responses.
        let so_far = made.load(Ordering::SeqCst) * LONG_BYTES;
        if begun.elapsed() < PEER_STALL_MAX {
            held = so_far;
        }

        let response = answer_of(&voter, &target, 2, Rpc::Records).await;
        let length = response.map(|response| response.len());
        assert_eq!(length, Some(LONG_BYTES), "another node gets its response");
        assert!(begun.elapsed() < 3 * PEER_STALL_MAX, "it is disconnected in time");
        sleep(Duration::from_millis(50)).await;
    }
    // The bytes in the client's buffers no longer count here.
    let taken = PEER_WINDOW_BYTES as usize;
    assert!(held > taken && held <= PEER_IN_PROGRESS_MAX_BYTES + taken, "{held} bytes");
    drop(unread);
    stop.send_replace(true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposal_over_budget_is_rejected_but_an_applied_one_gets_its_response() {
    let dir = tempfile::tempdir().expect("a directory");
    let ca = Ca::new(dir.path(), "ca");
    // Held requests that leave room for half a command.
    let mut room = PEER_IN_PROGRESS_MAX_BYTES - COMMAND_MAX_BYTES / 2;
    let mut held = Vec::new();
    for rpc in [Rpc::Records, Rpc::Waiting] {
        let each = RequestRule::of(rpc).response_max_bytes;
        held.extend(std::iter::repeat_n(rpc, room / each));
        room %= each;
    }
    let all_came = Arc::new(Barrier::new(held.len() + 1));
    let (address, stop) = start_server_with(&ca, dir.path(), HoldRecords(all_came.clone())).await;
    let target = Target { node: 1, address: address.to_string(), directory: Some(OWN) };
    let links =
        Links::new(Transport::Tls(credentials(&ca, dir.path(), 2)), directory(2), Tasks::default());
    let mut kept = JoinSet::new();
    for rpc in held {
        let (links, target) = (links.clone(), target.clone());
        kept.spawn(async move { answer_of(&links, &target, 2, rpc).await });
    }
    timeout(Duration::from_secs(20), all_came.wait()).await.expect("all arrive in time");
    // The sender waits no longer than this.
    let propose = |bytes| {
        let message = vec![7; bytes];
        links.call(&target, ConnectionKind::Request, Rpc::Propose, message, PEER_MESSAGE_MAX)
    };
    let response = propose(COMMAND_MAX_BYTES).await.expect("it gets a response");
    assert_eq!(ProposeResponse::from_wire(&response), Ok(ProposeResponse::Overloaded));
    // There is room for the request, but not for its response.
    let response = propose(1).await.expect("it gets a response");
    assert_eq!(response.len(), LONG_BYTES);
    drop(kept);
    stop.send_replace(true);
}

#[test]
fn response_to_a_removed_node_is_not_a_valid_message() {
    fn is_none<A: Message>() -> bool {
        A::from_wire(b"").is_err()
    }
    assert!(
        is_none::<AppendResponse>()
            && is_none::<RequestVoteResponse>()
            && is_none::<InstallSnapshotResponse>()
    );
    assert!(is_none::<TransferResponse>() && is_none::<ProposeResponse>());
    assert!(
        is_none::<ReadIndexResponse>() && is_none::<JoinResponse>() && is_none::<ChangeResponse>()
    );
    assert!(is_none::<StatusResponse>() && is_none::<QueryResponse>());
    assert!(is_none::<crate::lease::LeaseResponse>());
}

#[test]
fn consensus_messages_require_a_voter_or_a_reported_leader() {
    for rpc in Rpc::ALL {
        let allowed = PeerRole::ALL.into_iter().filter(|peer_role| is_allowed(*peer_role, rpc));
        let allowed = allowed.collect::<Vec<_>>();
        if is_consensus(rpc) {
            let expected = [PeerRole::Voter, PeerRole::ChangingVoter, PeerRole::NamedLeader];
            assert_eq!(allowed, expected, "{rpc:?}");
        }
        assert!(!allowed.contains(&PeerRole::Removed), "{rpc:?}");
        assert_eq!(
            allowed.contains(&PeerRole::NonMember),
            [Rpc::Join, Rpc::Founding].contains(&rpc),
            "{rpc:?}"
        );
    }
}

#[test]
fn connections_are_limited_per_node_and_per_network() {
    fn bounded<K: Ord + Copy>(one: K, other: K, capacity: Capacity) {
        let open = Limiter::new(capacity);
        let held: Vec<_> = (0..capacity.per_key).map(|_| open.enter(one)).collect();
        assert!(held.iter().all(Result::is_ok));
        assert!(open.enter(one).is_err());
        assert!(open.enter(other).is_ok());
        drop(held);
        assert_eq!(open.used(), 0);
        assert!(open.enter(one).is_ok());
    }
    bounded(1, 2, PEER_CONNECTIONS_PER_NODE);
    let from = |ip: &str| source_network((ip.parse::<IpAddr>().expect("an address"), 1).into());
    bounded(from("10.0.0.1"), from("10.0.0.2"), PEER_HANDSHAKES);
    assert_eq!(from("::ffff:10.0.0.1"), from("10.0.0.1"));
    assert_eq!(from("fd00::1"), from("fd00::2:0:0:1"), "one network");
    assert_ne!(from("fd00::1"), from("fd00:0:0:1::1"));
}

impl PeerRole {
    /// Every role, in the table's column order.
    pub(crate) const ALL: [PeerRole; 6] = [
        PeerRole::Voter,
        PeerRole::ChangingVoter,
        PeerRole::Learner,
        PeerRole::NonMember,
        PeerRole::NamedLeader,
        PeerRole::Removed,
    ];
}
