//! Tests what `tests/upgrade/next.patch` adds: an agent's `team`, the policy attribute
//! `agent.team`, and the permission `teams:write`. `--probe-teams` enables this.

use std::io;

use serde_json::{Value, json};

use super::{
    session::{Session, ensure},
    tenant::{Tenant, agent, key_request, token_request},
};
use crate::cluster::Cluster;

pub struct Teams {
    /// A key from the old binary, with only `agents:write`.
    narrow_key: String,
}

impl Teams {
    pub async fn prepare(cluster: &Cluster, tenant: &Tenant) -> io::Result<Self> {
        let body = key_request(&json!(["agents:write"]));
        let narrow_key = tenant.admin(cluster, 1).create("/api-keys", &body, "key").await?;
        Ok(Self { narrow_key })
    }

    /// Checks that every addition works, and that only the old `*` key gained the permission.
    pub async fn check_active(&self, admin: &Session) -> io::Result<()> {
        // With a new team each time, an earlier check's policy cannot cause the denial.
        let team = format!("team-{}", fastrand::u32(..));
        let member = admin.create("/agents", &agent_in(&team), "id").await?;
        let stored = admin.get(&format!("/agents/{member}")).await?;
        ensure!(stored["team"] == team, "the team {team} is missing from {stored}");

        let team_key = admin.create("/api-keys", &team_key_request(), "key").await?;
        let outsider =
            admin.with_key(&team_key).create("/agents", &agent_in("other"), "id").await?;

        admin.create("/policies", &policy_against(&team), "id").await?;
        admin.post("/tokens", &token_request(&member)).await?.expect_problem("policy_denied")?;
        admin.create("/tokens", &token_request(&outsider), "token").await?;

        let narrow = admin.with_key(&self.narrow_key);
        narrow.create("/agents", &agent("trusted"), "id").await?;
        narrow.post("/agents", &agent_in(&team)).await?.expect(403).map(drop)
    }
}

/// Checks that a new node rejects every addition, and says how to activate it.
pub async fn check_inactive(admin: &Session) -> io::Result<()> {
    for (path, body) in [
        ("/agents", agent_in("early")),
        ("/api-keys", team_key_request()),
        ("/policies", policy_against("early")),
    ] {
        let response = admin.post(path, &body).await?;
        ensure!(response.needs_raise(), "expected an error naming raise-version, but {response}");
    }
    Ok(())
}

fn agent_in(team: &str) -> Value {
    let mut body = agent("trusted");
    body["team"] = team.into();
    body
}

fn team_key_request() -> Value {
    key_request(&json!(["agents:write", "teams:write"]))
}

fn policy_against(team: &str) -> Value {
    let condition = format!("has(agent.team) && agent.team == '{team}'");
    json!({"name": team, "rules": [{"effect": "deny", "condition": condition}]})
}
