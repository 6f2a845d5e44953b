//! Clients that race each other's tool calls across all nodes: for one approval, for one budget, and
//! against the revocation of their token.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::World;
use crate::{
    client::{Extra, TTL_S, Written},
    history::{
        Event, Outcome,
        calls::{BUDGET_CENTS, CallEvent, Decision, UNREVIEWED_MAX_CENTS},
    },
};

const TARGET: &str = "https://pay.chaos.test";
const RESOURCE_NAME: &str = "Payments";
/// The tool, and the scope that it needs.
const TOOL: &str = "refund";
/// The number of clients that share a caller's token.
const CLIENTS: usize = 6;
/// The cost of the call that needs an approval. The budget would allow it several times.
const REVIEWED_CENTS: u64 = 3 * UNREVIEWED_MAX_CENTS;
/// How often an attempt is sent if there is no decision.
const SENT_MAX: usize = 3;
/// The pause between a client's calls, and between callers.
const PAUSE_MS: std::ops::Range<u64> = 10..60;
const REST_MS: std::ops::Range<u64> = 1_000..3_000;

/// Returns the resource for the calls. Register it first, because that revokes its earlier tokens.
pub fn resource() -> Value {
    let schema = json!({"properties": {"cents": {"type": "integer"}}, "required": ["cents"]});
    json!({
        "identifier": TARGET, "name": RESOURCE_NAME, "scopes": [{"name": TOOL}],
        "tools": [{"name": TOOL, "scope": TOOL, "input_schema": schema}],
    })
}

/// Returns the call rules that the checker assumes.
pub fn rules() -> [Value; 2] {
    let condition = format!("call.arguments.cents > {UNREVIEWED_MAX_CENTS}");
    [
        json!({
            "effect": "require_approval", "resources": [RESOURCE_NAME], "tools": [TOOL],
            "condition": condition,
        }),
        json!({
            "effect": "throttle", "name": "refunds", "resources": [RESOURCE_NAME], "tools": [TOOL],
            "per": "agent", "cost": "call.arguments.cents", "limit": BUDGET_CENTS, "window_seconds": 86_400,
        }),
    ]
}

/// Runs the three races for one new caller after another.
pub async fn race(world: World, mut rng: fastrand::Rng) {
    let body =
        json!({"name": "reviewer", "environment": "live", "permissions": ["approvals:write"]});
    let reviewer = world.create(&world.api().api_key, "/api-keys", &body, &mut rng).await;
    let Some(reviewer) = reviewer.and_then(|it| it.text("key")) else { return };
    while let Some(caller) = Caller::new(&world, &mut rng).await {
        caller.race_for_approval(&reviewer, &mut rng).await;
        join_all((0..CLIENTS).map(|_| caller.spend(rng.fork()))).await;
        caller.race_revocation(&mut rng).await;
        sleep(Duration::from_millis(rng.u64(REST_MS))).await;
    }
}

/// An agent and its only token. Revoking a signing key can invalidate the token at any time.
struct Caller<'a> {
    world: &'a World,
    number: usize,
    token: String,
}

/// One execution of the tool.
#[derive(Clone, Copy)]
struct Attempt<'a> {
    id: u64,
    cents: u64,
    approval: Option<&'a str>,
}

impl Attempt<'_> {
    fn new(cents: u64) -> Self {
        Self { id: fastrand::u64(..), cents, approval: None }
    }
}

impl<'a> Caller<'a> {
    /// Returns `None` if the load stops first.
    async fn new(world: &'a World, rng: &mut fastrand::Rng) -> Option<Self> {
        let (key, body) = (&world.api().api_key, json!({"name": "caller", "owner": "chaos"}));
        let agent = world.create(key, "/agents", &body, rng).await?.text("id")?;
        let body =
            json!({"agent_id": agent, "scope": [TOOL], "target_service": TARGET, "ttl": TTL_S});
        let token = world.create(key, "/tokens", &body, rng).await?.text("token")?;
        let callers = &mut world.pool().callers;
        callers.push(agent);
        Some(Self { world, number: callers.len() - 1, token })
    }

