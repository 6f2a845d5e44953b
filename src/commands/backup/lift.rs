//! `authrai backup suspended` and `lift`: list and lift the suspensions caused by a restore.

use authrai_cli::{
    Failure,
    model::{self, Items, Suspended, SuspendedKind, SuspensionsLifted},
    output::print,
    remote::{Client, Request, among, prefix_of},
};
use authrai_core::cluster::CredentialKind;
use authrai_text::untrusted::word;
use clap::Args;
use serde_json::{Value, json};

use crate::commands::cluster::{
    operator::{Target, connect},
    status::credential_counts,
};

const SUSPENSIONS: &str = "/v1/cluster/suspensions";

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct Selection {
    /// All API keys, agents and trust anchors
    #[arg(long)]
    all: bool,
    /// One API key
    #[arg(long, value_name = "NAME|ID")]
    api_key: Option<String>,
    /// One agent
    #[arg(long, value_name = "NAME|ID")]
    agent: Option<String>,
    /// One trusted issuer, identity, resource, domain, webhook, identity provider or local person
    #[arg(long, value_name = "NAME|ID")]
    trust_anchor: Option<String>,
}

/// The kinds of object that a [`Selection`] can name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    ApiKey,
    Agent,
    TrustAnchor,
}

impl Kind {
    fn of(item: &Suspended) -> Self {
        match item.kind {
            SuspendedKind::ApiKey => Self::ApiKey,
            SuspendedKind::Agent => Self::Agent,
            _ => Self::TrustAnchor,
        }
    }

    const fn noun(self) -> &'static str {
        match self {
            Self::ApiKey => "API key",
            Self::Agent => "agent",
            Self::TrustAnchor => "trust anchor",
        }
    }
}

/// Returns a table of how a restore affects each kind of credential and trust anchor.
pub fn effects() -> String {
    CredentialKind::TABLE
        .iter()
        .map(|(_, name, effect)| format!("  {name:<36} {effect}\n"))
        .collect()
}

/// Prints everything that is suspended, and how a restore affects each kind.
///
/// # Errors
/// If the node is unreachable or rejects the request.
pub async fn suspended(target: Target) -> Result<(), Failure> {
    let node = connect(&target)?;
    let response = node.all(Request::get(SUSPENSIONS)).await?;
    let items = model::parse::<Items<Suspended>>(&response)?.data;

    let mut out = format!("After a restore:\n{}\nStill suspended:\n", effects());
    for item in &items {
        out += &format!(
            "{:<17} {}  {}  {:<4}  {}\n",
            word(item.kind.as_str()),
            word(&item.id),
            word(&item.organization_id),
            word(item.environment.as_str()),
            word(&item.name)
        );
    }
    print(&format!("{out}{} suspended\n", items.len()))
}

/// Lifts suspensions.
///
/// # Errors
/// If the API key, agent or trust anchor does not exist, or the request times out.
pub async fn run(selection: Selection, target: Target) -> Result<(), Failure> {
    let node = connect(&target)?;
    let body = if let Some(name) = &selection.api_key {
        json!({"api_key_id": resolve(&node, Kind::ApiKey, name).await?})
    } else if let Some(name) = &selection.agent {
        json!({"agent_id": resolve(&node, Kind::Agent, name).await?})
    } else if let Some(name) = &selection.trust_anchor {
        json!({"trust_anchor_id": resolve(&node, Kind::TrustAnchor, name).await?})
    } else {
        json!({"all": true})
    };

    let request = Request::post("/v1/cluster/suspensions/lift", body);
    let counts: SuspensionsLifted = node.fetch(&request).await?;

    let lifted = credential_counts(counts.api_keys, counts.agents, counts.trust_anchors);
    let remaining = credential_counts(
        counts.suspended_api_keys,
        counts.suspended_agents,
        counts.suspended_trust_anchors,
    );
    print(&format!("Lifted: {lifted}. Still suspended: {remaining}.\n"))
}

/// Returns the ID of a suspended object.
async fn resolve(node: &Client, kind: Kind, name_or_id: &str) -> Result<String, Failure> {
    // The list may be long, and is not needed for an ID.
    if prefix_of(name_or_id).is_some() {
        return Ok(name_or_id.to_owned());
    }

    let response = node.all(Request::get(SUSPENSIONS)).await?;
    let mut candidates = Vec::new();
    for item in model::parse::<Items<Value>>(&response)?.data {
        let suspended: Suspended = model::parse(&item)?;
        if Kind::of(&suspended) == kind {
            candidates.push(item);
        }
    }

    among(&format!("suspended {}", kind.noun()), &candidates, name_or_id)
}
