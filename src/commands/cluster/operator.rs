//! `authrai cluster status`, `admit`, `remove`, `transfer-leader`, `raise-version` and
//! `confirm-clock`, which call a running node's API.

use std::path::PathBuf;

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    flag::CA_FILE,
    output::print,
    remote::{Access, Client, Contexts, Request, text},
};
use authrai_node::config::Profile;
use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::{Value, json};

use crate::commands::Overrides;

/// The node to call.
#[derive(Debug, Args)]
pub struct Target {
    /// Node URL [default: AUTHRAI_URL, or the configured address]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Context from `authrai login` that supplies the URL and key
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Node configuration file (TOML)
    #[arg(long, value_name = "FILE", conflicts_with_all = ["url", "context"])]
    config: Option<PathBuf>,
}

impl Target {
    /// Returns the node's URL, without a trailing slash.
    ///
    /// # Errors
    /// If the configuration or context is invalid.
    pub(crate) fn url(&self) -> Result<String, Failure> {
        let url = match (self.named(), &self.context) {
            (Some(url), _) => url,
            (None, Some(_)) => self.access(None)?.url,
            (None, None) => {
                let overrides = Overrides::default();
                let config = overrides.resolve(Profile::Serve, self.config.clone(), &[])?.config;
                config.local_url(config.listen)
            }
        };
        Ok(url.trim_end_matches('/').to_owned())
    }

    /// Whether the user selected the node by URL or context.
    pub(crate) fn has_url(&self) -> bool {
        self.named().is_some() || self.context.is_some()
    }

    /// Returns operator access to `url`, or to the context's node.
    ///
    /// # Errors
    /// If the context is invalid.
    pub(crate) fn access(&self, url: Option<&String>) -> Result<Access, Failure> {
        Access::new(url, self.context.as_ref(), std::env::var(CA_FILE).ok(), true)
    }

    /// Returns the URL from `--url` or, if no flag is given, from the environment.
    fn named(&self) -> Option<String> {
        let has_flag = self.config.is_some() || self.context.is_some();
        self.url.clone().or_else(|| std::env::var("AUTHRAI_URL").ok().filter(|_| !has_flag))
    }
}

/// The `authrai cluster` commands that call a running node.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show each member's role, log position, lag and lease
    #[command(after_help = OPERATOR_KEY)]
    Status {
        #[command(flatten)]
        target: Target,
        /// Print the raw API response
        #[arg(long)]
        json: bool,
    },
    /// Admit a waiting node, or promote a learner to voter
    #[command(after_help = OPERATOR_KEY)]
    Admit {
        /// Node ID
        node: u64,
        /// SHA-256 fingerprint of the node's certificate, as printed by the node
        #[arg(long, value_name = "HEX")]
        fingerprint: String,
        /// ID of the node's data directory, as printed by the node
        #[arg(long, value_name = "HEX")]
        directory: String,
        /// Role to give the node, which must match its certificate
        #[arg(long, value_parser = ["voter", "learner"])]
        role: String,
        #[command(flatten)]
        target: Target,
    },
    /// Permanently remove a node from the cluster
    #[command(after_help = OPERATOR_KEY)]
    Remove {
        #[command(flatten)]
        member: Member,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Transfer leadership to a node
    #[command(after_help = OPERATOR_KEY)]
    TransferLeader(Member),
    /// Activate the new version's behavior once every node has been upgraded
    #[command(after_help = OPERATOR_KEY)]
    RaiseVersion {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Confirm that a node's clock is correct after a jump
    #[command(after_help = "Uses the operator key from AUTHRAI_OPERATOR_KEY or `authrai login`. \
        Applies only to the node you send it to.")]
    ConfirmClock {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        confirm: Confirm,
    },
}

pub(super) const OPERATOR_KEY: &str = "Uses the operator key from AUTHRAI_OPERATOR_KEY or `authrai login`. \
    You can send this command to any node in the cluster.";

/// `authrai cluster remove` and `transfer-leader`
#[derive(Debug, Args)]
pub struct Member {
    /// Node ID
    node: u64,
    #[command(flatten)]
    target: Target,
}

/// Runs a command.
///
/// # Errors
/// If the node is unreachable, rejects the request, or times out.
pub async fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Status { target, json } => status(target, json).await,
        Command::Admit { node, fingerprint, directory, role, target } => {
            let body = json!({
                "node_id": node, "fingerprint": fingerprint, "directory": directory, "role": role,
            });
            connect(&target)?.send(&Request::post("/v1/cluster/nodes", body)).await?;
            print(&format!("Node {node} is admitted as a {role}.\n"))
        }
        Command::Remove { member: Member { node, target }, confirm } => {
            confirm.ask(&format!("This removes node {node}. Its ID can never be reused."))?;
            let request = Request::new(Method::DELETE, &format!("/v1/cluster/nodes/{node}"));
            connect(&target)?.send(&request).await?;
            print(&format!("Node {node} was removed. Do not reuse its ID.\n"))
        }
        Command::TransferLeader(Member { node, target }) => {
            let request = Request::post("/v1/cluster/leader", json!({"node_id": node}));
            connect(&target)?.send(&request).await?;
            print(&format!("Node {node} is the leader.\n"))
        }
        Command::RaiseVersion { target, confirm } => {
            confirm.ask("This activates the new version. Older releases will no longer start.")?;
            let request = Request::new(Method::POST, "/v1/cluster/version");
            let response = connect(&target)?.send(&request).await?;
            print(&format!("The cluster is at version {}.\n", text(&response["version"])))
        }
        Command::ConfirmClock { target, confirm } => confirm_clock(target, confirm).await,
    }
}