    /// Gets one approval, which all clients then try to consume. Every other client names it.
    async fn race_for_approval(&self, reviewer: &str, rng: &mut fastrand::Rng) {
        let (world, node) = (self.world, self.world.any_node(rng));
        let pending = self.send(node, Attempt::new(REVIEWED_CENTS)).await;
        let Some(id) = pending.text("approval_id") else { return };
        let (node, path) = (world.any_node(rng), format!("/approvals/{id}/approve"));
        world.post(reviewer, node, &path, &json!({}), &Extra::default()).await;
        let mut nodes = world.nodes();
        rng.shuffle(&mut nodes);
        let approvals = [Some(id.as_str()), None].into_iter().cycle();
        let attempts =
            approvals.map(|approval| Attempt { approval, ..Attempt::new(REVIEWED_CENTS) });
        let requests = nodes.into_iter().cycle().zip(attempts).take(CLIENTS);
        join_all(requests.map(|(node, attempt)| self.send(node, attempt))).await;
    }

    /// Spends smaller and smaller amounts, until not even one cent is left.
    async fn spend(&self, mut rng: fastrand::Rng) {
        let mut most = UNREVIEWED_MAX_CENTS;
        while most > 0 && !self.world.stopped() {
            let attempt = Attempt::new(rng.u64(1..=most));
            match self.decide(attempt, &mut rng).await {
                Decision::Throttled => most = attempt.cents / 2,
                Decision::InvalidToken | Decision::Denied => return,
                Decision::Allowed(_) | Decision::Pending | Decision::Missing => {}
            }
        }
    }

    /// Revokes the token while the clients make calls that cost nothing. Afterward, each client
    /// retries its last admitted attempt and makes a new one.
    async fn race_revocation(&self, rng: &mut fastrand::Rng) {
        let (world, is_over) = (self.world, AtomicBool::new(false));
        let clients: Vec<_> = (0..CLIENTS).map(|_| self.call_until(&is_over, rng.fork())).collect();
        let revoke = async {
            sleep(Duration::from_millis(rng.u64(PAUSE_MS))).await;
            let (key, body) = (&world.api().api_key, json!({"token": self.token}));
            if world.create(key, "/tokens/revoke", &body, rng).await.is_some() {
                self.record(CallEvent::Revoked { at: world.recorder().now() });
            }
            is_over.store(true, Ordering::Relaxed);
        };
        tokio::join!(join_all(clients), revoke);
    }

    async fn call_until(&self, is_over: &AtomicBool, mut rng: fastrand::Rng) {
        let mut admitted = None;
        while !is_over.load(Ordering::Relaxed) {
            let attempt = Attempt::new(0);
            if let Decision::Allowed(_) = self.decide(attempt, &mut rng).await {
                admitted = Some(attempt);
            }
        }
        for attempt in [admitted, Some(Attempt::new(0))].into_iter().flatten() {
            self.send(self.world.any_node(&mut rng), attempt).await;
        }
    }

    /// Sends an attempt to any node, and retries it if there is no decision.
    async fn decide(&self, attempt: Attempt<'_>, rng: &mut fastrand::Rng) -> Decision {
        for _ in 0..SENT_MAX {
            sleep(Duration::from_millis(rng.u64(PAUSE_MS))).await;
            match decision(&self.send(self.world.any_node(rng), attempt).await) {
                Decision::Missing => {}
                decided => return decided,
            }
        }
        Decision::Missing
    }

    async fn send(&self, node: u64, Attempt { id, cents, approval }: Attempt<'_>) -> Written {
        let body = json!({
            "tool": TOOL, "arguments": {"cents": cents}, "target_service": TARGET,
            "required_scope": [TOOL], "attempt_id": format!("{id:016x}"), "approval_id": approval,
            "organization_id": self.world.api().organization, "environment": "live",
        });
        let from = self.world.recorder().now();
        let written = self.world.post(&self.token, node, "/calls", &body, &Extra::default()).await;
        let (span, decision) = (self.world.recorder().since(from), decision(&written));
        self.record(CallEvent::Sent { node, span, attempt: id, cents, decision });
        written
    }

    fn record(&self, what: CallEvent) {
        self.world.recorder().record(Event::Call { caller: self.number, what });
    }
}

fn decision(written: &Written) -> Decision {
    match (written.outcome, written.body["decision"].as_str()) {
        // No event has the number 0, so the checker reports a missing `seq`.
        (Outcome::Done, Some("allowed")) => {
            Decision::Allowed(written.body["seq"].as_u64().unwrap_or(0))
        }
        (Outcome::Done, Some("throttled")) => Decision::Throttled,
        (Outcome::Done, Some("pending")) => Decision::Pending,
        (Outcome::Done, _) => Decision::Denied,
        _ if written.code == "invalid_token" => Decision::InvalidToken,
        _ => Decision::Missing,
    }
}
