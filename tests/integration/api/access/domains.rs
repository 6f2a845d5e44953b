//! Domain verification, against the mock DNS server.

use serde_json::{Value, json};

use crate::testkit::{
    clock::{Clock, DAY},
    dns::{DnsServer, Mode},
    harness::{Caller, TestNode, TestResponse, as_own_resource, assert_fields, text, until_true},
};

const RECORD: &str = "_authrai-challenge.acme.example";

async fn start(dns: &DnsServer) -> TestNode {
    start_with(dns, "1000").await
}

async fn start_with(dns: &DnsServer, timeout_ms: &str) -> TestNode {
    let servers = dns.setting();
    let settings = [("dns.servers", servers.as_str()), ("dns.timeout_ms", timeout_ms)];
    TestNode::start_with(&settings).await
}

async fn add(api: &Caller, name: &str) -> Value {
    api.post("/v1/domains", &json!({"domain": name})).await.expect(201)
}

async fn check(api: &Caller, domain: &Value) -> TestResponse {
    let path = format!("/v1/domains/{}/verify", text(domain, "id"));
    api.send(reqwest::Method::POST, &path, None).await
}

async fn get(api: &Caller, domain: &Value) -> Value {
    api.get(&format!("/v1/domains/{}", text(domain, "id"))).await.expect(200)
}

fn value(domain: &Value) -> String {
    text(&domain["txt_record"], "value")
}

/// Adds `acme.example`, publishes its record, and verifies the domain.
async fn verified(api: &Caller, dns: &DnsServer) -> Value {
    let domain = add(api, "acme.example").await;
    dns.set(RECORD, &[&value(&domain)]);
    let response = check(api, &domain).await.expect(200);
    assert_eq!(response["status"], "verified", "{response}");
    response
}

#[tokio::test]
async fn a_domain_is_pending_until_its_record_is_found() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let domain = add(&node.api, "ACME.Example.").await;
    assert_fields(&domain["txt_record"], json!({"name": RECORD, "type": "TXT"}));
    let secret = value(&domain);
    let secret = secret.strip_prefix("authrai-verification=").expect("a challenge");
    assert_eq!(secret.len(), 43, "the length of 32 bytes in base64url");
    assert_fields(&domain, json!({"domain": "acme.example", "status": "pending", "seen": null}));
    assert_fields(&domain, json!({"last_checked_at": null, "verified_at": null, "lost_at": null}));
    assert_eq!(get(&node.api, &domain).await, domain);

    dns.set(RECORD, &["v=spf1 -all", &value(&domain)]);
    let response = check(&node.api, &domain).await;
    assert!(response.header("authrai-log-index").is_some());
    let response = response.expect(200);
    let seen = [value(&domain), "v=spf1 -all".to_owned()];
    assert_fields(&response, json!({"status": "verified", "seen": seen}));
    assert!(response["verified_at"].is_string() && response["last_checked_at"].is_string());
    assert_eq!(get(&node.api, &domain).await, response);

    let again = check(&node.api, &domain).await.expect(200);
    assert_fields(&again, json!({"status": "verified", "verified_at": response["verified_at"]}));
    assert_eq!(dns.query_count(RECORD), 2, "each check must send a new query");
    for event in ["domain.created", "domain.verified"] {
        let recorded = node.api.events(event).await;
        assert_eq!(recorded.len(), 1, "{event}");
        let data = json!({"domain": "acme.example", "domain_id": domain["id"]});
        assert_fields(&recorded[0]["data"], data);
    }
    node.stop().await;
}

