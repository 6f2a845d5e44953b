//! The audit log over HTTP: every change has an event, and all methods of reading the log agree.

use std::{
    io::Write,
    ops::Range,
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use authrai_api_base::app::Parts;
use authrai_audit::offline::{self, Expected, VerifiedExport};
use authrai_cluster::{Direction, JournalError};
use authrai_core::verify::{View, Views};
use authrai_node::audit::{AuditLog, Records};
use futures_util::{StreamExt, stream::BoxStream};
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TIMEOUT, TestNode, assert_fields, caller_of, text};

/// Returns all events that match `filters`, page by page.
async fn all_events(caller: &Caller, filters: &str) -> Vec<Value> {
    let mut events = Vec::new();
    // `filters` may contain the starting position.
    let (filters, mut after) = match filters.split_once("after_seq=") {
        Some((filters, after)) => (filters, after.parse().expect("a number")),
        None => (filters, 0u64),
    };
    loop {
        let path = format!("/v1/audit?limit=7&after_seq={after}&{filters}");
        let page = caller.get(&path).await.expect(200);
        let data = page["data"].as_array().expect("events").clone();
        assert_eq!(page["has_more"], !page["next_after_seq"].is_null(), "{page}");
        events.extend(data);
        match page["next_after_seq"].as_u64() {
            Some(next) => after = next,
            None => return events,
        }
    }
}

async fn names(caller: &Caller) -> Vec<String> {
    all_events(caller, "").await.iter().map(|event| text(event, "event")).collect()
}

