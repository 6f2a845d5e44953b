//! Benchmarks token verification against a bare Ed25519 signature check.
//!
//! The state holds 1,000,000 live tokens of 100,000 agents. The tokens are signed, and are verified
//! in random order with every optional check. Each measurement covers the work of a request
//! handler: load the view, read the clock, decide. A table at the end compares the results. Without
//! `--bench` (as in `cargo test`), the state is small and nothing is measured.

use std::{
    cell::RefCell,
    hint::black_box,
    sync::Arc,
    time::{Duration, Instant},
};

use authrai_core::{
    Hash, State,
    agent::{Agent, AgentStatus},
    id::{AgentId, Environment, OrgId, SigningKeyId, Tenant, TokenId},
    signing_key::SigningKey,
    token::{LiveToken, TokenContext, TokenDetails, TokenFingerprint},
    verify::{Reason, Verdict, VerifyRequest, View, Views, decide},
};
use authrai_token::{Claims, Prefix, Signer};
use criterion::{Criterion, SamplingMode};
use ed25519_dalek::{Signature, VerifyingKey};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const ISSUER: &str = "http://127.0.0.1:8080";
const SEED: [u8; 32] = [7; 32];
const TOKENS: usize = 1_000_000;
const TOKENS_PER_AGENT: usize = 10;
/// Number of revoked tokens in the view with revocations.
const REVOKED: usize = 100_000;
/// Number of tokens that the slow checks cycle through.
const SAMPLE: usize = 1_000;
/// Length of each delegation chain, in tokens.
const CHAIN: usize = 8;
const TTL_S: u64 = 86_400;

fn now_ms() -> u64 {
    std::time::UNIX_EPOCH.elapsed().expect("a time after 1970").as_millis() as u64
}

fn main() {
    let is_bench = std::env::args().any(|argument| argument == "--bench");
    let fixture = Fixture::new(if is_bench { TOKENS } else { SAMPLE });
    let mut criterion = Criterion::default().configure_from_args();
    let figures = measure(&mut criterion, &fixture);
    criterion.final_summary();
    if is_bench {
        print_table(&fixture, &figures);
    }
}

/// SplitMix64 with a fixed seed, so that runs are reproducible.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for index in (1..items.len()).rev() {
            items.swap(index, self.below(index + 1));
        }
    }
}

struct Fixture {
    /// In random order.
    tokens: Vec<String>,
    /// Validly signed tokens that are not in the state.
    not_issued: Vec<String>,
    live: Views,
    /// The same tokens, with the first [`REVOKED`] revoked.
    with_revocations: Views,
    /// The same tokens, with the first ones linked into delegation chains.
    with_chains: Views,
    public_key: [u8; 32],
    bytes_per_token: f64,
}

impl Fixture {
    fn new(count: usize) -> Self {
        let mut state = State::default();
        let kid = SigningKeyId::from_ulid(1);
        let signer = Signer::new(&kid.to_string(), &SEED);
        let key = SigningKey {
            id: kid,
            number: 1,
            node: 1,
            public_key: signer.public_key(),
            created_at: 0,
            retired_at: None,
            revoked_at: None,
            last_expiry: 0,
        };
        state.signing_keys.insert(Arc::new(key));
        let agents = count / TOKENS_PER_AGENT;
        (0..agents).for_each(|number| state.agents.insert(Arc::new(agent(number))));

        let mut random = Random(1);
        let now_s = now_ms() / 1_000;
        let sign =
            |number: usize, agent: usize| signer.sign(Prefix::Live, &claims(number, agent, now_s));
        let mut tokens = Vec::with_capacity(count);
        let mut records: Vec<(Hash, LiveToken)> = Vec::with_capacity(count);
        for number in 0..count {
            let agent = random.below(agents);
            let token = sign(number, agent);
            records.push((authrai_token::hash(&token), live_token(number, agent, now_s)));
            tokens.push(token);
        }

        // Measure the records and all their indexes.
        let before = resident_bytes();
        for (hash, record) in &records {
            state.list_token(*record, &details(*hash, record, kid, now_s));
        }
        let bytes_per_token = (resident_bytes() - before) / count as f64;

        random.shuffle(&mut tokens);
        let not_issued = (0..SAMPLE).map(|number| sign(count + number, number % agents)).collect();
        let (live, with_revocations) = (Views::default(), Views::default());
        live.publish(View { index: 1, state: state.clone() });
        let with_chains = Views::default();
        with_chains.publish(View { index: 1, state: linked(state.clone(), &tokens) });
        for token in tokens.iter().take(REVOKED) {
            let fingerprint = TokenFingerprint::of(token);
            if let Some(record) = state.tokens.find(&fingerprint).map(|record| record.live) {
                state.insert_token(fingerprint.hash, LiveToken { revoked: true, ..record });
            }
        }
        with_revocations.publish(View { index: 2, state });
        let public_key = signer.public_key();
        Self {
            tokens,
            not_issued,
            live,
            with_revocations,
            with_chains,
            public_key,
            bytes_per_token,
        }
    }
}

