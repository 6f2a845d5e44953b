//! The keys of a development node. They are kept in its data directory, so that every start can
//! print them.

use std::path::Path;

use authrai_cli::{Exit, Failure, output::replace};
use authrai_core::State;
use authrai_secrets::{KeyKind, Secret};
use authrai_sys::clock;
use zeroize::Zeroizing;

/// The API key and the operator key, one per line.
const FILE: &str = "dev-keys";

/// A development node's keys. Each is either valid already, or about to be registered by the node.
#[derive(Debug, Default)]
pub(super) struct DevKeys {
    pub api_key: Option<Secret>,
    pub operator_key: Option<Secret>,
}

/// Returns the saved keys, and replaces an API key that no longer works. New keys are written to
/// the file before the node registers them, so an interrupted start cannot lose a key. Returns no
/// keys for a cluster that `authrai dev` did not create.
pub(super) fn load(data_dir: &Path, state: &State) -> Result<DevKeys, Failure> {
    let path = data_dir.join(FILE);
    let text = Zeroizing::new(std::fs::read_to_string(&path).unwrap_or_default());
    let mut saved = text.lines().map(|line| Secret::read(line).ok());
    let saved_api_key = saved.next().flatten();
    let saved_operator_key = saved.next().flatten();

    let is_new = state.operator_keys.is_empty();
    let operator_key = match saved_operator_key {
        Some(key) => key,
        None if is_new => Secret::mint(KeyKind::Operator),
        None => return Ok(DevKeys::default()),
    };
    let api_key = match saved_api_key {
        Some(key) if is_usable(&key, state) => key,
        _ => Secret::mint(KeyKind::ApiLive),
    };

    let lines = Zeroizing::new(format!("{}\n{}\n", api_key.expose(), operator_key.expose()));
    if lines != text {
        replace(&path, 0o600, lines.as_bytes())?;
    }

    let works = is_new || state.operator_keys.by_secret(&operator_key.hash()).is_some();
    Ok(DevKeys { api_key: Some(api_key), operator_key: works.then_some(operator_key) })
}

/// Rejects a data directory that `authrai dev` created.
pub(super) fn check_absent(data_dir: &Path) -> Result<(), Failure> {
    if !data_dir.join(FILE).exists() {
        return Ok(());
    }

    let message = format!(
        "the data directory {} belongs to a development node, whose keys were printed, and are \
         stored as plain text in {FILE}. Start it with `authrai dev`. For production, run `authrai \
         cluster init` with an empty directory, and copy your configuration with `authrai export` \
         and `authrai apply`",
        data_dir.display()
    );
    Err(Failure::new(Exit::Config, message))
}

/// Whether the API key works, or can still be created.
fn is_usable(secret: &Secret, state: &State) -> bool {
    let hash = secret.hash();
    let Some(key) = state.api_keys.by_secret(&hash) else {
        return !state.retired_secrets.contains(&hash);
    };

    let is_current = key.secret_hash == hash && key.enabled;
    let has_expired = key.expires_at.is_some_and(|at| at <= clock::now_ms());
    is_current && !has_expired && !state.api_keys.is_suspended(key.id)
}
