//! Entering and releasing personal API keys. The interop tests cover OAuth upstreams.

use super::consent::assert_error_page;
use crate::testkit::{
    browser::Person,
    harness::TestNode,
    mcp_host::Host,
    personal_account::{self, REQUEST},
};

const ROUTE: &str = "/v1/upstream-tokens";

#[tokio::test]
async fn each_person_has_their_own_key_until_the_upstream_rejects_it() {
    let node = TestNode::start().await;
    let gateway = personal_account::gateway(&node.api).await;
    let mut first = personal_account::connect(&node.api, " first-key\n").await;
    let mut second = personal_account::connect(&node.api, "second-key").await;

    let released = gateway.post(ROUTE, &first).await.expect(200);
    assert_eq!(released["access_token"], "first-key");
    assert!(released["refresh_in_ms"].is_null());

    first["rejected_generation"] = released["generation"].clone();
    gateway.post(ROUTE, &first).await.expect_problem(403, "account_disconnected");
    assert_eq!(gateway.post(ROUTE, &second).await.expect(200)["access_token"], "second-key");

    second["upstream_url"] = "https://evil.example/mcp".into();
    gateway.post(ROUTE, &second).await.expect_problem(409, "upstream_mismatch");
    assert_eq!(node.api.count("grant.upstream_token_released").await, 2);
    node.stop().await;
}

#[tokio::test]
async fn a_key_that_cannot_be_sent_in_a_header_is_rejected_and_not_echoed() {
    let node = TestNode::start().await;
    personal_account::gateway(&node.api).await;
    let person = Person::new(&node.api, "Sam", &["member"]).await;
    let host = Host::register(&node.api).await;

    for key in ["", "hunter2\r\nHost: x", "hunter2é"] {
        let mut form = host.ask(&person.browser, &REQUEST).await;
        assert!(form.text.contains("mcp.notes.example"), "{}", form.text);

        form.fields.push(("upstream_key".into(), key.into()));
        let page = form.press(&person.browser, "allow").await;
        assert_error_page(&page, 422, "Enter your API key");
        assert!(!page.text.contains("hunter2"));
    }

    assert_eq!(node.api.count("grant.created").await, 0);
    node.stop().await;
}
