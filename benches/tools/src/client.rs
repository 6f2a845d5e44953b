//! A load generator that tracks response statuses. `wrk` measures a node's throughput; this client
//! fills a store, and distinguishes accepted from rejected requests under overload.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufWriter, Write},
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use clap::Args;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::{connection::Connection, latencies::Latencies};

/// The delay after a connection error, which avoids spinning on a closed port.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(10);
/// The bucket width for counting accepted requests.
const INTERVAL: Duration = Duration::from_millis(100);

/// The `load` subcommand.
#[derive(Debug, Args)]
pub struct Load {
    /// The server address
    #[arg(long)]
    address: SocketAddr,
    /// The local address to connect from
    #[arg(long)]
    source: Option<IpAddr>,
    /// A file of concatenated raw HTTP requests
    #[arg(long)]
    requests: PathBuf,
    /// The length of each request in bytes
    #[arg(long)]
    length: usize,
    /// The number of connections
    #[arg(long)]
    connections: usize,
    /// Stop after this many seconds
    #[arg(long)]
    seconds: f64,
    /// Send at most this many requests per second
    #[arg(long)]
    rate: Option<f64>,
    /// Stop after this many accepted requests
    #[arg(long)]
    count: Option<usize>,
    /// Stop at the end of the file. A request that gets a 429 or 503 is retried
    #[arg(long)]
    once: bool,
    /// Write the body of each successful response to this file, one per line
    #[arg(long)]
    save: Option<PathBuf>,
    /// Write one line per accepted request to this file: its Unix time and its latency, in
    /// microseconds
    #[arg(long)]
    times: Option<PathBuf>,
}

/// The result of a run.
#[derive(Debug, Default, Serialize)]
struct Report {
    seconds: f64,
    /// The number of responses per status.
    statuses: BTreeMap<u16, u64>,
    /// The number of 429 and 503 responses without a `Retry-After` header.
    without_retry_after: u64,
    /// Connections that failed.
    errors: u64,
    /// The latency of accepted requests, in microseconds.
    p50_us: u32,
    p99_us: u32,
    max_us: u32,
    /// The number of accepted requests per 100 ms interval.
    accepted: Vec<u64>,
}

struct Shared {
    load: Load,
    requests: Vec<u8>,
    next: AtomicUsize,
    accepted: AtomicUsize,
    start: Instant,
    saved: Lines,
    times: Lines,
}

/// An optional output file shared by all connections.
struct Lines(Option<Mutex<BufWriter<File>>>);

impl Lines {
    fn create(path: Option<&Path>) -> io::Result<Self> {
        let file = path.map(File::create).transpose()?;
        Ok(Self(file.map(|file| Mutex::new(BufWriter::with_capacity(1 << 20, file)))))
    }

    fn write(&self, write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> io::Result<()> {
        let file = self.0.as_ref().map(Mutex::lock);
        file.map_or(Ok(()), |mut file| write(&mut file))
    }
}

/// Runs the load and prints the report.
pub async fn run(load: Load) -> io::Result<()> {
    let requests = std::fs::read(&load.requests)?;
    if load.length == 0 || requests.is_empty() || requests.len() % load.length != 0 {
        return Err(io::Error::other("the file is not a sequence of requests of this length"));
    }
    let (saved, times) =
        (Lines::create(load.save.as_deref())?, Lines::create(load.times.as_deref())?);
    let connections = load.connections;
    let shared = Arc::new(Shared {
        load,
        requests,
        next: AtomicUsize::new(0),
        accepted: AtomicUsize::new(0),
        start: Instant::now(),
        saved,
        times,
    });
    let clients = (0..connections).map(|_| client(Arc::clone(&shared)));
    let mut clients: JoinSet<_> = clients.collect();
    let (mut report, mut latencies) = (Report::default(), Latencies::default());
    while let Some(finished) = clients.join_next().await {
        let (part, times) = finished.map_err(io::Error::other)??;
        report.add(part);
        latencies.merge(times);
    }
    report.seconds = shared.start.elapsed().as_secs_f64();
    [report.p50_us, report.p99_us, report.max_us] = latencies.percentiles([50.0, 99.0, 100.0]);
    shared.saved.write(Write::flush)?;
    shared.times.write(Write::flush)?;
    println!("{}", serde_json::to_string(&report)?);
    Ok(())
}

/// Sends requests over one connection until the end of the run.
async fn client(shared: Arc<Shared>) -> io::Result<(Report, Latencies)> {
    let (mut report, mut latencies) = (Report::default(), Latencies::default());
    let mut connection = Connection::new(shared.load.address, shared.load.source);
    let mut retry = None;
    while shared.is_open() {
        let next = if retry.is_some() { retry.take() } else { shared.next_request().await };
        let Some(request) = next else { break };
        let begin = Instant::now();
        // Abandon a pending request when the run ends.
        let left = shared.time().saturating_sub(shared.start.elapsed());
        let Ok(response) = tokio::time::timeout(left, connection.send(request)).await else {
            break;
        };
        let Ok(response) = response else {
            report.errors += 1;
            connection = Connection::new(shared.load.address, shared.load.source);
            tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            continue;
        };
        *report.statuses.entry(response.status).or_default() += 1;
        match response.status {
            200..=299 => {
                latencies.add(begin.elapsed());
                report.count_accepted(shared.start.elapsed());
                shared.accept(response.body, begin.elapsed())?;
            }
            429 | 503 if shared.load.once => {
                retry = Some(request);
                tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            }
            429 | 503 if !response.has_retry_after => report.without_retry_after += 1,
            _ => {}
        }
    }
    Ok((report, latencies))
}

impl Shared {
    fn time(&self) -> Duration {
        Duration::from_secs_f64(self.load.seconds)
    }

    fn is_open(&self) -> bool {
        let is_filled =
            self.load.count.is_some_and(|count| self.accepted.load(Ordering::Relaxed) >= count);
        !is_filled && self.start.elapsed() < self.time()
    }

    /// Returns the next request from the file, waiting as needed to honor the rate.
    async fn next_request(&self) -> Option<&[u8]> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let count = self.requests.len() / self.load.length;
        if self.load.once && number >= count {
            return None;
        }
        if let Some(rate) = self.load.rate {
            let due = self.start + Duration::from_secs_f64(number as f64 / rate);
            tokio::time::sleep_until(due.into()).await;
        }
        let start = number % count * self.load.length;
        Some(&self.requests[start..start + self.load.length])
    }

    fn accept(&self, body: &[u8], took: Duration) -> io::Result<()> {
        self.accepted.fetch_add(1, Ordering::Relaxed);
        self.times.write(|file| {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).map_err(io::Error::other)?;
            writeln!(file, "{} {}", (now - took).as_micros(), took.as_micros())
        })?;
        self.saved.write(|file| file.write_all(body).and_then(|()| file.write_all(b"\n")))
    }
}

impl Report {
    fn count_accepted(&mut self, at: Duration) {
        let interval = (at.as_millis() / INTERVAL.as_millis()) as usize;
        if self.accepted.len() <= interval {
            self.accepted.resize(interval + 1, 0);
        }
        self.accepted[interval] += 1;
    }

    fn add(&mut self, other: Self) {
        for (status, count) in other.statuses {
            *self.statuses.entry(status).or_default() += count;
        }
        self.without_retry_after += other.without_retry_after;
        self.errors += other.errors;
        self.accepted.resize(self.accepted.len().max(other.accepted.len()), 0);
        self.accepted.iter_mut().zip(other.accepted).for_each(|(sum, part)| *sum += part);
    }
}