#[tokio::test]
async fn an_unsuccessful_check_reports_the_records_it_found() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let domain = add(&node.api, "acme.example").await;
    let seen = async || {
        let response = check(&node.api, &domain).await.expect(200);
        assert_fields(&response, json!({"status": "failed", "verified_at": null}));
        response["seen"].clone()
    };
    assert_eq!(seen().await, json!(["NXDOMAIN: the name does not exist"]));
    dns.set(RECORD, &[]);
    assert_eq!(seen().await, json!(["NOERROR: the name exists and has no TXT record"]));
    let cut = &value(&domain)[..60];
    let spaced = format!(" {}", value(&domain));
    for wrong in ["authrai-verification=x", cut, &spaced, &value(&domain).to_uppercase()] {
        dns.set(RECORD, &[wrong]);
        assert_eq!(seen().await, json!([wrong]));
    }
    dns.set_strings(RECORD, vec![vec![vec![0xff, 0, b'a'], vec![b'b'; 255]]]);
    let shown = seen().await;
    assert_eq!(shown, json!([format!("\u{fffd}\u{fffd}a{}", "b".repeat(252))]));
    let many: Vec<String> = (0..50).map(|number| format!("record {number}")).collect();
    dns.set(RECORD, &many.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(seen().await.as_array().map(Vec::len), Some(8));
    dns.set("acme.example", &[&value(&domain)]);
    dns.remove(RECORD);
    assert_eq!(seen().await, json!(["NXDOMAIN: the name does not exist"]));

    let recorded = node.api.events("domain.failed").await;
    assert_eq!(recorded.len(), 1, "only the first failure must create an event");
    assert_eq!(recorded[0]["data"]["seen"], json!(["NXDOMAIN: the name does not exist"]));
    dns.set(RECORD, &[&value(&domain)]);
    assert_eq!(check(&node.api, &domain).await.expect(200)["status"], "verified");
    node.stop().await;
}

#[tokio::test]
async fn records_in_several_strings_behind_an_alias_or_over_tcp_are_found() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let verifies = async |name: &str, publish: &dyn Fn(&str, &str)| {
        let domain = add(&node.api, name).await;
        publish(&text(&domain["txt_record"], "name"), &value(&domain));
        let response = check(&node.api, &domain).await.expect(200);
        assert_eq!(response["status"], "verified", "{response}");
    };
    let bytes = |text: &str| text.as_bytes().to_vec();
    verifies("pieces.example", &|name, value| {
        dns.set_strings(name, vec![vec![bytes(&value[..9]), bytes(&value[9..])]]);
    })
    .await;
    verifies("alias.example", &|name, value| {
        dns.alias(name, "elsewhere.provider.example");
        dns.set("elsewhere.provider.example", &[value]);
    })
    .await;
    dns.set_mode(Mode::Truncates);
    verifies("tcp.example", &|name, value| {
        let others = (0..60).map(|number| format!("{number} {}", "x".repeat(200)));
        let mut records: Vec<_> = others.map(|text| vec![bytes(&text)]).collect();
        records.push(vec![bytes(value)]);
        dns.set_strings(name, records);
    })
    .await;
    node.stop().await;
}

