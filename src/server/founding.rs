//! The application's part in a cluster that forms by itself: its first secrets and settings.

use std::{path::Path, time::Duration};

use authrai_cluster::{Founding, JoinTarget};
use authrai_http::app::App;
use authrai_node::{config::Config, requests::setup};
use authrai_sys::secrets::{KeyFile, KeyHash};

use super::StartError;

const SETUP_POLL_INTERVAL: Duration = Duration::from_millis(20);
const SETUP_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The secrets that all founders share.
pub(super) struct Secrets {
    pub key_file: KeyFile,
    pub operator_key: KeyHash,
}

impl Secrets {
    /// Loads the secrets of a listed voter. Once the node has run, the files may be gone.
    pub(super) fn load(config: &Config, is_fresh: bool) -> Result<Option<Self>, StartError> {
        if !config.listed_self().is_some_and(|own| own.voter) {
            return Ok(None);
        }
        let load = || {
            let founding = &config.founding;
            let key_file = required(founding.key_file.as_deref(), "key_file")?;
            let hash =
                required(founding.operator_key_hash_file.as_deref(), "operator_key_hash_file")?;
            // An existing key file is the one that this node will use.
            let own = Some(&*config.secrets.key_file).filter(|own| is_fresh && own.exists());
            Ok(Self {
                key_file: KeyFile::load(own.unwrap_or(key_file))?,
                operator_key: read_hash(hash)?,
            })
        };
        if is_fresh { load().map(Some) } else { Ok(load().ok()) }
    }
}

fn required<'a>(path: Option<&'a Path>, key: &str) -> Result<&'a Path, StartError> {
    path.ok_or_else(|| {
        StartError::Config(format!(
            "founding.members lists this node as a voter, but founding.{key} is not set. `authrai \
             cluster certs` creates the file"
        ))
    })
}

fn read_hash(path: &Path) -> Result<KeyHash, StartError> {
    let unusable = |why: &str| {
        StartError::Config(format!(
            "cannot use {} as founding.operator_key_hash_file: {why}. Use the file operator.hash \
             from `authrai cluster certs`",
            path.display()
        ))
    };
    let text = std::fs::read_to_string(path).map_err(|error| unusable(&error.to_string()))?;
    KeyHash::parse(&text).ok_or_else(|| unusable("it is not the hash of a key"))
}

/// Returns what the founders compare before they form a cluster.
pub(super) fn settings(config: &Config, secrets: Option<&Secrets>) -> Founding {
    let secrets = secrets.map(|Secrets { key_file, operator_key }| {
        key_file.newest().mac("founding", &[&operator_key.hash])
    });
    Founding { nodes: config.founding.members.0.clone(), secrets: secrets.unwrap_or_default() }
}

/// Returns the other listed voters, or `None` if no nodes are listed.
pub fn join_targets(config: &Config) -> Option<Vec<JoinTarget>> {
    let listed = Some(&config.founding.members.0).filter(|listed| !listed.is_empty())?;
    let others = listed.iter().filter(|node| node.voter && node.id != config.node_id);
    Some(others.map(|node| JoinTarget { node: node.id, address: node.address.clone() }).collect())
}

/// Waits until the new cluster has its settings and its first operator key. Whichever founder leads
/// creates them, so the setup survives the loss of a leader.
pub(super) async fn set_up(app: &App, config: &Config, operator_key: &KeyHash) {
    while !app.requests.views().load().state.is_set_up() {
        if app.handle.may_serve() && app.handle.status().leader == Some(config.node_id) {
            let created = async {
                setup::seed_settings(&app.requests, config.seed()).await?;
                setup::hashed_operator_key(&app.requests, operator_key).await
            };
            if let Err(error) = created.await {
                tracing::warn!(%error, "cannot set up the new cluster yet; retrying");
                tokio::time::sleep(SETUP_RETRY_PAUSE).await;
            }
        }
        tokio::time::sleep(SETUP_POLL_INTERVAL).await;
    }
}
