//! Runs each row of `docs/sizing.md` in virtual time, with the commands that our SDKs cause. Rates
//! and capacities are scaled down alike.

use std::{collections::VecDeque, mem};

use authrai_core::{
    Action, Actor, Hash, Millis, Tick,
    approval::Approve,
    audit::{Retention, SetAuditSettings},
    capacity::{Capacity, DiskLevel, Hardware, ReportHardware, SetCapacity},
    id::Environment,
    idempotency::IdempotencyClaim,
    policy::{PolicyDecision, RuleRef},
    reply::Outcome,
    testing::{audit_samples::*, call_samples::*, people_samples::*, samples::*, world::*},
    token::{DenyToken, IssueToken, RequestRef, SignedRequest},
};
use authrai_secrets::ReplayKey;
use authrai_token::Signer;

use super::*;

const GUIDE: &str = include_str!("../../../../../docs/sizing.md");
const DAY_S: u64 = 86_400;
const REVIEWER: Actor = Actor::ApiKey(authrai_core::id::ApiKeyId::from_ulid(5));

#[derive(Debug, Clone, Copy)]
struct Row {
    per_second: u64,
    ttl_s: u64,
    retention_s: u64,
    memory_bytes: u64,
    disk_bytes: u64,
    share_percent: u64,
}

/// Parses a cell such as `5 minutes`, in seconds, bytes or as a plain number.
fn quantity(cell: &str) -> u64 {
    let cell = cell.trim().replace(',', "");
    let digits = cell.find(|c: char| !c.is_ascii_digit()).expect("a unit");
    let (number, unit) = cell.split_at(digits);
    let factor = match unit.trim() {
        "/s" | "%" => 1,
        "minutes" => 60,
        "day" | "days" => DAY_S,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "GB" => 1_000_000_000,
        other => panic!("unknown unit {other}"),
    };
    number.parse::<u64>().expect("a number") * factor
}