/// Links the first tokens into delegation chains.
fn linked(mut state: State, tokens: &[String]) -> State {
    for chain in tokens.as_chunks::<CHAIN>().0.iter().take(SAMPLE) {
        let ids: Vec<TokenId> = chain.iter().map(|token| TokenFingerprint::of(token).id).collect();
        for pair in ids.windows(2) {
            let ancestors = state.tokens.get(&pair[0]).expect("a record").chain().collect();
            let context = TokenContext { ancestors, ..TokenContext::default() };
            state.restore_context(pair[1], Arc::new(context));
        }
    }
    state
}

fn agent_id(number: usize) -> AgentId {
    AgentId::from_ulid((0x0190_0000_0000 + number as u128) << 80 | 1)
}

fn token_id(number: usize) -> TokenId {
    TokenId::from_ulid((0x0197_0000_0000 + number as u128) << 80 | 2)
}

const ORG: OrgId = OrgId::from_ulid(3);

fn agent(number: usize) -> Agent {
    Agent {
        id: agent_id(number),
        tenant: Tenant { org: ORG, environment: Environment::Live },
        name: format!("agent number {number}"),
        owner: "engineering".into(),
        description: None,
        model_provider: Some("anthropic".into()),
        model_name: Some("claude-3".into()),
        framework: Some("langchain".into()),
        metadata: Default::default(),
        public_key: [0; 32],
        require_signature: false,
        status: AgentStatus::Active,
        token_epoch: 0,
        tokens_revoked_at: Default::default(),
        key_epoch: 0,
        secret_hash: Some([1; 32]),
        client: Default::default(),
        is_host: false,
        document_redirects: Vec::new(),
        secret_set_by: Default::default(),
        keys_set_by: Default::default(),
        redirects_set_by: Default::default(),
        created_at: 0,
        updated_at: 0,
        revoked_at: None,
        edits: Default::default(),
    }
}

fn claims(number: usize, agent: usize, now_s: u64) -> Claims<'static> {
    let agent = agent_id(agent).to_string();
    Claims {
        iss: ISSUER.into(),
        sub: agent.clone().into(),
        client_id: agent.into(),
        aud: "billing".into(),
        scope: "secrets.read db.write".into(),
        iat: now_s,
        exp: now_s + TTL_S,
        jti: token_id(number).to_string().into(),
        org: ORG.to_string().into(),
        env: "live".into(),
        rnd: Claims::encode_rnd(&[7; 16]),
        intent: Some("reconcile the invoices of last month".into()),
        context: None,
    }
}

fn live_token(number: usize, agent: usize, now_s: u64) -> LiveToken {
    LiveToken {
        id: token_id(number),
        agent: agent_id(agent),
        signing_key: 1,
        token_epoch: 0,
        expires_at: (now_s + TTL_S) as u32,
        revoked: false,
    }
}

fn details(hash: Hash, token: &LiveToken, signing_key: SigningKeyId, now_s: u64) -> TokenDetails {
    TokenDetails {
        id: token.id,
        agent: token.agent,
        hash,
        signing_key,
        scope: ["secrets.read".to_owned(), "db.write".to_owned()].into(),
        target_service: "billing".into(),
        intent: Some("reconcile the invoices of last month".into()),
        issued_at: now_s,
        expires_at: token.expires_at.into(),
    }
}

/// Returns this process's resident memory, as reported by Linux.
fn resident_bytes() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB"))
        .and_then(|kib| kib.parse::<f64>().ok());
    kib.expect("Linux states VmRSS in kB") * 1_024.0
}

