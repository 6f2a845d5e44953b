//! The links between nodes: TCP proxies on loopback that can cut, stall and delay each direction.
//!
//! Each run uses its own /24 in the loopback range. Node N listens on and connects from the Nth
//! address, so the single proxy in front of each node can identify a link by its source address.
//!
//! Cutting a link holds back all data, including FINs, until the link heals, like a network
//! partition that recovers. Simulated latency additionally delays all data without limiting
//! throughput.

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener as Claim},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
    time::{Instant, sleep, sleep_until},
};

const API_PORT: u16 = 8080;
const PEER_PORT: u16 = 7600;
const PROXY_PORT: u16 = 7700;
/// The number of subnets to try.
const NETWORKS_MAX: usize = 64;
const CHUNK_BYTES: usize = 16 * 1024;
/// The maximum number of chunks in flight per direction of a connection.
const IN_FLIGHT_MAX: usize = 256;

/// The state of one direction of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Link {
    Open,
    /// No bytes pass.
    Cut,
    /// All bytes are delayed by this time.
    Slow(Duration),
    /// This percentage of chunks is delayed, as if retransmitted, and a few break the connection.
    Lossy(u8),
}

/// The network of one run.
#[derive(Clone)]
pub struct Network(Arc<Shared>);

struct Shared {
    prefix: [u8; 3],
    links: Mutex<HashMap<(u64, u64), watch::Sender<Link>>>,
    /// The constant round-trip time between any two nodes.
    round_trip: Mutex<Duration>,
    /// Reserves the network for this run.
    _claim: Claim,
}

impl Network {
    /// Reserves a network that no other run uses.
    pub fn claim() -> io::Result<Self> {
        for _ in 0..NETWORKS_MAX {
            let prefix = [127, fastrand::u8(1..255), fastrand::u8(0..255)];
            let own = Ipv4Addr::new(prefix[0], prefix[1], prefix[2], 254);
            if let Ok(claim) = Claim::bind((own, PROXY_PORT)) {
                let (links, round_trip) = Default::default();
                return Ok(Self(Arc::new(Shared { prefix, links, round_trip, _claim: claim })));
            }
        }
        Err(io::Error::other("no free network in 127.0.0.0/8"))
    }

    /// The address of a node, from which it also connects.
    pub fn ip(&self, node: u64) -> IpAddr {
        let [a, b, c] = self.0.prefix;
        Ipv4Addr::new(a, b, c, u8::try_from(node).unwrap_or(u8::MAX)).into()
    }

    pub fn receiver(&self) -> SocketAddr {
        let [a, b, c] = self.0.prefix;
        SocketAddr::new(Ipv4Addr::new(a, b, c, 253).into(), API_PORT)
    }

    /// The address of the proxy in front of an S3 server.
    pub fn store(&self) -> SocketAddr {
        SocketAddr::new(self.receiver().ip(), PROXY_PORT)
    }

    /// The address of the gateways' upstream.
    pub fn upstream(&self) -> SocketAddr {
        SocketAddr::new(self.receiver().ip(), PEER_PORT)
    }

    /// The address on which a node or gateway serves clients.
    pub fn api(&self, node: u64) -> SocketAddr {
        SocketAddr::new(self.ip(node), API_PORT)
    }

    /// The address on which a node listens for peers.
    pub fn peer(&self, node: u64) -> SocketAddr {
        SocketAddr::new(self.ip(node), PEER_PORT)
    }

    /// The address that peers use for a node: its proxy.
    pub fn proxy(&self, node: u64) -> SocketAddr {
        SocketAddr::new(self.ip(node), PROXY_PORT)
    }

    /// Starts the proxy in front of `node`.
    pub async fn serve(&self, node: u64) -> io::Result<()> {
        let listener = TcpListener::bind(self.proxy(node)).await?;
        let network = self.clone();
        tokio::spawn(async move {
            while let Ok((stream, source)) = listener.accept().await {
                let network = network.clone();
                tokio::spawn(async move { network.connect(stream, source.ip(), node).await });
            }
        });
        Ok(())
    }

    async fn connect(&self, from: TcpStream, source: IpAddr, node: u64) {
        let IpAddr::V4(source) = source else { return };
        let source = u64::from(source.octets()[3]);
        // Simulate the TCP handshake, which the proxy completed immediately.
        delay_until(Instant::now() + self.round_trip()).await;
        // The node is not listening, so drop the caller's connection too.
        let Ok(to) = TcpStream::connect(self.peer(node)).await else { return };
        if from.set_nodelay(true).is_err() || to.set_nodelay(true).is_err() {
            return;
        }
        let (from_read, from_write) = from.into_split();
        let (to_read, to_write) = to.into_split();
        let there = self.pump(from_read, to_write, self.watch(source, node));
        let back = self.pump(to_read, from_write, self.watch(node, source));
        // An error in either direction closes the connection. A clean shutdown waits for the other
        // direction.
        let _ = tokio::try_join!(there, back);
    }

    fn watch(&self, from: u64, to: u64) -> watch::Receiver<Link> {
        let mut links = self.0.links.lock();
        links.entry((from, to)).or_insert_with(|| watch::Sender::new(Link::Open)).subscribe()
    }

