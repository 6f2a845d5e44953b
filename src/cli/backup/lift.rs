//! `authrai backup suspended` and `lift`: lists and lifts the suspensions that a restore made.

use authrai_core::cluster::CredentialKind;
use clap::Args;
use serde_json::{Value, json};

use crate::cli::{
    Failure,
    cluster::operator::{Target, connect, suspensions, texts},
    print,
    remote::Request,
};

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct Selection {
    /// All API keys, agents and trust anchors
    #[arg(long)]
    all: bool,
    /// One API key
    #[arg(long, value_name = "ID")]
    api_key: Option<String>,
    /// One agent
    #[arg(long, value_name = "ID")]
    agent: Option<String>,
    /// One trusted issuer, identity, resource, domain, webhook, identity provider or local person
    #[arg(long, value_name = "ID")]
    trust_anchor: Option<String>,
}

/// Returns the table of what a restore does to each kind of credential and trust anchor.
pub fn effects() -> String {
    CredentialKind::TABLE
        .iter()
        .map(|(_, name, effect)| format!("  {name:<36} {effect}\n"))
        .collect()
}

/// Prints everything that is suspended, and what a restore does to each kind.
///
/// # Errors
/// If the node does not answer, or refuses.
pub async fn suspended(target: Target) -> Result<(), Failure> {
    let node = connect(target)?;
    let all = node.all(Request::get("/v1/cluster/suspensions")).await?;
    let mut out = format!("After a restore:\n{}\nStill suspended:\n", effects());
    for item in &all {
        let names = ["kind", "id", "organization_id", "environment", "name"];
        let [kind, id, organization, environment, name] = texts(item, names);
        out.push_str(&format!("{kind:<17} {id}  {organization}  {environment:<4}  {name}\n"));
    }
    print(&format!("{out}{} suspended\n", all.len()))
}

/// Lifts suspensions.
///
/// # Errors
/// If the API key, agent or trust anchor does not exist, or the node does not finish in time.
pub async fn run(selection: Selection, target: Target) -> Result<(), Failure> {
    let body: Value = match selection {
        Selection { api_key: Some(id), .. } => json!({"api_key_id": id}),
        Selection { agent: Some(id), .. } => json!({"agent_id": id}),
        Selection { trust_anchor: Some(id), .. } => json!({"trust_anchor_id": id}),
        Selection { .. } => json!({"all": true}),
    };
    let node = connect(target)?;
    let answer = node.send(&Request::post("/v1/cluster/suspensions/lift", body)).await?;
    let [lifted, remaining] = ["", "suspended_"].map(|prefix| suspensions(&answer, prefix));
    print(&format!("Lifted: {lifted}. Still suspended: {remaining}.\n"))
}
