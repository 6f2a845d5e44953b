//! A mock DNS server on loopback, over UDP and TCP. It serves TXT records and can simulate
//! failures.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
};

use hickory_resolver::proto::{
    op::{Message, OpCode, ResponseCode},
    rr::{
        Name, RData, Record,
        rdata::{CNAME, TXT},
    },
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream, UdpSocket},
    task::JoinHandle,
};

/// The server's behavior.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// Responds correctly.
    #[default]
    Answers,
    /// Responds to every query with SERVFAIL.
    Fails,
    /// Never responds.
    Silent,
    /// Truncates every UDP response, and responds correctly over TCP.
    Truncates,
}

/// The strings of one TXT record.
type Strings = Vec<Vec<u8>>;

#[derive(Debug, Default)]
struct Zone {
    mode: Mode,
    texts: BTreeMap<String, Vec<Strings>>,
    silenced: BTreeSet<String>,
    aliases: BTreeMap<String, String>,
    asked: Vec<String>,
}

/// A running server, which stops when dropped.
pub struct DnsServer {
    pub address: SocketAddr,
    zone: Arc<Mutex<Zone>>,
    serving: Vec<JoinHandle<()>>,
}

impl DnsServer {
    pub async fn start() -> Self {
        let (udp, tcp) = sockets().await;
        let address = udp.local_addr().expect("an address");
        let zone = Arc::<Mutex<Zone>>::default();
        let serving = vec![
            tokio::spawn(serve_udp(udp, Arc::clone(&zone))),
            tokio::spawn(serve_tcp(tcp, Arc::clone(&zone))),
        ];
        Self { address, zone, serving }
    }

    /// Returns the value of `dns.servers` for this server.
    pub fn setting(&self) -> String {
        self.address.to_string()
    }

    pub fn set_mode(&self, mode: Mode) {
        self.zone.lock().mode = mode;
    }

    /// Drops queries for `name`.
    pub fn silence(&self, name: &str) {
        self.zone.lock().silenced.insert(name.to_owned());
    }

    /// Sets the TXT records of `name`. With no values, the name exists but has no records.
    pub fn set(&self, name: &str, values: &[&str]) {
        let strings = |value: &&str| vec![value.as_bytes().to_vec()];
        self.set_strings(name, values.iter().map(strings).collect());
    }

    /// Sets TXT records that consist of several strings or arbitrary bytes.
    pub fn set_strings(&self, name: &str, records: Vec<Strings>) {
        self.zone.lock().texts.insert(name.to_owned(), records);
    }

    /// Makes `name` an alias (CNAME) of `target`.
    pub fn alias(&self, name: &str, target: &str) {
        self.zone.lock().aliases.insert(name.to_owned(), target.to_owned());
    }

    pub fn remove(&self, name: &str) {
        self.zone.lock().texts.remove(name);
    }

    pub fn query_count(&self, name: &str) -> usize {
        self.zone.lock().asked.iter().filter(|asked| *asked == name).count()
    }
}

impl Drop for DnsServer {
    fn drop(&mut self) {
        self.serving.iter().for_each(JoinHandle::abort);
    }
}

/// Binds the same free port for both protocols.
async fn sockets() -> (UdpSocket, TcpListener) {
    for _ in 0..100 {
        let udp = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        if let Ok(tcp) = TcpListener::bind(udp.local_addr().expect("an address")).await {
            return (udp, tcp);
        }
    }
    panic!("no port is free for UDP and TCP");
}

async fn serve_udp(socket: UdpSocket, zone: Arc<Mutex<Zone>>) {
    let mut buffer = [0; 4096];
    loop {
        let Ok((length, from)) = socket.recv_from(&mut buffer).await else { continue };
        if let Some(answer) = answer(&zone, &buffer[..length], true) {
            let _ = socket.send_to(&answer, from).await;
        }
    }
}

async fn serve_tcp(listener: TcpListener, zone: Arc<Mutex<Zone>>) {
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        tokio::spawn(serve_stream(stream, Arc::clone(&zone)));
    }
}

async fn serve_stream(mut stream: TcpStream, zone: Arc<Mutex<Zone>>) {
    while let Ok(length) = stream.read_u16().await {
        let mut query = vec![0; length.into()];
        if stream.read_exact(&mut query).await.is_err() {
            return;
        }
        if let Some(answer) = answer(&zone, &query, false) {
            let length = u16::try_from(answer.len()).expect("a short answer");
            let framed = [&length.to_be_bytes(), answer.as_slice()].concat();
            if stream.write_all(&framed).await.is_err() {
                return;
            }
        }
    }
}

fn answer(zone: &Mutex<Zone>, query: &[u8], over_udp: bool) -> Option<Vec<u8>> {
    let query = Message::from_vec(query).ok()?;
    let asked = query.queries.first()?.clone();
    let mut zone = zone.lock();
    let name = asked.name().to_ascii().trim_end_matches('.').to_lowercase();
    zone.asked.push(name.clone());
    if zone.silenced.contains(&name) {
        return None;
    }
    let mut message = Message::response(query.metadata.id, OpCode::Query);
    message.metadata.recursion_available = true;
    message.add_query(asked);
    match zone.mode {
        Mode::Silent => return None,
        Mode::Fails => message.metadata.response_code = ResponseCode::ServFail,
        Mode::Truncates if over_udp => message.metadata.truncation = true,
        Mode::Answers | Mode::Truncates => fill(&mut message, &zone, &name),
    }
    message.to_vec().ok()
}

fn fill(message: &mut Message, zone: &Zone, name: &str) {
    let full = |name: &str| Name::from_ascii(format!("{name}.")).expect("a name");
    let mut name = name;
    while let Some(target) = zone.aliases.get(name) {
        let alias = RData::CNAME(CNAME(full(target)));
        message.add_answer(Record::from_rdata(full(name), 60, alias));
        name = target;
    }
    let Some(records) = zone.texts.get(name) else {
        message.metadata.response_code = ResponseCode::NXDomain;
        return;
    };
    for strings in records {
        let text = TXT::try_new(strings.iter().map(Vec::as_slice)).unwrap();
        message.add_answer(Record::from_rdata(full(name), 60, RData::TXT(text)));
    }
}