/// Verifies `token` with every optional check, `later_s` seconds from now. Returns its number of
/// ancestors if it is valid, or else the rejection reason (`None` for an unseen token).
fn verify(
    views: &Views,
    token: &str,
    required_scope: &[String],
    later_s: u64,
) -> Result<usize, Option<Reason>> {
    let view = views.load();
    let request = VerifyRequest {
        required_scope,
        target_service: Some("billing"),
        environment: Some(Environment::Live),
        ..VerifyRequest::of(token)
    };
    match decide(&view, ISSUER, now_ms() + later_s * 1_000, &request) {
        Verdict::Valid(valid) => Ok(valid.delegation_chain.map_or(0, |it| it.ancestors.len())),
        Verdict::Invalid(reason) => Err(Some(reason)),
        Verdict::Unseen => Err(None),
    }
}

/// The median time of each operation, in nanoseconds.
struct Figures {
    bare: f64,
    first: f64,
    again: f64,
    chain: f64,
    revoked: f64,
    expired: f64,
    unseen: f64,
    bad_signature: f64,
    malformed: f64,
    sign: f64,
}

fn measure(criterion: &mut Criterion, fixture: &Fixture) -> Figures {
    let key = VerifyingKey::from_bytes(&fixture.public_key).expect("a signing key's public half");
    let signed: Vec<(&str, Signature)> =
        fixture.tokens.iter().take(SAMPLE).map(|token| signed_part(token)).collect();
    let scope = ["db.write".to_owned()];
    let is_invalid = |verdict, reason| verdict == Err(Some(reason));
    let all = fixture.tokens.as_slice();
    let some = &all[..REVOKED.min(all.len())];
    let ends: Vec<&String> =
        all.as_chunks::<CHAIN>().0.iter().take(SAMPLE).filter_map(|chain| chain.last()).collect();
    let forged: Vec<String> = fixture.not_issued.iter().map(|token| resigned(token)).collect();
    let cut: Vec<&str> = fixture.not_issued.iter().map(|token| &token[..token.len() - 9]).collect();
    let signer = Signer::new(&SigningKeyId::from_ulid(1).to_string(), &SEED);
    let to_sign: Vec<Claims<'_>> = (0..SAMPLE).map(|number| claims(number, number, 1)).collect();

    Figures {
        bare: run(criterion, "bare verify_strict", &signed, |(message, signature)| {
            key.verify_strict(message.as_bytes(), signature).is_ok()
        }),
        first: run_once_each(criterion, "live token, first check", all, |token| {
            verify(&fixture.live, token, &scope, 0).is_ok()
        }),
        again: run(criterion, "live token, later check", all, |token| {
            verify(&fixture.live, token, &scope, 0).is_ok()
        }),
        chain: run(criterion, "end of a chain of 8", &ends, |token| {
            verify(&fixture.with_chains, token, &scope, 0) == Ok(CHAIN - 1)
        }),
        revoked: run(criterion, "revoked token", some, |token| {
            is_invalid(verify(&fixture.with_revocations, token, &scope, 0), Reason::Revoked)
        }),
        expired: run(criterion, "expired token", all, |token| {
            is_invalid(verify(&fixture.live, token, &scope, TTL_S), Reason::Expired)
        }),
        unseen: run(criterion, "signed well, not issued", &fixture.not_issued, |token| {
            verify(&fixture.live, token, &scope, 0) == Err(None)
        }),
        bad_signature: run(criterion, "bad signature", &forged, |token| {
            is_invalid(verify(&fixture.live, token, &scope, 0), Reason::BadSignature)
        }),
        malformed: run(criterion, "malformed token", &cut, |token| {
            is_invalid(verify(&fixture.live, token, &scope, 0), Reason::Malformed)
        }),
        sign: run(criterion, "sign a token", &to_sign, |claims| {
            !signer.sign(Prefix::Live, claims).is_empty()
        }),
    }
}

/// Splits a token into its signing input and signature.
fn signed_part(token: &str) -> (&str, Signature) {
    use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
    let (_, jws) = Prefix::split(token).expect("a prefix");
    let (signed, signature) = jws.rsplit_once('.').expect("three parts");
    let signature = URL_SAFE_NO_PAD.decode(signature).expect("base64url");
    (signed, Signature::from_slice(&signature).expect("64 bytes"))
}

