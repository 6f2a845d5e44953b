//! Sessions on a learner, which has no key file.

use serde_json::json;

use super::scim::Scim;
use crate::testkit::{
    browser::Person,
    cluster::{Script, caller},
    mcp_host::Host,
    personal_account,
};

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_signs_people_in_and_out_and_sees_revocations_immediately() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 1 --learners 1");
    let (voter, learner) = (caller(&info, 0, "api_key"), caller(&info, 1, "api_key"));
    let ada = Person::new(&learner, "Ada", &["admin"]).await;
    assert_eq!(ada.browser.get("/v1/me").await.expect(200)["name"], "Ada");
    let agent = ada.browser.caller("test").agent("forwarded").await;
    ada.browser.caller("test").get(&format!("/v1/agents/{agent}")).await.expect(200);
    assert_eq!(ada.browser.get(&format!("/sign-in/{}", ada.org)).await.status, 200);

    let gateway = personal_account::gateway(&learner).await;
    gateway.post("/v1/upstream-tokens", &json!({})).await.expect_problem(503, "voter_required");
    let key_page = Host::register(&learner).await.authorize_url(&personal_account::REQUEST);
    assert!(ada.browser.get(&key_page).await.text.contains("voter_required"));

    let second = ada.another_browser(&learner).await;
    let stolen = second.copy();
    second.delete("/v1/session").await.expect(200);
    for node in [&voter, &learner] {
        stolen.at(&node.url).get("/v1/me").await.expect_problem(401, "invalid_session");
    }
    voter.patch(&ada.path(), &json!({"status": "suspended"})).await.expect(200);
    ada.browser.get("/v1/me").await.expect_problem(401, "invalid_session");

    let scim = Scim::new(&learner, "forwarded").await;
    scim.set_active(&scim.create("bob").await, false).await;
}
