//! A dishonest operator who takes the log and log key from a stopped node's disk, tampers with the
//! log, rehashes and re-signs everything, and serves the result over HTTP.

use std::{collections::BTreeMap, convert::Infallible, path::Path, sync::Arc};

use authrai_audit::Format;
use authrai_cluster::{Config, backup::StoppedNode};
use authrai_core::{
    Hash,
    audit::{
        chain,
        tree::{self, Subtree},
    },
    id::{Environment, Tenant},
};
use authrai_node::{audit::Export, machine::AuthMachine};
use authrai_secrets::KeyFile;
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};
use axum::{
    body::Body,
    extract::Query,
    http::{StatusCode, Uri},
    response::{IntoResponse, Response},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::SigningKey;
use serde_json::{Value, json};

/// How a forged node responds to requests with a given path suffix.
#[derive(Clone)]
pub enum Trick {
    Status(u16),
    Text(String),
    /// An endless body.
    Flood,
}

/// The log that one forged node serves.
#[derive(Clone)]
pub struct Forgery {
    pub origin: String,
    /// The events. Their `seq` and their hashes are recomputed.
    pub events: Vec<Value>,
    pub key_name: String,
    pub keys: Vec<SigningKey>,
    pub tricks: BTreeMap<&'static str, Trick>,
}

impl Forgery {
    /// Reads the live log with this origin, and its key, from a stopped node's data directory.
    pub fn steal(data_dir: &Path, origin: &str) -> Self {
        let scratch = tempfile::tempdir().expect("a folder");
        let node = StoppedNode::open(&Config::new(data_dir), scratch.path(), AuthMachine::default);
        let node = node.expect("a stopped node");
        let (state, mut text) = (node.machine().state(), Vec::new());
        let org = origin.split('/').nth(1).and_then(|org| org.parse().ok()).expect("an origin");
        let tenant = Tenant { org, environment: Environment::Live };
        let export = Export::whole(Arc::new(node.journal()), state, tenant, Format::Json);
        let mut export = export.expect("a log");
        while let Some(piece) = export.piece().expect("events") {
            text.extend(piece);
        }
        let key_file = KeyFile::load(&data_dir.join("secrets.key")).expect("the key file");
        let key = &state.log_keys.keys[0];
        let seed = key_file.open(&[b"log key ".as_slice(), &key.public_key].concat(), &key.sealed);
        Self {
            origin: origin.to_owned(),
            events: serde_json::from_slice(&text).expect("JSON"),
            key_name: state.log_keys.name.clone(),
            keys: vec![SigningKey::try_from(seed.expect("the log key").as_slice()).expect("a key")],
            tricks: BTreeMap::new(),
        }
    }

    /// Returns a modified copy.
    pub fn with(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut copy = self.clone();
        change(&mut copy);
        copy
    }

    /// Returns a copy with `count` more events.
    pub fn grown(&self, count: usize) -> Self {
        self.with(|it| it.events.extend(vec![it.events[1].clone(); count]))
    }

    /// Returns a copy with event `seq` rewritten.
    pub fn rewritten(&self, seq: usize) -> Self {
        self.with(|it| it.events[seq - 1]["data"]["name"] = "innocent".into())
    }

    /// Returns a copy with only the first `size` events.
    pub fn cut(&self, size: usize) -> Self {
        self.with(|it| it.events.truncate(size))
    }

    /// Returns a copy that responds with `trick` to paths ending in `word`.
    pub fn playing(&self, word: &'static str, trick: Trick) -> Self {
        self.with(|it| drop(it.tricks.insert(word, trick)))
    }

    /// Returns the log of a new cluster that claims to continue this one.
    pub fn restored(&self) -> Self {
        let Checkpoint { origin, size, root } = self.tree();
        self.with(|it| {
            it.origin.replace_range(..32, &"0".repeat(32));
            let mut event = it.events[0].clone();
            event["event"] = "cluster.restored".into();
            event["data"] = json!({
                "origin": origin, "size": size, "root": STANDARD.encode(root),
                "backup_index": 1, "backup_made_at": event["at"],
            });
            it.events.push(event);
        })
    }

    /// Returns the hash and the full JSON of each event.
    fn linked(&self) -> Vec<(Hash, String)> {
        let link = |prev_hash: &mut Hash, (event, seq): (&Value, u64)| {
            let mut event = event.as_object().cloned()?;
            event.retain(|name, _| !name.ends_with("hash"));
            event.insert("seq".into(), seq.into());
            let text = serde_json_canonicalizer::to_string(&event).ok()?;
            let hash = chain::event_hash(prev_hash, text.as_bytes());
            Some((hash, chain::full_json(&std::mem::replace(prev_hash, hash), &hash, &text)))
        };
        self.events.iter().zip(1..).scan([0; 32], link).collect()
    }

    /// Returns the events after `seq` as JSON Lines.
    pub fn lines(&self, seq: usize) -> String {
        self.linked()[seq..].iter().map(|(_, json)| format!("{json}\n")).collect()
    }

    fn subtrees(&self) -> impl Fn(Subtree) -> Result<Hash, Infallible> + use<> {
        fn root(events: &[(Hash, String)], subtree: Subtree) -> Hash {
            match subtree.halves() {
                Some([left, right]) => tree::node(&root(events, left), &root(events, right)),
                None => tree::leaf(&events[subtree.index as usize].0),
            }
        }
        let events = self.linked();
        move |subtree| Ok(root(&events, subtree))
    }

    fn tree(&self) -> Checkpoint {
        let size = self.events.len() as u64;
        let Ok(root) = tree::root(size, self.subtrees());
        Checkpoint { origin: self.origin.clone(), size, root }
    }

    pub fn checkpoint(&self) -> String {
        self.tree().sign(&self.key_name, &self.keys)
    }

    pub fn receipt(&self, seq: u64) -> Receipt {
        let Ok(path) = tree::inclusion_proof(seq - 1, self.events.len() as u64, self.subtrees());
        let extra = self.linked()[seq as usize - 1].1.clone().into_bytes();
        Receipt { extra, index: seq - 1, path, checkpoint: self.checkpoint() }
    }

    pub fn verifier_keys(&self) -> String {
        let public = self.keys.iter().map(|key| key.verifying_key().to_bytes());
        public.map(|public| format!("{}\n", VerifierKey::new(&self.key_name, public))).collect()
    }

    fn answer(&self, path: &str, query: &BTreeMap<String, String>) -> Response {
        let number = |name: &str| query[name].parse::<u64>().expect("a number");
        let word = path.rsplit('/').next().expect("a path");
        let text = match (word, self.tricks.get(word).cloned()) {
            (_, Some(Trick::Status(status))) => {
                return StatusCode::from_u16(status).expect("a status").into_response();
            }
            (_, Some(Trick::Flood)) => {
                let pieces = futures_util::stream::repeat(Ok::<_, Infallible>("A".repeat(1 << 16)));
                return Body::from_stream(pieces).into_response();
            }
            (_, Some(Trick::Text(text))) => text,
            ("checkpoint", None) => self.checkpoint(),
            ("audit-keys", None) => self.verifier_keys(),
            ("proof", None) => self.receipt(number("seq")).to_string(),
            ("export", None) => self.lines(number("after_seq") as usize),
            ("consistency", None) => {
                let (from, to) = (number("from"), number("to"));
                let Ok(hashes) = tree::consistency_proof(from, to, self.subtrees());
                let hashes: Vec<_> = hashes.iter().map(|hash| STANDARD.encode(hash)).collect();
                json!({"from": from, "to": to, "hashes": hashes}).to_string()
            }
            (_, None) => {
                let last = self.events.iter().rposition(|it| it["event"] == *query["event"]);
                let event = last.map(|at| self.linked()[at].1.parse::<Value>().expect("JSON"));
                let page = json!({
                    "data": event.as_slice(), "names": {}, "first_seq": 1, "retention": "forever",
                    "total": null, "limit": 1, "offset": 0, "has_more": false,
                    "next_starting_after": null, "next_after_seq": null,
                });
                page.to_string()
            }
        };
        text.into_response()
    }

    /// Serves the log until the test ends, and returns its URL.
    pub async fn serve(&self) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let (log, address) = (self.clone(), listener.local_addr().expect("an address"));
        let answer = move |uri: Uri, Query(query): Query<BTreeMap<String, String>>| {
            std::future::ready(log.answer(uri.path(), &query))
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        format!("http://{address}")
    }
}