    /// Sets the state of the link from one node to another, for connections in both directions.
    pub fn set(&self, from: u64, to: u64, link: Link) {
        let mut links = self.0.links.lock();
        links.entry((from, to)).or_insert_with(|| watch::Sender::new(link)).send_replace(link);
    }

    /// Sets the round-trip time between any two nodes and returns the previous one. Latency is not
    /// a fault, so [`Network::heal`] keeps it.
    pub fn set_round_trip(&self, to: Duration) -> Duration {
        std::mem::replace(&mut self.0.round_trip.lock(), to)
    }

    pub fn round_trip(&self) -> Duration {
        *self.0.round_trip.lock()
    }

    pub fn heal(&self) {
        let links = self.0.links.lock();
        links.values().for_each(|link| {
            link.send_replace(Link::Open);
        });
    }

    /// Copies bytes in one direction until EOF or an error.
    async fn pump(
        &self,
        mut from: OwnedReadHalf,
        mut to: OwnedWriteHalf,
        mut link: watch::Receiver<Link>,
    ) -> io::Result<()> {
        let (sent, mut under_way) = mpsc::channel(IN_FLIGHT_MAX);
        let sending = async move {
            let mut bytes = vec![0; CHUNK_BYTES];
            loop {
                let read = from.read(&mut bytes).await?;
                pass(&mut link).await?;
                let arrives = Instant::now() + self.round_trip() / 2;
                if read == 0 || sent.send((arrives, bytes[..read].to_vec())).await.is_err() {
                    return Ok(());
                }
            }
        };
        let arriving = async {
            while let Some((arrives, piece)) = under_way.recv().await {
                delay_until(arrives).await;
                to.write_all(&piece).await?;
            }
            to.shutdown().await
        };
        tokio::try_join!(sending, arriving).map(drop)
    }
}

/// Waits until `time`. Skips the timer if that time has passed, since it would add up to a
/// millisecond.
async fn delay_until(time: Instant) {
    if time > Instant::now() {
        sleep_until(time).await;
    }
}

/// Waits until the link lets the pending bytes through.
async fn pass(link: &mut watch::Receiver<Link>) -> io::Result<()> {
    loop {
        let now = *link.borrow_and_update();
        match now {
            Link::Open => return Ok(()),
            Link::Slow(by) => {
                sleep(by).await;
                return Ok(());
            }
            Link::Lossy(percent) => {
                if fastrand::u8(0..100) < percent {
                    if fastrand::u8(0..20) == 0 {
                        return Err(io::ErrorKind::ConnectionReset.into());
                    }
                    sleep(Duration::from_millis(fastrand::u64(200..800))).await;
                }
                return Ok(());
            }
            Link::Cut => link.changed().await.map_err(io::Error::other)?,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(10);
    /// How long to wait when asserting that no bytes arrive.
    const SILENCE: Duration = Duration::from_millis(200);

    /// Returns both ends of a connection from node 1 to node 2.
    async fn link(network: &Network) -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind(network.peer(2)).await.expect("free");
        network.serve(2).await.expect("free");
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket.bind((network.ip(1), 0).into()).expect("free");
        let from = socket.connect(network.proxy(2)).await.expect("the proxy listens");
        let (to, _) = listener.accept().await.expect("a connection through the proxy");
        (from, to)
    }

    async fn arrives(from: &mut TcpStream, to: &mut TcpStream, within: Duration) -> bool {
        from.write_all(b"x").await.expect("sent");
        let mut byte = [0];
        let read = tokio::time::timeout(within, to.read_exact(&mut byte)).await;
        read.is_ok_and(|read| read.is_ok())
    }

    #[tokio::test]
    async fn a_cut_delays_one_direction_until_it_ends() {
        let network = Network::claim().expect("a network");
        let (mut one, mut two) = link(&network).await;
        assert!(arrives(&mut one, &mut two, TIMEOUT).await);
        assert!(arrives(&mut two, &mut one, TIMEOUT).await);
        network.set(1, 2, Link::Cut);
        assert!(!arrives(&mut one, &mut two, SILENCE).await, "cut");
        assert!(arrives(&mut two, &mut one, TIMEOUT).await, "the other direction");
        network.heal();
        let mut late = [0];
        two.read_exact(&mut late).await.expect("the delayed byte");
        assert_eq!(&late, b"x");
        assert!(arrives(&mut one, &mut two, TIMEOUT).await);
    }

    #[tokio::test]
    async fn latency_delays_both_directions_and_survives_healing() {
        let network = Network::claim().expect("a network");
        let (mut one, mut two) = link(&network).await;
        network.set_round_trip(SILENCE * 2);
        network.heal();
        let start = Instant::now();
        assert!(arrives(&mut one, &mut two, TIMEOUT).await);
        assert!(arrives(&mut two, &mut one, TIMEOUT).await);
        assert!(start.elapsed() >= SILENCE * 2);
    }

    #[tokio::test]
    async fn a_slow_link_adds_the_configured_delay() {
        let network = Network::claim().expect("a network");
        let (mut one, mut two) = link(&network).await;
        network.set(1, 2, Link::Slow(SILENCE * 2));
        let start = std::time::Instant::now();
        assert!(arrives(&mut one, &mut two, TIMEOUT).await);
        assert!(start.elapsed() >= SILENCE * 2);
    }
}