#[tokio::test]
async fn an_unavailable_dns_server_is_a_502_and_changes_nothing() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let domain = verified(&node.api, &dns).await;
    let servers = dns.setting();
    for (mode, expected) in [(Mode::Fails, "SERVFAIL"), (Mode::Silent, "did not respond in time")] {
        dns.set_mode(mode);
        let problem = check(&node.api, &domain).await.expect_problem(502, "dns_failed");
        let detail = text(&problem, "detail");
        assert!(detail.contains(expected), "{detail}");
        // The configured DNS server's address appears only in the log.
        let (host, port) = servers.rsplit_once(':').expect("a port");
        assert!(!detail.contains(host) && !detail.contains(port), "{detail}");
        assert_eq!(get(&node.api, &domain).await, domain);
    }
    drop(dns);
    let problem = check(&node.api, &domain).await.expect_problem(502, "dns_failed");
    assert!(!text(&problem, "detail").contains("127.0.0.1"), "{problem}");
    assert_eq!(get(&node.api, &domain).await, domain);
    assert_eq!(node.api.events("domain.lost").await.len(), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_organizations_domain_checks_do_not_block_others() {
    let dns = DnsServer::start().await;
    let node = start_with(&dns, "10000").await;
    let (_, other) = node.tenant("Other", "live").await;
    let (ours, theirs) = (add(&node.api, "acme.example").await, add(&other, "b.example").await);
    dns.set_mode(Mode::Silent);
    let mut waiting = Vec::new();
    for number in 0..authrai_node::limits::DOMAIN_CHECKS.per_key {
        let (api, domain) = (node.api.clone(), add(&node.api, &format!("{number}.example")).await);
        let record = text(&domain["txt_record"], "name");
        waiting.push(tokio::spawn(async move { check(&api, &domain).await }));
        until_true("the start of the check", async || dns.query_count(&record) > 0).await;
    }
    let response = check(&node.api, &ours).await;
    response.expect_problem(429, "limit_reached");
    assert!(response.header("retry-after").is_some());
    dns.set_mode(Mode::Answers);
    assert_eq!(check(&other, &theirs).await.expect(200)["status"], "failed");
    for check in waiting {
        let response = check.await.expect("a response");
        assert!(matches!(response.status.as_u16(), 200 | 502), "{}", response.text);
    }
    check(&node.api, &ours).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn a_later_dns_server_is_not_queried_while_the_first_responds() {
    let private = DnsServer::start().await;
    let public = DnsServer::start().await;
    let servers = format!("{},{}", private.setting(), public.setting());
    let node = TestNode::start_with(&[("dns.servers", &servers)]).await;
    verified(&node.api, &private).await;
    assert_eq!(public.query_count(RECORD), 0);
    node.stop().await;
}

#[tokio::test]
async fn the_next_dns_server_is_queried_when_one_times_out() {
    let (silent, failing, good) =
        (DnsServer::start().await, DnsServer::start().await, DnsServer::start().await);
    silent.set_mode(Mode::Silent);
    failing.set_mode(Mode::Fails);
    let port = good.address.port();
    let servers = format!("{},{}, localhost:{port}", silent.setting(), failing.setting());
    let settings = [("dns.servers", servers.as_str()), ("dns.timeout_ms", "2000")];
    let node = TestNode::start_with(&settings).await;
    verified(&node.api, &good).await;
    node.stop().await;
}

#[tokio::test]
async fn a_domain_without_its_record_is_unverified_until_the_record_returns() {
    let Some(clock) = Clock::own() else { return };
    let dns = DnsServer::start().await;
    let node = start_with(&dns, "500").await;
    let domain = verified(&node.api, &dns).await;
    let never = add(&node.api, "never.example").await;
    let has_status = async |status: &str| {
        let has_changed = async || get(&node.api, &domain).await["status"] == status;
        clock.run_until(DAY, status, has_changed).await;
        get(&node.api, &domain).await
    };
    let checked_again = async || {
        let before = dns.query_count(RECORD);
        clock.run_until(DAY, "another check", async || dns.query_count(RECORD) > before + 1).await;
    };
    checked_again().await;
    for mode in [Mode::Fails, Mode::Silent] {
        dns.set_mode(mode);
        checked_again().await;
        assert_eq!(get(&node.api, &domain).await["status"], "verified", "{mode:?}");
    }
    assert_eq!(node.api.events("domain.verified").await.len(), 1);

    dns.set_mode(Mode::Answers);
    dns.remove(RECORD);
    let lost = has_status("failed").await;
    assert_eq!(lost["seen"], json!(["NXDOMAIN: the name does not exist"]));
    assert!(lost["lost_at"].is_string() && lost["verified_at"].is_null(), "{lost}");
    let recorded = node.api.events("domain.lost").await;
    assert_eq!((recorded.len(), &recorded[0]["actor"]["type"]), (1, &json!("node")));
    assert_eq!(recorded[0]["data"]["domain_id"], domain["id"]);

    dns.set(RECORD, &[&value(&domain)]);
    let back = has_status("verified").await;
    assert!(back["lost_at"].is_null() && back["verified_at"].is_string(), "{back}");
    assert_eq!(node.api.events("domain.verified").await.len(), 2);
    assert_eq!(get(&node.api, &never).await, never, "a domain that was never verified");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_domain_is_verified_for_one_organization_at_a_time() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let (_, other) = node.tenant("Other", "live").await;
    let (ours, theirs) = (add(&node.api, "acme.example").await, add(&other, "acme.example").await);
    assert_ne!(value(&ours), value(&theirs));
    dns.set(RECORD, &[&value(&ours), &value(&theirs)]);
    let racing = (0..4).flat_map(|_| [check(&node.api, &ours), check(&other, &theirs)]);
    for response in futures_util::future::join_all(racing).await {
        assert!(matches!(response.status.as_u16(), 200 | 409), "{}", response.text);
    }
    let statuses =
        [get(&node.api, &ours).await, get(&other, &theirs).await].map(|d| text(&d, "status"));
    let holders = statuses.iter().filter(|status| *status == "verified").count();
    assert_eq!(holders, 1, "{statuses:?}");

    let we_hold = statuses[0] == "verified";
    let (holder, held) = if we_hold { (&node.api, &ours) } else { (&other, &theirs) };
    let (loser, wanted) = if we_hold { (&other, &theirs) } else { (&node.api, &ours) };
    let problem = check(loser, wanted).await.expect_problem(409, "domain_taken");
    assert!(text(&problem, "detail").contains("another organization"), "{problem}");
    assert_eq!(get(loser, wanted).await["status"], "pending");

    // Deleting the domain frees its name.
    holder.delete(&format!("/v1/domains/{}", text(held, "id"))).await.expect(200);
    assert_eq!(check(loser, wanted).await.expect(200)["status"], "verified");
    loser.delete(&format!("/v1/domains/{}", text(wanted, "id"))).await.expect(200);

    // A lost domain cannot be reclaimed while another organization holds it.
    let ours = verified(&node.api, &dns).await;
    let theirs = add(&other, "acme.example").await;
    dns.set(RECORD, &[&value(&theirs)]);
    check(&other, &theirs).await.expect_problem(409, "domain_taken");
    assert_eq!(check(&node.api, &ours).await.expect(200)["status"], "failed");
    assert_eq!(check(&other, &theirs).await.expect(200)["status"], "verified");
    dns.set(RECORD, &[&value(&theirs), &value(&ours)]);
    check(&node.api, &ours).await.expect_problem(409, "domain_taken");
    dns.remove(RECORD);
    assert_eq!(check(&other, &theirs).await.expect(200)["status"], "failed");
    dns.set(RECORD, &[&value(&ours)]);
    assert_eq!(check(&node.api, &ours).await.expect(200)["status"], "verified");
    node.stop().await;
}

#[tokio::test]
async fn only_a_domains_owner_registers_its_resources_and_gets_oauth_tokens_for_them() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    verified(&node.api, &dns).await;
    let (organization, other) = node.tenant("Other", "live").await;
    let issuer_of_other = format!("/o/{organization}/live");
    for (api, issuer, url, is_allowed) in [
        (&node.api, "", "https://mcp.acme.example/mcp", true),
        (&other, &issuer_of_other, "https://mcp.acme.example/mcp", false),
        (&other, &issuer_of_other, "https://ACME.example.:443", false),
        (&other, &issuer_of_other, "https://notacme.example", true),
    ] {
        let agent = json!({"name": "a", "owner": "tests", "allowed_scope": ["a"]});
        let agent = api.post("/v1/agents", &agent).await.expect(201);
        for parameter in ["resource", "audience"] {
            let path = format!("{issuer}/oauth/token");
            let request = api.with_key(None).request(reqwest::Method::POST, &path);
            let request = request.basic_auth(text(&agent, "id"), Some(text(&agent, "secret_key")));
            let form = format!("grant_type=client_credentials&scope=a&{parameter}={url}");
            let response = TestResponse::to(request.body(form)).await.expect("a response");
            let expected = (!is_allowed).then_some("invalid_target");
            assert_eq!(response.json()["error"].as_str(), expected, "{parameter}={url}");
        }
        // An API key can get tokens for other organizations' resources.
        let token = json!({"agent_id": agent["id"], "scope": ["a"], "target_service": url});
        api.post("/v1/tokens", &token).await.expect(201);
        let resource = json!({"identifier": url, "name": "service", "scopes": [{"name": "a"}]});
        api.post("/v1/resources", &resource).await.expect(if is_allowed { 201 } else { 422 });
    }
    node.stop().await;
}

#[tokio::test]
async fn token_verifications_show_the_organizations_verified_domains() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let agent = node.api.agent("a").await;
    let (token, _) = node.api.token(&agent, &["a"]).await;
    let (_, other) = node.tenant("Other", "live").await;
    let stranger = other.agent("b").await;
    let (foreign, _) = other.token(&stranger, &["a"]).await;
    let anybody = node.api.with_key(None);
    let shown = async || {
        let one = anybody.post("/v1/tokens/verify", &json!({"token": token})).await.expect(200);
        let batch = json!({"tokens": [token, as_own_resource(&foreign)]});
        let batch = anybody.post("/v1/tokens/verify/batch", &batch).await.expect(200);
        assert_eq!(batch["results"][0]["verified_domains"], one["verified_domains"]);
        assert_fields(&batch["results"][1], json!({"verified_domains": []}));
        one["verified_domains"].clone()
    };
    assert_eq!(shown().await, json!([]));
    let domain = verified(&node.api, &dns).await;
    add(&node.api, "pending.example").await;
    assert_eq!(shown().await, json!(["acme.example"]));
    let first = add(&node.api, "aaa.example").await;
    dns.set("_authrai-challenge.aaa.example", &[&value(&first)]);
    check(&node.api, &first).await.expect(200);
    assert_eq!(shown().await, json!(["aaa.example", "acme.example"]));
    dns.remove(RECORD);
    check(&node.api, &domain).await.expect(200);
    assert_eq!(shown().await, json!(["aaa.example"]));
    node.api.delete(&format!("/v1/domains/{}", text(&first, "id"))).await.expect(200);
    assert_eq!(shown().await, json!([]));
    node.stop().await;
}