fn audit_gaps(node: &serde_json::Value) -> String {
    let mut out = String::new();
    for gap in node["audit_gaps"].as_array().into_iter().flatten() {
        let [org, environment, first, last] =
            texts(gap, ["organization_id", "environment", "first_seq", "last_seq"]);
        out.push_str(&format!("  events {first} to {last} of {org} ({environment})\n"));
    }
    if out.is_empty() {
        return out;
    }

    let id = text(&node["id"]);
    format!("\nnode {id} has gaps in its audit log; see docs/runbooks/damaged-store.md:\n{out}")
}

fn capacity(capacity: &Value) -> Option<String> {
    let mib = |name: &str| capacity[name].as_u64().map(|bytes| bytes >> 20);
    let warning = if capacity["disks_full"] == true { "; the disks are almost full" } else { "" };
    Some(format!(
        "\ncapacity: records use {} of {} MiB, and today's events {} of {} MiB{warning}\n",
        mib("memory_used_bytes")?,
        mib("memory_bytes")?,
        mib("disk_bytes_today")?,
        mib("disk_bytes_per_day")?,
    ))
}

async fn status(target: Target, as_json: bool) -> Result<(), Failure> {
    let response = connect(&target)?.send(&Request::get("/v1/cluster")).await?;
    if as_json {
        return print(&format!("{response:#}\n"));
    }
    let [cluster, term, leader, version] =
        texts(&response, ["cluster_id", "term", "leader", "version"]);
    let mut out = format!("cluster {cluster}, term {term}, leader {leader}, version {version}\n\n");
    if response["node"]["may_serve"] == false {
        out.push_str(
            "This node has no lease, so no quorum confirms this status. It may be out of date.\n\n",
        );
    }
    let row = |[id, role, vote, applied, lag, lease, address]: [&str; 7]| {
        format!("{id:>5}  {role:<10} {vote:<6} {applied:>10} {lag:>8} {lease:>9}  {address}\n")
    };
    out.push_str(&row(["node", "role", "vote", "applied", "lag", "lease ms", "address"]));
    for member in response["members"].as_array().into_iter().flatten() {
        let names = ["id", "role", "applied_index", "lag", "lease_left_ms", "address"];
        let [id, role, applied, lag, lease, address] = texts(member, names);
        let vote = if member["voter"] == true { "yes" } else { "no" };
        out.push_str(&row([&id, &role, vote, &applied, &lag, &lease, &address]));
        if let Some(why) = member["not_ready"].as_str() {
            out.push_str(&format!("{:>5}  not ready: {why}\n", ""));
        }
        if let Some(why) = member["lease_rejected"].as_str() {
            out.push_str(&format!("{:>5}  no lease: {why}\n", ""));
        }
    }
    out.extend(capacity(&response["capacity"]));
    if let Some(version) = response["version_available"].as_u64() {
        out.push_str(&format!(
            "\nevery member supports version {version}; run `authrai cluster raise-version` to activate \
             its rules and limits\n"
        ));
    }
    if let Some(detail) = response["node"]["not_ready_detail"].as_str() {
        out.push_str(&format!("\nnode {}: {detail}\n", text(&response["node"]["id"])));
    }
    out.push_str(&audit_gaps(&response["node"]));
    for node in response["node"]["set_back"].as_array().into_iter().flatten() {
        out.push_str(&format!(
            "\nnode {} has lost log entries that it had acknowledged. Unless it reports \
             `being_filled`, it is running on an old copy of its data directory: restart it with \
             an empty one, and run `authrai cluster replace`.\n",
            text(node)
        ));
    }
    for node in response["waiting"].as_array().into_iter().flatten() {
        let names = ["id", "address", "fingerprint", "directory", "role"];
        let [id, address, fingerprint, directory, role] = texts(node, names);
        if node["replaces"] == true {
            let (check, flag) = match node["listed"] == true {
                true => ("", String::new()),
                false => (" and printed the same command", format!(" --fingerprint {fingerprint}")),
            };
            out.push_str(&format!(
                "\nnode {id} at {address} has a new, empty data directory. If it lost its \
                 disk{check}, run:\n  authrai cluster replace {id}{flag}\n"
            ));
            continue;
        }
        let mut members = response["members"].as_array().into_iter().flatten();
        let request = match members.any(|member| member["id"] == node["id"]) {
            true => "is a learner that asks for a vote and the key file. If you mean to promote it",
            false => "is waiting to be admitted. If the node printed the same values",
        };
        out.push_str(&format!(
            "\nnode {id} at {address} {request}, run:\n  authrai cluster admit {id} --fingerprint \
             {fingerprint} --directory {directory} --role {role}\n"
        ));
    }
    let restored = &response["restored"];
    if !restored.is_null() {
        let [at, backup] = texts(restored, ["restored_at", "backup_made_at"]);
        let suspended = suspensions(restored, "suspended_");
        out.push_str(&format!(
            "\nrestored {at} from a backup of {backup}; suspended: {suspended}\n"
        ));
    }
    print(&out)
}

