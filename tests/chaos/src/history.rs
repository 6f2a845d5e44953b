//! The history of all clients' requests and responses, stored as JSON Lines.
//!
//! Times are nanoseconds on the harness's monotonic clock. `from` is read before the request is
//! sent, and `to` after the response arrives.

pub mod calls;
pub mod gateways;
pub mod upgrade;

use std::{
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Write},
    path::Path,
    sync::mpsc,
    thread::JoinHandle,
    time::Instant,
};

use serde::{Deserialize, Serialize};

/// When a request was sent and when its response arrived, in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub from: u64,
    pub to: u64,
}

/// The outcome of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Done,
    /// Rejected with no effect, or never sent.
    Refused,
    /// The write may have happened, or may still happen.
    Unknown,
}

/// A credential that can be verified. Credentials, agents and signing keys are numbered in the
/// order in which the harness received them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Credential {
    /// `parent` is the token or grant that this token derives from.
    Token {
        agent: u32,
        signed_by: u32,
        parent: Option<u32>,
    },
    ApiKey,
    /// A person's consent. It is verified by refreshing it.
    Grant {
        person: u32,
    },
}

/// The target of a revocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Target {
    Credential(u32),
    /// The tokens that the agent has at that time.
    AgentTokens(u32),
    Agent(u32),
    SigningKey(u32),
    /// The grants of a person who is permanently suspended.
    Person(u32),
}

/// A request that several clients send concurrently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Race {
    /// Only one may redeem the code.
    Code,
    /// All must get the same refresh token.
    Refresh,
}

/// The result of a verification, recorded as one letter in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VerifyResult {
    Valid,
    /// `revoked`, `agent_revoked`, a 401 for a key, or `invalid_grant` for a refresh.
    Dead,
    /// A 503.
    Refused,
    /// The connection failed or timed out.
    Missing,
    /// Any other verdict.
    Wrong,
}

impl VerifyResult {
    pub const fn letter(self) -> char {
        match self {
            Self::Valid => 'v',
            Self::Dead => 'd',
            Self::Refused => '-',
            Self::Missing => '.',
            Self::Wrong => '!',
        }
    }

    pub const fn from_letter(letter: u8) -> Self {
        match letter {
            b'v' => Self::Valid,
            b'd' => Self::Dead,
            b'-' => Self::Refused,
            b'.' => Self::Missing,
            _ => Self::Wrong,
        }
    }
}

/// An agent's status, as reported by a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Active,
    Revoked,
    Missing,
}

/// A kind of limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Bound {
    /// Tokens per agent, limited by a policy.
    Throttle,
    /// Agents per organization, limited by its plan.
    Plan,
}

/// The main organization's audit chain, and the cluster's. [`Event::SmallChains`] names the others.
pub const CHAINS: [&str; 2] = ["live", "system"];

/// The position of an event in an audit chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainLink {
    pub seq: u64,
    pub before: String,
    pub hash: String,
}

/// A node's disk and memory usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Footprint {
    /// The whole data directory, including the journal.
    pub disk_bytes: u64,
    pub journal_bytes: u64,
    pub memory_bytes: u64,
}