#[tokio::test]
async fn domains_can_be_listed_and_deleted_and_are_unique() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let mut made = Vec::new();
    for name in ["a.example", "b.example", "bücher.example"] {
        made.push(add(&node.api, name).await);
    }
    assert_eq!(made[2]["domain"], "xn--bcher-kva.example");
    let page = node.api.get("/v1/domains?limit=2").await.expect(200);
    assert_fields(&page, json!({"total": 3, "has_more": true}));
    assert_eq!(page["data"], json!([made[2], made[1]]), "the newest domain must come first");
    for name in ["A.example", "xn--bcher-kva.example."] {
        let twice = node.api.post("/v1/domains", &json!({"domain": name})).await;
        twice.expect_problem(409, "domain_exists");
    }
    for bad in ["localhost", "192.0.2.1", "*.a.example", "https://a.example/", ""] {
        let response = node.api.post("/v1/domains", &json!({"domain": bad})).await;
        let problem = response.expect_problem(422, "validation_failed");
        assert_eq!(problem["errors"][0]["field"], "domain", "{bad}");
    }
    let path = format!("/v1/domains/{}", text(&made[0], "id"));
    let gone = node.api.delete(&path).await.expect(200);
    assert_eq!(gone, json!({"id": made[0]["id"], "deleted": true}));
    node.api.delete(&path).await.expect_problem(404, "not_found");
    check(&node.api, &made[0]).await.expect_problem(404, "not_found");
    let again = add(&node.api, "a.example").await;
    assert_ne!(value(&again), value(&made[0]), "the challenge must be new");
    assert_eq!(node.api.events("domain.deleted").await.len(), 1);
    node.stop().await;
}

