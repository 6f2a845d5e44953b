//! Measures how much an organization slows down while another floods a queue with all the requests
//! its plan permits. Needs a release build on an otherwise idle machine: `scripts/bench shares`.
//!
//! The attacker's clients share the machine with the node, so they run at the lowest priority.
//! Blocks with and without the attack alternate, so that background load affects both equally.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use super::{HOLDERS, Queue, Setup, Tenant, client_at, costly_policy};
use crate::testkit::harness::until;

/// All resources that one organization can attack.
const QUEUES: [Queue; 8] = [
    Queue::Policies,
    Queue::Simulations,
    Queue::AuditReads,
    Queue::AuditScans,
    Queue::Rounds,
    Queue::WebhookTests,
    Queue::Dns,
    Queue::Keyless,
];
/// The attacker's plan, with ten times the free plan's rate limit.
const PLAN: &str = "team";
/// The per-address rate limit for unauthenticated requests, equal to the plan's.
const KEYLESS_PER_SECOND: &str = "200";
/// An attacking client's backoff after a rejected request.
const REST: Duration = Duration::from_secs(1);
/// Staggers the clients' backoffs to spread out their requests.
const REST_STEP: Duration = Duration::from_millis(12);
/// The other organization's pause between requests, which keeps it within the per-address rate
/// limit.
const PAUSE: Duration = Duration::from_millis(10);
/// The number of requests of each kind per block.
const TIMES: usize = 200;
/// The number of blocks of each kind per resource.
const BLOCKS: usize = 5;
/// The maximum ratio of p99 latency with an attack to p99 latency without.
const SLOWER_MAX: u32 = 3;
/// Shorter durations are treated as equal, since they are within one or two scheduler time slices.
const QUANTUM: Duration = Duration::from_millis(5);

/// An attack: many clients on a separate thread repeat the same request.
struct Attack {
    over: Arc<AtomicBool>,
    served: Arc<AtomicUsize>,
    rejected: Arc<AtomicUsize>,
    began: Instant,
    thread: std::thread::JoinHandle<()>,
}

impl Attack {
    /// Starts the attack and waits until it has ramped up.
    async fn new(attacker: &Tenant, queue: Queue) -> Self {
        let (over, served, rejected) =
            (Arc::<AtomicBool>::default(), Arc::<AtomicUsize>::default(), Arc::default());
        let under_way = Arc::<AtomicUsize>::default();
        let counts = [Arc::clone(&under_way), Arc::clone(&served), Arc::clone(&rejected)];
        let (attacker, is_over) = (attacker.clone(), Arc::clone(&over));
        let thread = std::thread::spawn(move || attack(&attacker, queue, &is_over, &counts));
        let attack = Self { over, served, rejected, began: Instant::now(), thread };
        until("the attack", || async {
            let asked = [&under_way, &attack.rejected].map(|count| count.load(Ordering::Relaxed));
            asked.iter().any(|count| *count > HOLDERS / 2).then_some(())
        })
        .await;
        attack
    }

    /// Stops the attack. Returns the served and rejected requests per second.
    fn end(self) -> [f64; 2] {
        let took = self.began.elapsed().as_secs_f64();
        self.over.store(true, Ordering::Relaxed);
        self.thread.join().expect("the thread of the attack");
        [self.served, self.rejected].map(|count| count.load(Ordering::Relaxed) as f64 / took)
    }
}

/// Runs the attacking clients until `over`.
fn attack(attacker: &Tenant, queue: Queue, over: &AtomicBool, counts: &[Arc<AtomicUsize>; 3]) {
    // On Linux, this affects only the calling thread.
    rustix::process::nice(19).expect("a lower priority");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let mut attacker = attacker.clone();
        attacker.api.client = client_at(2);
        let mut clients = tokio::task::JoinSet::new();
        for number in 0..HOLDERS as u32 {
            let (attacker, counts) = (attacker.clone(), counts.clone());
            clients.spawn(async move {
                let [under_way, served, rejected] = counts;
                loop {
                    under_way.fetch_add(1, Ordering::Relaxed);
                    let status = attacker.ask(queue).await.status.as_u16();
                    under_way.fetch_sub(1, Ordering::Relaxed);
                    if matches!(status, 429 | 503) {
                        rejected.fetch_add(1, Ordering::Relaxed);
                        tokio::time::sleep(REST + REST_STEP * number).await;
                    } else {
                        served.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
        while !over.load(Ordering::Relaxed) {
            tokio::time::sleep(PAUSE).await;
        }
        clients.shutdown().await;
    });
}

/// The other organization's latencies, for the attacked request kind and for verifications.
#[derive(Default)]
struct Durations([Vec<Duration>; 2]);

impl Durations {
    /// Repeats the request, with a verification after each. Asserts that all requests succeed.
    async fn measure(&mut self, other: &Tenant, queue: Queue) {
        // On a slow machine, the benchmark outlasts a token.
        let (token, _) = other.api.token(&other.agent, &["a.read"]).await;
        let other = Tenant { token, ..other.clone() };
        let Self([asked, verified]) = self;
        for _ in 0..TIMES {
            let began = Instant::now();
            other.succeed(queue).await;
            asked.push(began.elapsed());
            let began = Instant::now();
            let verdict = other.verify(&[]).await.expect(200);
            verified.push(began.elapsed());
            assert_eq!(verdict["valid"], true, "{verdict}");
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns the 99th percentile of both kinds.
    fn p99(self) -> [Duration; 2] {
        self.0.map(|mut took| {
            took.sort_unstable();
            took[took.len() - 1 - took.len() / 100]
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement: scripts/bench shares"]
async fn an_attack_on_a_queue_slows_another_organization_less_than_threefold() {
    let mut setup = Setup::new(PLAN, KEYLESS_PER_SECOND).await;
    let (attacker, other) = (&setup.attacker, &setup.other);
    attacker.api.post("/v1/policies", &costly_policy(20)).await.expect(201);
    other.succeed(Queue::WebhookTests).await;
    println!("queue: p99 of the same request and of a verification, quiet -> attacked (attack)");
    let mut unfair = Vec::new();
    for queue in QUEUES {
        let (mut quiet, mut disturbed, mut rates) =
            (Durations::default(), Durations::default(), [0.0; 2]);
        for _ in 0..BLOCKS {
            quiet.measure(other, queue).await;
            let attack = Attack::new(attacker, queue).await;
            disturbed.measure(other, queue).await;
            for (sum, rate) in rates.iter_mut().zip(attack.end()) {
                *sum += rate / BLOCKS as f64;
            }
        }
        let (quiet, disturbed, [served, rejected]) = (quiet.p99(), disturbed.p99(), rates);
        let [asked, verified] =
            [0, 1].map(|of| format!("{:.1?} -> {:.1?}", quiet[of], disturbed[of]));
        println!("{queue:?}: {asked}, {verified} ({served:.0}/s served, {rejected:.0}/s rejected)");
        let is_fair = quiet.iter().zip(&disturbed).all(|(q, d)| *d <= SLOWER_MAX * QUANTUM.max(*q));
        if !is_fair {
            unfair.push(queue);
        }
    }
    assert!(unfair.is_empty(), "more than {SLOWER_MAX} times slower: {unfair:?}");
    setup.node.stop();
}