/// Replaces the signature of `token` with another token's.
fn resigned(token: &str) -> String {
    let other = Signer::new("other", &SEED).sign(Prefix::Live, &claims(0, 0, 0));
    let (signed, _) = token.rsplit_once('.').expect("three parts");
    let (_, signature) = other.rsplit_once('.').expect("three parts");
    format!("{signed}.{signature}")
}

/// Times `check` while cycling through `items`, and returns the median in nanoseconds. Panics if a
/// check returns false.
fn run<T>(criterion: &mut Criterion, name: &str, items: &[T], check: impl Fn(&T) -> bool) -> f64 {
    let mut rounds = items.iter().cycle();
    sample(criterion, name, Duration::from_secs(3), |iterations| {
        timed(rounds.by_ref().take(iterations as usize), &check)
    })
}

/// Like [`run`], but checks each item only once.
fn run_once_each<T>(
    criterion: &mut Criterion,
    name: &str,
    items: &[T],
    check: impl Fn(&T) -> bool,
) -> f64 {
    let mut left = items.iter();
    sample(criterion, name, Duration::from_millis(700), |iterations| {
        assert!(left.len() >= iterations as usize, "too few tokens for a first check each");
        timed(left.by_ref().take(iterations as usize), &check)
    })
}

fn timed<'a, T: 'a>(
    mut items: impl Iterator<Item = &'a T>,
    check: impl Fn(&T) -> bool,
) -> Duration {
    let start = Instant::now();
    let is_right = items.all(|item| check(black_box(item)));
    let elapsed = start.elapsed();
    assert!(is_right, "a check returned the wrong result");
    elapsed
}

fn sample(
    criterion: &mut Criterion,
    name: &str,
    time: Duration,
    mut routine: impl FnMut(u64) -> Duration,
) -> f64 {
    let samples = RefCell::new(Vec::new());
    let mut group = criterion.benchmark_group("verify");
    group.sampling_mode(SamplingMode::Flat).sample_size(50);
    group.warm_up_time(time / 10).measurement_time(time);
    group.bench_function(name, |bencher| {
        bencher.iter_custom(|iterations| {
            let elapsed = routine(iterations);
            samples.borrow_mut().push(elapsed.as_nanos() as f64 / iterations as f64);
            elapsed
        });
    });
    group.finish();
    let mut samples = samples.into_inner();
    samples.sort_by(f64::total_cmp);
    samples.get(samples.len() / 2).copied().unwrap_or(f64::NAN)
}

fn print_table(fixture: &Fixture, figures: &Figures) {
    let bare = figures.bare;
    println!("== verify: summary ==");
    println!("{} live tokens of {} bytes", fixture.tokens.len(), fixture.tokens[0].len());
    println!("{:<36}{:>12}   relative to a bare check", "", "nanoseconds");
    for (name, nanoseconds) in [
        ("bare verify_strict, key loaded", bare),
        ("live token, first check", figures.first),
        ("live token, later check", figures.again),
        ("end of a chain of 8", figures.chain),
        ("revoked token", figures.revoked),
        ("expired token", figures.expired),
        ("signed well, not issued", figures.unseen),
        ("bad signature", figures.bad_signature),
        ("malformed token", figures.malformed),
        ("sign a token", figures.sign),
    ] {
        println!("{name:<36}{nanoseconds:>12.0}   {:.3}", nanoseconds / bare);
    }
    let slower = figures.first.max(figures.again);
    print_target(
        "bare check / check of a live token",
        bare / slower,
        "at least",
        10.0,
        slower * 10.0 <= bare,
    );
    let chain = figures.chain / figures.again;
    print_target("end of a chain of 8 / live token", chain, "at most", 9.0, chain <= 9.0);
    let bytes = fixture.bytes_per_token;
    print_target("bytes of memory per live token", bytes, "at most", 300.0, bytes <= 300.0);
}

fn print_target(name: &str, value: f64, bound: &str, target: f64, is_met: bool) {
    let met = if is_met { "met" } else { "MISSED" };
    println!("{name:<36}{value:>12.1}   target: {bound} {target}: {met}");
}
