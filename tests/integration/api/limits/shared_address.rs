//! Failed authentications never block a correct secret from the same address.

use std::net::Ipv4Addr;

use authrai_api_base::request::client::Client;
use authrai_protocol::oauth::CLIENT_ASSERTION;

use super::urgent::{Agent, GRANT};
use crate::{
    api::tokens::oauth::post,
    testkit::{
        browser::Person,
        harness::{Caller, TestNode, text, until_true},
        mcp_host::{self, Host, RESOURCE},
        tool_caller::{ToolCaller, decided},
    },
};

/// Sends wrong secrets and signatures until both are over their limits.
async fn exceed_limits(api: &Caller, agent: &Agent) {
    let nobody = api.with_key(None);
    for form in [
        [GRANT[0], ("client_id", agent.id.as_str()), ("client_secret", "wrong")],
        [GRANT[0], ("client_assertion_type", CLIENT_ASSERTION), ("client_assertion", "wrong")],
    ] {
        let is_limited =
            async || post(&nobody, &agent.path("token"), &form, None).await.status == 429;
        until_true("too many failures", is_limited).await;
    }
}

/// Uses each kind of secret at the node of `api`, right after too many failures.
async fn assert_secrets_work(api: &Caller, operator: &Caller) {
    mcp_host::resource(api).await;
    let agent = Agent::register(api).await;
    let host = Host::register(api).await;
    let holder = ToolCaller::of(api, &api.agent("holder").await).await;

    exceed_limits(api, &agent).await;
    agent.send("token", &GRANT).await.expect(200);
    agent.send("introspect", &[("token", "x")]).await.expect(200);
    operator.get("/v1/organizations").await.expect(200);
    decided("allowed", holder.refund(1).await);

    // This takes an API key, a sign-in link and a session.
    exceed_limits(api, &agent).await;
    let person = Person::new(api, "Ada", &["member"]).await;
    let code = host.code(&person.browser, &[("resource", RESOURCE)]).await;

    exceed_limits(api, &agent).await;
    let tokens = host.redeem(&code, &[]).await.expect(200);
    host.refresh(&text(&tokens, "refresh_token")).await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn correct_secrets_work_at_an_address_that_is_over_its_limits() {
    let node = TestNode::start_with(&[("rate_limits.oauth_per_address", "1")]).await;
    // Requests with unknown IDs or links hold these while the node catches up.
    let address = Client::Anonymous(Ipv4Addr::LOCALHOST.into());
    let _waiters: Vec<_> =
        std::iter::from_fn(|| node.server().app().rounds.enter(address).ok()).collect();

    assert_secrets_work(&node.api, &node.operator).await;
    node.stop().await;
}