/// An event in the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Event {
    /// The start of the run: the command that reproduces it, whether it must include every fault
    /// kind but the `skipped` ones, and whether its load is steady.
    Begun {
        seed: u64,
        lease_ms: u64,
        again: String,
        every_kind: bool,
        skipped: Vec<String>,
        steady: bool,
        gateways: u64,
        /// Whether the run is steady and long enough that disk and memory usage must level off.
        levels_off: bool,
    },
    /// The checkout's commit, and the SHA-256 of each binary under test.
    Provenance {
        commit: String,
        sha256: String,
        next_sha256: Option<String>,
    },
    /// A step of the upgrade rehearsal.
    Upgrade {
        what: upgrade::UpgradeEvent,
    },
    /// A request for a credential. `credential` holds its number if one was received.
    Issued {
        node: u64,
        span: Span,
        outcome: Outcome,
        credential: Option<(u32, Credential)>,
    },
    /// The creation of an agent. `agent` is set if the creation was acknowledged.
    AgentMade {
        node: u64,
        span: Span,
        outcome: Outcome,
        agent: Option<u32>,
    },
    Revoked {
        node: u64,
        span: Span,
        outcome: Outcome,
        target: Target,
    },
    /// `said` has one letter for each of `credentials`.
    Verified {
        node: u64,
        span: Span,
        credentials: Vec<u32>,
        said: String,
    },
    /// A verification with `max_staleness` whose response has `stale_seconds`, both in seconds.
    /// Responses without `stale_seconds` are recorded as [`Event::Verified`].
    VerifiedStale {
        node: u64,
        span: Span,
        credential: u32,
        said: char,
        max_staleness_s: u64,
        stale_s: u64,
    },
    /// One of several create requests with idempotency key `key`. `made` identifies the object in
    /// the response.
    IdempotentRequest {
        node: u64,
        span: Span,
        outcome: Outcome,
        key: u32,
        made: Option<String>,
    },
    /// The idempotency key of each agent in the final list that is named after one.
    OnceFound {
        keys: Vec<u32>,
    },
    /// The result of a race: how many requests succeeded, and how many distinct refresh tokens they
    /// got.
    Raced {
        at: u64,
        race: Race,
        winners: usize,
        refresh_tokens: usize,
    },
    /// Part of the history of a tool's caller.
    Call {
        caller: usize,
        what: calls::CallEvent,
    },
    /// Part of the history of the calls through the gateways.
    Gateway {
        what: gateways::GatewayEvent,
    },
    /// A register's only client wrote `value`. Each value is written once.
    Wrote {
        node: u64,
        span: Span,
        outcome: Outcome,
        register: u32,
        value: u64,
    },
    /// The same client read the register, at or after the index of its last write.
    ReadBack {
        node: u64,
        span: Span,
        register: u32,
        value: Option<u64>,
    },
    /// Like [`Event::ReadBack`], but the register was not found.
    NotFound {
        node: u64,
        span: Span,
        register: u32,
    },
    /// One of several contending clients requested more of a limited resource. `full` is set if the
    /// limit rejected the request.
    Pressed {
        bound: Bound,
        subject: u32,
        client: u32,
        outcome: Outcome,
        full: bool,
    },
    /// The final usage of a limited resource.
    Limit {
        bound: Bound,
        subject: u32,
        limit: u64,
        found: u64,
    },
    /// A page of the organization's audit log that a node served, starting after event `after`.
    AuditPage {
        node: u64,
        after: u64,
        links: Vec<ChainLink>,
    },
    /// A signed checkpoint that a node served.
    Checkpoint {
        node: u64,
        chain: String,
        note: String,
    },
    /// The receipt that a node served for one of the organization's events.
    Receipt {
        node: u64,
        seq: u64,
        text: String,
    },
    /// The consistency proof that a node served between two sizes of the organization's tree.
    Consistency {
        node: u64,
        from: u64,
        to: u64,
        hashes: Vec<String>,
    },
    /// A request by the hostile tenant, and its response status.
    Hostile {
        node: u64,
        what: String,
        status: Option<u16>,
    },
    /// How many events a webhook received, and how many it missed.
    Told {
        told: u64,
        missing: Vec<String>,
    },
    /// A fault is about to be injected.
    FaultBegins {
        at: u64,
    },
    /// A fault was injected and has ended. `detail` is a human-readable description.
    Fault {
        at: u64,
        kind: String,
        detail: String,
    },
    /// The archive store was unavailable.
    Outage {
        span: Span,
    },
    /// A new node was started, and became ready.
    Joined {
        node: u64,
        span: Span,
    },
    /// A node's or gateway's footprint after a fault.
    Measured {
        at: u64,
        node: u64,
        footprint: Footprint,
    },
    /// The fault has ended, and every node is ready.
    Healed {
        at: u64,
    },
    /// The cluster did not recover in time after a fault.
    Unwell {
        at: u64,
        why: String,
    },
    /// A response that violates the API contract.
    Unclassifiable {
        at: u64,
        node: u64,
        answer: String,
    },
    /// All faults have ended. The remaining events are the final checks on each of `nodes`.
    Final {
        at: u64,
        nodes: Vec<u64>,
    },
    AgentSeen {
        node: u64,
        agent: u32,
        shown: Status,
    },
    /// The state of an audit chain according to a node.
    Chain {
        node: u64,
        chain: String,
        ok: bool,
        length: u64,
        head: String,
    },
    /// The events that the nodes still retain, and whether `authrai audit verify` accepted their
    /// export.
    Export {
        chain: String,
        accepted: bool,
        links: Vec<ChainLink>,
    },
    /// An archive object: the range in its name, its events, the writes they record, and its
    /// receipt. A chain's objects are recorded in name order.
    Archived {
        chain: String,
        first: u64,
        last: u64,
        links: Vec<ChainLink>,
        writes: Vec<String>,
        receipt: String,
    },
    /// The writes that must have an audit event, each given as the event name and the token or
    /// agent id.
    Acknowledged {
        writes: Vec<String>,
    },
    /// The names of the small organizations' audit chains.
    SmallChains {
        chains: Vec<String>,
    },
    /// The log's verifier keys, one per line.
    LogKeys {
        keys: String,
    },
}