/// Creates two agents with several tokens, so that each filter selects only some events.
async fn history(caller: &Caller) -> (String, String) {
    let (one, other) = (caller.agent("one").await, caller.agent("=other").await);
    for agent in [&one, &other, &one] {
        let (_, id) = caller.token(agent, &["a.read"]).await;
        caller.post("/v1/tokens/revoke", &json!({"token_id": id})).await.expect(200);
        caller.token(agent, &["a.write"]).await;
    }
    (one, other)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_change_has_an_event_and_rejected_requests_have_none() {
    let node = TestNode::start().await;
    let caller = &node.api;
    let agent = caller.agent("subject").await;
    let at = |rest: &str| format!("/v1/agents/{agent}{rest}");
    let (_, token) = caller.token(&agent, &["a.read"]).await;
    let key = json!({"name": "second", "environment": "test"});
    let key = text(&caller.post("/v1/api-keys", &key).await.expect(201), "id");
    let key = format!("/v1/api-keys/{key}");
    let nothing = json!({});
    let patch = |body: Value| (Method::PATCH, at(""), Some(body));
    let post = |path: String, body: Value| (Method::POST, path, Some(body));
    let changes = [
        (patch(json!({"owner": "sales"})), "agent.updated"),
        (post("/v1/tokens/revoke".into(), json!({"token_id": token})), "token.revoked"),
        (post(at("/rotate-key"), nothing.clone()), "agent.key_rotated"),
        (post("/v1/tokens".into(), json!({"agent_id": agent, "scope": ["a"]})), "token.issued"),
        (post(at("/revoke-tokens"), nothing.clone()), "agent.tokens_revoked"),
        (patch(json!({"status": "paused"})), "agent.paused"),
        (patch(json!({"status": "active"})), "agent.activated"),
        ((Method::PATCH, key.clone(), Some(json!({"enabled": false}))), "api_key.updated"),
        (post(format!("{key}/rotate"), nothing.clone()), "api_key.rotated"),
        ((Method::DELETE, key, None), "api_key.deleted"),
        ((Method::DELETE, at(""), None), "agent.revoked"),
    ];
    let mut expected = vec!["api_key.created", "agent.created", "token.issued", "api_key.created"];
    assert_eq!(names(caller).await, expected);
    for ((method, path, body), name) in changes {
        let response = caller.send(method, &path, body.as_ref()).await;
        assert!(response.status.is_success(), "{path}: {}", response.text);
        expected.push(name);
        let happened = names(caller).await;
        assert_eq!(happened, expected, "after {path} {body:?}");
    }

    let token = json!({"agent_id": agent, "scope": ["a.read"]});
    caller.post("/v1/tokens", &token).await.expect_problem(409, "agent_revoked");
    caller.post("/v1/agents", &json!({"name": ""})).await.expect(422);
    caller.with_key(None).post("/v1/agents", &nothing).await.expect(401);
    caller.delete("/v1/agents/agent_00000000000000000000000000").await.expect(404);
    assert_eq!(names(caller).await, expected);
    node.stop().await;
}

type Matches = Box<dyn Fn(&Value) -> bool>;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_and_offsets_select_the_right_events() {
    let node = TestNode::start().await;
    let caller = &node.api;
    let (one, other) = history(caller).await;
    let events = all_events(caller, "").await;
    let key = text(&events[2]["actor"], "id");
    let (token, at) = (text(&events[3], "token_id"), text(&events[9], "at"));
    let is = |field: &'static str, value: &str| {
        let value = value.to_owned();
        Box::new(move |event: &Value| event[field] == value) as Matches
    };
    let cases: [(String, Matches, bool); 9] = [
        ("event=token.issued".into(), is("event", "token.issued"), true),
        ("event=agent.paused".into(), is("event", "agent.paused"), true),
        (format!("agent_id={other}"), is("agent_id", &other), true),
        (
            format!("agent_id={one}&event=token.revoked"),
            Box::new(move |event| event["agent_id"] == one && event["event"] == "token.revoked"),
            true,
        ),
        (format!("token_id={token}"), is("token_id", &token), false),
        (format!("actor={key}"), Box::new(move |event| event["actor"]["id"] == key), true),
        ("actor=setup".into(), Box::new(|event| event["actor"]["id"] == "setup"), true),
        (
            format!("from={at}&event=token.issued"),
            {
                let at = at.clone();
                Box::new(move |event| event["event"] == "token.issued" && text(event, "at") >= at)
            },
            false,
        ),
        (format!("to={at}"), Box::new(move |event| text(event, "at") < at), false),
    ];
    for (filters, matches, counted) in cases {
        let expected: Vec<_> = events.iter().filter(|event| matches(event)).cloned().collect();
        assert_eq!(all_events(caller, &filters).await, expected, "{filters}");
        for offset in 0..=expected.len() {
            let path = format!("/v1/audit?{filters}&limit=1&offset={offset}");
            let page = caller.get(&path).await.expect(200);
            let shown = page["data"].as_array().expect("events");
            assert_eq!(shown.first(), expected.get(offset), "{path}");
            assert_eq!(page["has_more"], offset + 1 < expected.len(), "{path}");
            if counted {
                assert_eq!(page["total"], expected.len(), "{path}");
            }
        }
    }
    for (query, field) in [
        ("event=issued", "event"),
        ("agent_id=x", "agent_id"),
        ("token_id=x", "token_id"),
        ("actor=x", "actor"),
        ("from=yesterday", "from"),
        ("to=1", "to"),
        ("after_seq=-1", "after_seq"),
        ("limit=101", "limit"),
        ("order=newest", "order"),
        ("starting_after=evt_1", "starting_after"),
    ] {
        let problem = caller.get(&format!("/v1/audit?{query}")).await;
        let problem = problem.expect_problem(422, "validation_failed");
        assert_eq!(problem["errors"][0]["field"], field, "{query}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_equals_the_query_and_can_be_verified_offline() {
    let node = TestNode::start().await;
    let caller = &node.api;
    let (one, _) = history(caller).await;
    for filters in ["", &format!("agent_id={one}"), "event=token.issued&after_seq=5", "actor=1"] {
        let events = all_events(caller, filters).await;
        let json = caller.get(&format!("/v1/audit/export?{filters}")).await;
        assert_eq!(json.expect(200), Value::from(events.clone()), "{filters}");
        let csv = caller.get(&format!("/v1/audit/export?format=csv&{filters}")).await;
        assert_eq!(csv.status, 200);
        let mut rows = csv::Reader::from_reader(csv.text.as_bytes());
        let event = |row: csv::StringRecord| serde_json::from_str(&row[row.len() - 1]);
        let texts = rows.records().map(|row| event(row.expect("a row")).expect("JSON"));
        let texts: Vec<Value> = texts.collect();
        let mut unlinked = events;
        for event in &mut unlinked {
            let event = event.as_object_mut().expect("an object");
            event.retain(|field, _| field != "hash" && field != "prev_hash");
        }
        assert_eq!(texts, unlinked, "{filters}");
    }

    let verified = caller.get("/v1/audit/verify").await.expect(200);
    let length = verified["length"].as_u64().expect("a number");
    let head_hash = text(&verified, "head_hash");
    let head = offline::hash_from_hex(&head_hash).expect("a hash");
    assert_eq!(
        verified,
        json!({"ok": true, "first_seq": 1, "length": length, "head_hash": head_hash})
    );
    for (format, kind) in [("json", "application/json"), ("csv", "text/csv")] {
        let export = caller.get(&format!("/v1/audit/export?format={format}")).await;
        assert_eq!(
            crate::api::audit::pruned_log::checkpoint_of(caller, &export).await.size,
            length
        );
        assert!(export.header("content-type").is_some_and(|value| value.starts_with(kind)));
        let disposition = export.header("content-disposition").expect("a file name");
        assert!(disposition.ends_with(&format!(".{format}\"")), "{disposition}");
    }

    let export = caller.get("/v1/audit/export?format=json").await;
    let expected = Expected { head: Some(head), ..Expected::default() };
    let intact = offline::check(export.text.as_bytes(), None, expected).expect("intact");
    assert_eq!(intact, VerifiedExport { length, head, confirmed: Some(length) });
    check_with_the_command(&export.text, &head_hash);
    node.stop().await;
}

/// Runs `authrai audit verify` on a complete export, a tampered one, and a truncated one.
fn check_with_the_command(export: &str, head: &str) {
    let run = |text: &str| {
        let mut child = Command::new(crate::testkit::process::program())
            .args(["audit", "verify", "-", "--head", head])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary");
        // The command may exit before reading all of its input.
        let _ = child.stdin.take().expect("piped").write_all(text.as_bytes());
        let output = child.wait_with_output().expect("an end");
        (output.status.code(), String::from_utf8(output.stderr).expect("text"))
    };
    assert_eq!(run(export), (Some(0), String::new()));
    let (code, message) = run(&export.replacen("agent.created", "agent.creates", 2));
    assert!(code == Some(1) && message.contains("row 2"), "{code:?} {message}");
    let (code, message) = run(&export[..export.len() - 3]);
    assert!(code == Some(1) && message.contains("cut off"), "{code:?} {message}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_reads_only_its_own_chain() {
    let node = TestNode::start().await;
    node.api.agent("mine").await;
    let (_, stranger) = node.tenant("stranger", "live").await;
    let test = node.key("test", &["audit:read"]).await;
    assert_eq!(names(&stranger).await, ["api_key.created"]);
    assert_eq!(names(&test).await, [""; 0]);
    let own = ["api_key.created", "agent.created", "api_key.created"];
    assert_eq!(names(&node.api).await, own, "the live chain contains the creation of the test key");
    let system = names(&node.operator).await;
    for name in ["operator_key.created", "organization.created", "signing_key.registered"] {
        assert!(system.iter().any(|event| event == name), "{name} is not in {system:?}");
    }
    let verified = node.operator.get("/v1/audit/verify").await.expect(200);
    assert_fields(&verified, json!({"ok": true, "length": system.len()}));

    let blind = node.key("live", &["agents:read"]).await;
    for path in ["", "/export", "/verify", "/stream"] {
        let path = format!("/v1/audit{path}");
        blind.get(&path).await.expect_problem(403, "missing_permission");
        node.api.with_key(None).get(&path).await.expect_problem(401, "missing_api_key");
    }
    node.stop().await;
}

/// A stream's events, in arrival order.
pub struct Stream {
    bytes: BoxStream<'static, reqwest::Result<axum::body::Bytes>>,
    text: String,
    /// The data of the latest `names` message.
    pub names: Value,
}

impl Stream {
    pub async fn open(caller: &Caller, query: &str, last_event_id: Option<u64>) -> Self {
        let mut request = caller.request(Method::GET, &format!("/v1/audit/stream{query}"));
        if let Some(id) = last_event_id {
            request = request.header("Last-Event-ID", id.to_string());
        }
        let response = request.send().await.expect("a response");
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        let bytes = response.bytes_stream().boxed();
        let mut stream = Self { bytes, text: String::new(), names: Value::Null };
        let greeting = stream.block().await.expect("the first block");
        assert!(greeting.starts_with(": after "), "{greeting}");
        stream
    }

    /// Returns the next block of lines, or `None` at the end.
    async fn block(&mut self) -> Option<String> {
        loop {
            if let Some((block, rest)) = self.text.split_once("\n\n") {
                let block = block.to_owned();
                self.text = rest.to_owned();
                return Some(block);
            }
            let more = tokio::time::timeout(TIMEOUT, self.bytes.next()).await.expect("in time")?;
            self.text += std::str::from_utf8(&more.expect("bytes")).expect("text");
        }
    }

    /// Returns the next event's id, name and data, or `None` at the end.
    pub async fn event(&mut self) -> Option<(u64, String, Value)> {
        loop {
            let block = self.block().await?;
            let field = |name: &str| {
                let mut lines = block.lines();
                lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
            };
            let Some(data) = field("data") else { continue };
            let id = field("id").and_then(|id| id.parse().ok()).unwrap_or_default();
            let event = field("event").unwrap_or_default().to_owned();
            if event == "names" {
                assert_eq!(field("id"), None, "names must not move the position");
                self.names = serde_json::from_str(data).expect("JSON");
                continue;
            }
            return Some((id, event, serde_json::from_str(data).expect("JSON")));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_stream_has_no_gap() {
    let node = TestNode::start().await;
    let caller = &node.api;
    caller.agent("before").await;
    let mut stream = Stream::open(caller, "", None).await;
    let agent = caller.agent("while open").await;
    let (id, event, data) = stream.event().await.expect("an event");
    assert_eq!((id, event.as_str()), (3, "agent.created"));
    assert_fields(&data, json!({"agent_id": agent, "seq": 3}));
    drop(stream);

    history(caller).await;
    let events = all_events(caller, "after_seq=3").await;
    let mut resumed = Stream::open(caller, "?after_seq=99", Some(3)).await;
    let mut from_place = Stream::open(caller, "?after_seq=3", None).await;
    for expected in &events {
        for stream in [&mut resumed, &mut from_place] {
            let (id, event, data) = stream.event().await.expect("an event");
            assert_eq!(data, *expected);
            assert_eq!((json!(id), json!(event)), (data["seq"].clone(), data["event"].clone()));
        }
    }
    let wrong = [("Last-Event-ID", "third")];
    caller.send_with(Method::GET, "/v1/audit/stream", None, &wrong).await.expect(422);

    let ends = tokio::spawn(async move { resumed.event().await });
    node.stop().await;
    assert_eq!(ends.await.expect("no panic"), None, "a stopped node must end its streams");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_close_when_their_key_is_revoked_and_are_limited_per_organization() {
    let node = TestNode::start().await;
    let reader = node.key("live", &["audit:read"]).await;
    let key = text(&all_events(&node.api, "").await[1]["data"], "api_key_id");
    let mut streams = Vec::new();
    for _ in 0..authrai_node::limits::AUDIT_STREAMS.per_key {
        streams.push(Stream::open(&reader, "", None).await);
    }
    let rejected = reader.get("/v1/audit/stream").await;
    rejected.expect_problem(429, "limit_reached");
    assert!(rejected.header("retry-after").is_some());
    Stream::open(&node.operator, "", None).await;

    node.api.delete(&format!("/v1/api-keys/{key}")).await.expect(200);
    node.api.agent("after the end").await;
    for mut stream in streams {
        assert_eq!(stream.event().await, None, "a deleted key must read no further event");
    }
    Stream::open(&node.api, "", None).await;
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_quiet_stream_is_kept_alive_while_other_chains_grow() {
    let node = TestNode::start().await;
    let mut stream = Stream::open(&node.key("test", &["audit:read"]).await, "", None).await;
    let (path, mut beat) = (format!("/v1/agents/{}", node.api.agent("busy").await), 0);
    let mut beats = tokio::time::interval(Duration::from_millis(500));
    let write = async {
        loop {
            beats.tick().await;
            beat += 1;
            node.api.patch(&path, &json!({"description": beat.to_string()})).await.expect(200);
        }
    };
    tokio::select! {
        block = stream.block() => assert_eq!(block.as_deref(), Some(": alive")),
        () = write => {}
    }
    node.stop().await;
}

/// A journal with one corrupt event.
struct Damaged {
    journal: authrai_cluster::Journal,
    seq: u64,
}

impl Records for Damaged {
    fn first(&self, chain: &[u8]) -> u64 {
        Records::first(&self.journal, chain)
    }

    fn read(
        &self,
        chain: &[u8],
        from: u64,
        max_records: usize,
        max_bytes: usize,
    ) -> Result<Vec<(u64, Vec<u8>)>, JournalError> {
        let mut records = Records::read(&self.journal, chain, from, max_records, max_bytes)?;
        for (_, record) in records.iter_mut().filter(|(seq, _)| *seq == self.seq) {
            record[40] ^= 1;
        }
        Ok(records)
    }

    fn count(&self, chain: &[u8], tag: &[u8], seqs: Range<u64>) -> Result<u64, JournalError> {
        Records::count(&self.journal, chain, tag, seqs)
    }

    fn seqs(
        &self,
        chain: &[u8],
        tag: &[u8],
        seqs: Range<u64>,
        direction: Direction,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<u64>, JournalError> {
        Records::seqs(&self.journal, chain, tag, seqs, direction, skip, limit)
    }
}

/// Serves the API of `node` from a journal in which event `seq` is corrupt.
async fn caller_of_damaged(node: &TestNode, seq: u64) -> Caller {
    let journal = node.server().app().handle.journal();
    let views = Views::default();
    let view = node.server().app().views.without_lease();
    views.publish(View { index: view.index, state: view.state.clone() });
    let audit = AuditLog::new(Arc::new(Damaged { journal, seq }), views, [0; 16], node.folder());
    caller_of(node, Parts { audit, ..Parts::clone(node.server().app()) }).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_event_is_reported_and_never_omitted() {
    let node = TestNode::start().await;
    history(&node.api).await;
    let caller = caller_of_damaged(&node, 5).await;
    for path in ["?offset=3", "?event=token.revoked", "/export", "/export?format=csv"] {
        let problem = caller.get(&format!("/v1/audit{path}")).await;
        let detail = text(&problem.expect_problem(500, "audit_damaged"), "detail");
        assert!(detail.contains("event 5 of the live chain of org_"), "{path}: {detail}");
    }
    caller.get("/v1/audit?limit=4").await.expect(200);
    let verified = caller.get("/v1/audit/verify").await.expect(200);
    assert_fields(&verified, json!({"ok": false, "first_bad_seq": 5}));
    let mut stream = Stream::open(&caller, "?after_seq=3", None).await;
    let (_, event, data) = stream.event().await.expect("an event");
    assert_eq!((event.as_str(), &data["code"]), ("problem", &json!("audit_damaged")));
    assert_eq!(stream.event().await, None);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_that_fails_midway_never_looks_complete() {
    let node = TestNode::start().await;
    let agent = node.api.agent("busy").await;
    for _ in 0..320 {
        node.api.token(&agent, &["a.read"]).await;
    }
    let caller = caller_of_damaged(&node, 300).await;
    for format in ["json", "csv"] {
        let path = format!("/v1/audit/export?format={format}");
        // The connection may break before or after the first chunk.
        let export = caller.try_send(Method::GET, &path, None, &[]);
        let export = tokio::time::timeout(Duration::from_secs(20), export).await;
        export.expect("in time").expect_err("an incomplete export must not look complete");
    }
    node.stop().await;
}