fn rows() -> Vec<Row> {
    let lines = GUIDE.lines().filter(|line| line.starts_with('|') && line.contains("/s |"));
    let rows = lines.map(|line| {
        let cells: Vec<_> = line.trim_matches('|').split('|').map(quantity).collect();
        let [per_second, ttl_s, retention_s, memory_bytes, disk_bytes, share_percent] = cells[..]
        else {
            panic!("a row has six cells: {line}");
        };
        Row { per_second, ttl_s, retention_s, memory_bytes, disk_bytes, share_percent }
    });
    rows.collect()
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Traffic {
    /// `POST /v1/tokens` with an `Idempotency-Key`.
    Tokens,
    /// The token endpoint, with a client assertion that lasts a minute.
    OAuth,
    Calls,
    /// Like `Tokens`, but a reviewer approves each one.
    Approvals,
}

/// A cluster that is `scale` times smaller than its row.
struct Run {
    row: Row,
    scale: u64,
    machine: AuthMachine,
    at: Millis,
    last_id: u128,
    /// When each retained audit event was written.
    events: VecDeque<Millis>,
}

impl Run {
    fn new(row: Row, scale: u64, traffic: Traffic, agents: u8) -> Self {
        let machine = AuthMachine { state: World::with_people().state, ..AuthMachine::default() };
        let mut run = Self { row, scale, machine, at: T0, last_id: 1_000, events: VecDeque::new() };

        let retention = Some(Retention::Seconds(row.retention_s));
        run.send(&command(
            OPERATOR,
            SetAuditSettings { retention, ..audit_settings(false) }.into(),
        ));
        run.send(&command(OPERATOR, new_key(5, 1, Environment::Live).into()));
        for n in 10..10 + agents {
            run.send(&command(ALICE, new_agent(n).into()));
        }
        if traffic == Traffic::Approvals {
            run.send(&command(ALICE, new_policy(1, vec![approval_rule()]).into()));
        }

        // Agents and organizations do not shrink with the scale, so the capacity has a floor.
        let voters = [(1, run.hardware(1))].into();
        let capacity = Capacity { voters, ..Capacity::default() }.memory_bytes();
        let memory_bytes = Some(Some((capacity / scale).max(2 << 20)));
        run.send(&command(OPERATOR, SetCapacity { memory_bytes, disk_bytes_per_day: None }.into()));
        run.events.clear();
        run
    }

    /// Returns what a voter would report, with the disk usage that the guide predicts.
    fn hardware(&self, scale: u64) -> Hardware {
        let Row { per_second, ttl_s, memory_bytes, disk_bytes, .. } = self.row;
        let events = self.events.len() as u64 * self.scale;
        let used = events * 200 + per_second * (ttl_s + 60) * 2_700 + 500_000_000;
        let disk_level = if used < disk_bytes / 2 { DiskLevel::Ample } else { DiskLevel::HalfFull };
        Hardware { memory_bytes, disk_bytes: disk_bytes / scale, disk_level }
    }

    #[track_caller]
    fn send(&mut self, command: &Command) -> Outcome {
        let position = LogPosition { index: 1, at_ms: self.at };
        let Applied { mut reply, records } = self.machine.apply(position, vec![command.clone()]);
        self.events.extend(records.iter().map(|_| self.at));

        match reply.remove(0) {
            Err(rejection) | Ok(Outcome::Rejected(rejection)) => {
                panic!("{:?} after {} s: {rejection:?}", self.row, (self.at - T0) / 1000)
            }
            Ok(outcome) => outcome,
        }
    }

    /// Builds something from the current state, with the helpers of [`World`].
    fn build<T>(&mut self, build: impl FnOnce(&World) -> T) -> T {
        let world = World { state: mem::take(&mut self.machine.state) }.at(self.at);
        let built = build(&world);
        self.machine.state = world.state;
        built
    }

    fn new_token(&mut self, of: u128, decision: PolicyDecision) -> IssueToken {
        self.last_id += 1;
        let token = new_token(self.last_id, of, self.at / 1000, self.row.ttl_s);
        let evaluation = self.build(|world| world.evaluate(of, Vec::new(), decision));
        IssueToken { evaluation, ..token }.with(|request| request.target_service = SERVICE.into())
    }

    fn unique(&self) -> Hash {
        let mut hash = [0; 32];
        hash[..16].copy_from_slice(&self.last_id.to_be_bytes());
        hash
    }

    /// Issues a token with an `Idempotency-Key`, sealing the real JWT.
    fn issue_idempotently(&mut self, token: IssueToken) {
        let parties =
            RequestRef::Token(&token.request).parties(&self.machine.state).expect("an agent");
        let claims = token.request.claims(&parties, token.id, token.issued_at, &[0; 16]);
        let jwt =
            Signer::new(&sig(1).to_string(), &[0; 32]).sign(Environment::Live.prefix(), &claims);

        let record = self.unique();
        let sealed = ReplayKey::derive("key", record).seal(jwt.as_bytes());
        let idempotency = Some(IdempotencyClaim { record, request: record, sealed });
        let outcome = self.send(&Command { idempotency, ..command(ALICE, token.into()) });
        assert!(matches!(outcome, Outcome::TokenIssued(_)), "{outcome:?}");
    }

    fn issue_with_assertion(&mut self, of: u128) {
        let token = self.new_token(of, PolicyDecision::Allow(None));
        let created_s = self.at / 1000;
        let signed = SignedRequest {
            key_epoch: 0,
            created_s,
            expires_s: Some(created_s + 60),
            nonce: self.unique(),
        };
        self.send(&by_holder(token.with(|request| request.signed = Some(signed))));
    }

    fn call(&mut self, of: u128) {
        let live = self
            .machine
            .state
            .live_tokens(ALICE_TENANT, self.at / 1000)
            .find(|token| token.live.agent == agent(of))
            .map(|token| token.live.id);
        let bearer = match live {
            Some(id) => u128::from_be_bytes(id.0),
            None => {
                self.issue_with_assertion(of);
                self.last_id
            }
        };

        self.last_id += 1;
        let n = self.last_id;
        let attempt = self.unique();
        let call = self.build(|world| world.call(n, bearer));
        let outcome = self.send(&by_caller(call.with(|request| request.attempt = attempt)));
        assert!(matches!(outcome, Outcome::CallAdmitted(_)), "{outcome:?}");
    }

    fn issue_with_approval(&mut self, of: u128) {
        let rule = RuleRef { policy: pol(1), rule: 0 };
        let token = self.new_token(of, PolicyDecision::RequireApproval(rule.into()));
        let pending = DenyToken {
            request: token.request.clone(),
            ..deny_token(self.last_id, of, token.evaluation.clone())
        };
        let id = pending.id;

        self.send(&command(ALICE, pending.into()));
        self.send(&command(REVIEWER, Approve::new(id).into()));
        self.issue_idempotently(token.with(|request| request.approval = Some(id)));
    }

    /// Sends requests for `seconds`, at the row's rate of audit events.
    fn run(&mut self, traffic: Traffic, agents: u8, seconds: u64) {
        for of in (10..10 + u128::from(agents)).cycle() {
            let before = self.events.len();
            match traffic {
                Traffic::Tokens => {
                    let token = self.new_token(of, PolicyDecision::Allow(None));
                    self.issue_idempotently(token);
                }
                Traffic::OAuth => self.issue_with_assertion(of),
                Traffic::Calls => self.call(of),
                Traffic::Approvals => self.issue_with_approval(of),
            }

            let written = (self.events.len() - before) as u64;
            let next = self.at + written * self.scale * 1000 / self.row.per_second;
            if next > T0 + seconds * 1000 {
                return;
            }
            self.advance_to(next);
        }
    }

    /// Does a node's upkeep: removes what has expired, and reports the disk.
    fn advance_to(&mut self, at: Millis) {
        self.at = at;
        while self.machine.state.is_tick_due(at) {
            self.send(&command(NODE, Tick.into()));
        }
        while self
            .events
            .pop_front_if(|written| *written + self.row.retention_s * 1000 < at)
            .is_some()
        {}

        let hardware = self.hardware(self.scale);
        assert_eq!(hardware.disk_level, DiskLevel::Ample, "{:?}", self.row);
        self.send(&command(NODE, Action::from(ReportHardware { hardware, departed: None })));
    }
}

const TRAFFIC: [Traffic; 4] = [Traffic::Tokens, Traffic::OAuth, Traffic::Calls, Traffic::Approvals];

#[tier::extended]
#[test]
fn each_row_holds_its_tokens_without_a_warning() {
    assert_eq!(rows().len(), 4);
    for row in rows() {
        // About 300 records are held at a time.
        let held_s = row.ttl_s + 60;
        let scale = row.per_second * held_s / 300;

        for (traffic, agents) in
            TRAFFIC.into_iter().flat_map(|traffic| [(traffic, 1), (traffic, 50)])
        {
            let mut run = Run::new(row, scale, traffic, agents);
            run.run(traffic, agents, held_s * 5 / 4);

            let limits = run.machine.state.fullest_limits(run.at);
            assert!(
                limits.values().all(|usage| usage.percent < 80),
                "{row:?} {traffic:?} {limits:?}"
            );
            if traffic == Traffic::Tokens && agents == 1 {
                let percent = limits["memory"].percent;
                assert!(percent.abs_diff(row.share_percent) <= 3, "{row:?}: {percent}%");
            }
        }
    }
}

#[tier::extended]
#[test]
fn each_row_runs_past_its_retention() {
    for row in rows() {
        // About 300 events are retained at a time.
        let scale = row.per_second * row.retention_s / 300;

        for (traffic, agents) in
            TRAFFIC.into_iter().flat_map(|traffic| [(traffic, 1), (traffic, 50)])
        {
            Run::new(row, scale, traffic, agents).run(traffic, agents, row.retention_s + DAY_S);
        }
    }
}
