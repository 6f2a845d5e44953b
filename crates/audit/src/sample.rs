//! Sample chains for tests.

use authrai_core::{
    Hash, Head, State,
    audit::chain,
    id::{AgentId, EventId, Tenant, TokenId},
    rfc3339,
};
use parking_lot::Mutex;
use serde_json::{Value, json};

/// Time of the first event of a sample chain, in milliseconds since the Unix epoch.
pub const START_MS: u64 = 1_780_000_000_000;
/// The event names of a sample chain, in rotation.
pub const NAMES: [&str; 3] = ["agent.created", "token.issued", "token.revoked"];
/// Number of agents in a sample chain, in rotation.
pub const AGENTS: u64 = 5;

pub fn agent(seq: u64) -> AgentId {
    AgentId::from_ulid(u128::from(seq % AGENTS) + 1)
}

/// The token that event `seq` of a sample chain concerns, created at the time of the event.
pub fn token(seq: u64) -> TokenId {
    TokenId::from_ulid(u128::from(at_ms(seq)) << 80 | u128::from(seq))
}

pub fn name(seq: u64) -> &'static str {
    NAMES[seq as usize % NAMES.len()]
}

pub fn actor(seq: u64) -> String {
    format!("key_{:026}", seq % 2)
}

pub fn at_ms(seq: u64) -> u64 {
    START_MS + seq * 1_000
}

/// Event `seq` of a sample chain, without its hashes.
pub fn event(seq: u64) -> Value {
    let request_id = ["-1+cmd", "req \"é\", \u{1d306}", "plain"][seq as usize % 3];
    json!({
        "seq": seq,
        "id": EventId::from_ulid(u128::from(seq)).to_string(),
        "event": name(seq),
        "at": rfc3339::millis(at_ms(seq)),
        "actor": { "type": "api_key", "id": actor(seq) },
        "agent_id": agent(seq).to_string(),
        "token_id": token(seq).to_string(),
        "request_id": request_id,
        "data": { "name": "a, \"b\"", "\u{ff21}": 1, "\u{1d306}": ["x", null, true] },
    })
}

#[derive(Clone)]
pub struct Link {
    pub text: String,
    pub prev_hash: Hash,
    pub hash: Hash,
    pub record: Vec<u8>,
    pub head: Head,
}

/// The first `length` events of a sample chain, which is built lazily and cached.
pub fn links(length: u64) -> impl Iterator<Item = Link> {
    static CACHE: Mutex<Vec<Link>> = Mutex::new(Vec::new());
    let mut cache = CACHE.lock();

    let mut head = cache.last().map_or(Head::START, |link| link.head.clone());
    for seq in head.seq + 1..=length {
        let text = serde_json_canonicalizer::to_string(&event(seq)).unwrap();
        let prev_hash = head.hash;
        let record = chain::append(&mut head, text.as_bytes());
        cache.push(Link { text, prev_hash, hash: head.hash, record, head: head.clone() });
    }

    Vec::from(&cache[..length as usize]).into_iter()
}

/// The head of a sample chain with `length` events.
pub fn head(length: u64) -> Head {
    links(length).last().map_or(Head::START, |link| link.head)
}

/// A state in which the cluster's own chain has `length` sample events, of which the first `pruned`
/// have been pruned.
pub fn state(pruned: u64, length: u64) -> State {
    let mut state = State::default();
    let chain = state.chain_mut(Tenant::SYSTEM);
    chain.pruned = head(pruned);
    chain.archived = pruned;
    chain.head = head(length);
    state
}