/// Records events. Cheap to clone.
#[derive(Clone)]
pub struct Recorder {
    start: Instant,
    events: mpsc::Sender<Event>,
}

impl Recorder {
    /// Writes to `path` on a separate thread, which ends when the last clone is dropped.
    pub fn create(path: &Path) -> io::Result<(Self, JoinHandle<io::Result<()>>)> {
        let mut file = BufWriter::new(File::create(path)?);
        let (events, incoming) = mpsc::channel::<Event>();
        let written = std::thread::spawn(move || {
            for event in incoming {
                serde_json::to_writer(&mut file, &event)?;
                file.write_all(b"\n")?;
            }
            file.flush()
        });
        Ok((Self { start: Instant::now(), events }, written))
    }

    /// Returns the nanoseconds since the start of the run.
    pub fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Returns the span from `from` until now.
    pub fn since(&self, from: u64) -> Span {
        Span { from, to: self.now() }
    }

    pub fn record(&self, event: Event) {
        // The writer ends early only if the disk fails. Joining its thread reports that.
        let _ = self.events.send(event);
    }
}

pub fn read(path: &Path) -> io::Result<Vec<Event>> {
    let lines = BufReader::new(File::open(path)?).lines();
    lines.map(|line| serde_json::from_str(&line?).map_err(io::Error::other)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_round_trips() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("history.jsonl");
        let (recorder, written) = Recorder::create(&path).expect("created");
        let span = recorder.since(recorder.now());
        let token = Credential::Token { agent: 1, signed_by: 0, parent: None };
        let decision = calls::Decision::Allowed(7);
        let call = calls::CallEvent::Sent { node: 1, span, attempt: u64::MAX, cents: 5, decision };
        let events = [
            Event::Issued { node: 1, span, outcome: Outcome::Done, credential: Some((0, token)) },
            Event::Revoked { node: 2, span, outcome: Outcome::Unknown, target: Target::Agent(3) },
            Event::Verified { node: 3, span, credentials: vec![0, 1], said: "v-".into() },
            Event::Call { caller: 0, what: call },
        ];
        events.iter().for_each(|event| recorder.record(event.clone()));
        drop(recorder);
        written.join().expect("no panic").expect("written");
        assert_eq!(read(&path).expect("read"), events);
    }

    #[test]
    fn verdict_letters_round_trip() {
        for said in [
            VerifyResult::Valid,
            VerifyResult::Dead,
            VerifyResult::Refused,
            VerifyResult::Missing,
            VerifyResult::Wrong,
        ] {
            assert_eq!(VerifyResult::from_letter(said.letter() as u8), said);
        }
    }
}
