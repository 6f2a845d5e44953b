//! A baseline server that does the minimum work needed to issue a signed, durable token with our
//! libraries.
//!
//! The handler signs a JWT. One thread drains the pending tokens, appends a hash-chained audit
//! record for each, stores them as one row, and syncs once. There is no Raft, policy evaluation,
//! authentication or indexing.

use std::{
    collections::{HashMap, VecDeque},
    fs::File,
    io::{self, Write},
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
};

use aws_lc_rs::digest::{SHA256, digest};
use axum::{Json, Router, extract::State, http::StatusCode, routing::post};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::{Args, ValueEnum};
use ed25519_dalek::{Signer, SigningKey};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::{net::TcpListener, sync::oneshot};

/// The maximum number of tokens per row.
const BATCH_MAX: usize = 128;
/// The typical size of one token's record in a row.
const RECORD_BYTES: usize = 320;
/// The number of tokens retained in sled, mimicking the entries a Raft log keeps since its last
/// snapshot.
const RETAINED: u64 = 100_000;
const CACHE_BYTES: u64 = 64 << 20;
/// A fixed issue time for all tokens. Only its number of digits matters.
const ISSUED_AT: u64 = 1_800_000_000;
const HEADER: &str = r#"{"alg":"EdDSA","typ":"at+jwt","kid":"kid_01makgc00yq1sa0389eec35mfm"}"#;

/// The `ceiling` subcommand.
#[derive(Debug, Args)]
pub struct Ceiling {
    /// The address to listen on
    #[arg(long)]
    listen: SocketAddr,
    /// The directory for the log
    #[arg(long)]
    directory: PathBuf,
    /// Where the log is stored
    #[arg(long, value_enum, default_value = "sled")]
    store: Store,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Store {
    Sled,
    File,
}

/// The body of `POST /v1/tokens`.
#[derive(Deserialize)]
struct Request {
    agent_id: String,
    scope: Vec<String>,
    #[serde(default = "default_ttl")]
    ttl: u64,
}

fn default_ttl() -> u64 {
    300
}

/// A token waiting to be synced to disk.
struct Job {
    hash: [u8; 32],
    record: String,
    done: oneshot::Sender<()>,
}

struct Issuer {
    key: SigningKey,
    next: AtomicU64,
    jobs: mpsc::Sender<Job>,
}

/// Serves until the process is killed.
pub async fn run(ceiling: &Ceiling) -> io::Result<()> {
    let log = Log::open(&ceiling.directory, ceiling.store)?;
    let (jobs, waiting) = mpsc::channel();
    std::thread::spawn(move || {
        if let Err(error) = write_batches(&waiting, log) {
            eprintln!("authrai-bench: cannot write the log: {error}");
        }
    });
    let issuer = Issuer { key: SigningKey::from_bytes(&[7; 32]), next: AtomicU64::new(0), jobs };
    let router = Router::new().route("/v1/tokens", post(issue)).with_state(Arc::new(issuer));
    axum::serve(TcpListener::bind(ceiling.listen).await?, router).await
}

async fn issue(
    State(issuer): State<Arc<Issuer>>,
    Json(request): Json<Request>,
) -> Result<(StatusCode, Json<Value>), StatusCode> {
    let id = format!("tok_{:026}", issuer.next.fetch_add(1, Ordering::Relaxed));
    let expires_at = ISSUED_AT + request.ttl;
    let record = claims(&request, &id, expires_at);
    let token = sign(&issuer.key, &record);
    let (done, stored) = oneshot::channel();
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, token.as_bytes()).as_ref());
    let job = Job { hash, record, done };
    issuer.jobs.send(job).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    stored.await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    let response = json!({
        "token": token,
        "token_id": id,
        "agent_id": request.agent_id,
        "scope": request.scope,
        "expires_at": expires_at,
    });
    Ok((StatusCode::CREATED, Json(response)))
}

/// Returns claims like those of a real token. Nothing is escaped, because nobody reads them.
fn claims(request: &Request, id: &str, expires_at: u64) -> String {
    format!(
        concat!(
            r#"{{"iss":"http://127.0.0.1:8080","sub":"{agent}","client_id":"{agent}","#,
            r#""aud":"any","scope":"{scope}","iat":{iat},"exp":{exp},"jti":"{jti}","#,
            r#""org":"org_01makgc00yq1sa0389eec35mfm","env":"live"}}"#,
        ),
        agent = request.agent_id,
        scope = request.scope.join(" "),
        iat = ISSUED_AT,
        exp = expires_at,
        jti = id,
    )
}

fn sign(key: &SigningKey, claims: &str) -> String {
    let mut token =
        format!("{}.{}", URL_SAFE_NO_PAD.encode(HEADER), URL_SAFE_NO_PAD.encode(claims));
    let signature = key.sign(token.as_bytes());
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(signature.to_bytes(), &mut token);
    token
}

/// Loops forever, storing all pending tokens as one row and then acknowledging them.
fn write_batches(jobs: &mpsc::Receiver<Job>, mut log: Log) -> io::Result<()> {
    let mut live: HashMap<[u8; 32], u64> = HashMap::new();
    let mut head = [0_u8; 32];
    let mut index = 0_u64;
    while let Ok(first) = jobs.recv() {
        let batch: Vec<Job> =
            std::iter::once(first).chain(jobs.try_iter().take(BATCH_MAX - 1)).collect();
        let mut row: Vec<u8> = Vec::with_capacity(batch.len() * RECORD_BYTES);
        for job in &batch {
            head = Sha256::new().chain_update(head).chain_update(&job.record).finalize().into();
            row.extend_from_slice(&job.hash);
            row.extend_from_slice(job.record.as_bytes());
            live.insert(job.hash, index);
        }
        // Nothing reads the chain or the live tokens, so keep the compiler from optimizing them
        // away.
        std::hint::black_box((&head, &live));
        log.append(index, row)?;
        index += batch.len() as u64;
        for job in batch {
            // The client may have disconnected.
            let _ = job.done.send(());
        }
    }
    Ok(())
}

/// The on-disk log.
struct Log {
    /// The database, or `None` if rows are written directly to the file.
    db: Option<sled::Db>,
    /// The file to sync, since sled's flush does not wait for the disk.
    file: File,
    /// The keys of the rows in the database, oldest first.
    rows: VecDeque<u64>,
}

impl Log {
    fn open(directory: &Path, store: Store) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        let (db, file) = match store {
            Store::Sled => {
                let path = directory.join("sled");
                let db = sled::Config::new().path(&path).cache_capacity(CACHE_BYTES).open()?;
                (Some(db), File::open(path.join("db"))?)
            }
            Store::File => (None, File::create(directory.join("log"))?),
        };
        Ok(Self { db, file, rows: VecDeque::new() })
    }

    /// Stores a row under the index of its first token, and syncs it.
    fn append(&mut self, index: u64, row: Vec<u8>) -> io::Result<()> {
        if let Some(db) = &self.db {
            db.insert(index.to_be_bytes(), row)?;
            self.rows.push_back(index);
            while let Some(oldest) = self.rows.front().copied().filter(|it| it + RETAINED < index) {
                db.remove(oldest.to_be_bytes())?;
                self.rows.pop_front();
            }
            db.flush()?;
        } else {
            self.file.write_all(&row)?;
        }
        self.file.sync_data()
    }
}