#[tokio::test]
async fn domains_belong_to_both_environments_of_one_organization_and_survive_a_restart() {
    let dns = DnsServer::start().await;
    let node = start(&dns).await;
    let test = node.key("test", &["domains:read", "domains:write", "audit:read"]).await;
    let domain = verified(&node.api, &dns).await;
    assert_eq!(get(&test, &domain).await, domain);
    let of_test = format!("/v1/domains/{}", text(&domain, "id"));
    for rejected in [
        test.post("/v1/domains", &json!({"domain": "b.example"})).await,
        test.delete(&of_test).await,
        check(&test, &domain).await,
    ] {
        rejected.expect_problem(403, "wrong_kind_of_key");
    }
    assert_eq!(node.api.get("/v1/domains").await.expect(200)["total"], 1);
    let domain = check(&node.api, &domain).await.expect(200);
    assert_eq!(domain["status"], "verified");
    let node = node.restart().await;
    assert_eq!(get(&node.api, &domain).await, domain, "after a restart");
    let test = node.api.with_key(test.key.as_deref());
    for (api, count, chain) in [(&node.api, 1, "live"), (&test, 0, "test")] {
        assert_eq!(api.count("domain.verified").await, count, "the {chain} chain");
    }

    let (_, other) = node.tenant("Other", "live").await;
    let path = format!("/v1/domains/{}", text(&domain, "id"));
    other.get(&path).await.expect_problem(404, "not_found");
    other.delete(&path).await.expect_problem(404, "not_found");
    check(&other, &domain).await.expect_problem(404, "not_found");
    assert_eq!(other.get("/v1/domains").await.expect(200)["total"], 0);
    node.stop().await;
}