/// Formats the API key, agent and trust anchor counts from the fields that start with `prefix`.
pub(crate) fn suspensions(response: &Value, prefix: &str) -> String {
    [("api_keys", "API key"), ("agents", "agent"), ("trust_anchors", "trust anchor")]
        .map(|(field, noun)| {
            authrai_cli::output::counted(&response[format!("{prefix}{field}")], noun)
        })
        .join(", ")
}

async fn confirm_clock(target: Target, confirm: Confirm) -> Result<(), Failure> {
    let node = connect(&target)?;
    if node.url.contains(',') {
        let message = "this command applies to one node, but several URLs are configured. Choose one with \
             --url";
        return Err(Failure::new(Exit::Usage, message));
    }
    confirm.ask(
        "This accepts the node's clock. If it is ahead, tokens expire and audit events are pruned \
         early.",
    )?;
    let response = node.send(&Request::new(Method::POST, "/v1/cluster/clock")).await?;
    let status = node.send(&Request::get("/v1/cluster")).await?;
    let said = format!("Confirmed the node's clock: {}.\n", text(&response["now"]));
    // A clock that ran ahead has a lasting effect, which the status explains.
    let effect = status["node"]["not_ready_detail"].as_str().map(|text| format!("\n{text}\n"));
    print(&(said + &effect.unwrap_or_default()))
}

/// Returns the named fields of an object, each formatted with [`text`].
pub(crate) fn texts<const N: usize>(value: &Value, names: [&str; N]) -> [String; N] {
    names.map(|name| text(&value[name]))
}

/// Returns a client for `target`. Without flags or environment variables, uses the current
/// `authrai login` context.
///
/// # Errors
/// If there is no operator key or the configuration is invalid.
pub(crate) fn connect(target: &Target) -> Result<Client, Failure> {
    let is_given = target.has_url()
        || target.config.is_some()
        || std::env::var_os("AUTHRAI_OPERATOR_KEY").is_some()
        || Contexts::load()?.current().is_empty();
    let access = target.access(is_given.then(|| target.url()).transpose()?.as_ref())?;
    Client::with(&access.url, access.key()?.clone(), access.ca_file.as_deref())
}
