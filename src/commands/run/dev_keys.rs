//! The keys of a development node. They are saved so that every start can print them, and are kept
//! with the saved logins, because the data directory is usually in a project that agents can read.

use std::{
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use authrai_cli::{
    Exit, Failure,
    output::{self, replace},
    remote::Contexts,
};
use authrai_core::State;
use authrai_secrets::{KeyKind, Secret};
use authrai_sys::{clock, mint};
use zeroize::Zeroizing;

/// Marks a development node's data directory, and holds the name of the file with its keys.
const ID_FILE: &str = "dev-id";
/// Has a file per node, with the API key and the operator key on one line each.
const FOLDER: &str = "dev-keys";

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
    let is_new = state.operator_keys.is_empty();
    let id_file = data_dir.join(ID_FILE);
    if is_new && !id_file.exists() {
        replace(&id_file, 0o600, hex::encode(mint::salt()).as_bytes())?;
    }

    let path = keys_file(&id_file);
    let text = path.as_ref().and_then(|path| fs::read_to_string(path).ok());
    let text = Zeroizing::new(text.unwrap_or_default());
    let mut saved = text.lines().map(|line| Secret::read(line).ok());
    let saved_api_key = saved.next().flatten();
    let saved_operator_key = saved.next().flatten();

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
    if lines != text
        && let Err(failure) = save(path.as_deref(), &lines)
    {
        output::note(&format!(
            "warning: later starts cannot print the keys: {}. To save them, set XDG_CONFIG_HOME to \
             a writable directory",
            failure.message
        ));
    }

    let works = is_new || state.operator_keys.by_secret(&operator_key.hash()).is_some();
    Ok(DevKeys { api_key: Some(api_key), operator_key: works.then_some(operator_key) })
}

fn keys_file(id_file: &Path) -> Option<PathBuf> {
    // Decoding keeps the ID from being a path.
    let id = hex::decode(fs::read(id_file).ok()?).ok()?;
    Some(Contexts::folder()?.join(FOLDER).join(hex::encode(id)))
}

fn save(path: Option<&Path>, lines: &str) -> Result<(), Failure> {
    let path = path.ok_or_else(|| Failure::new(Exit::Config, "HOME is not set"))?;
    let folder = output::folder_of(path);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.map_err(|error| output::unwritable(folder, &error))?;

    replace(path, 0o600, lines.as_bytes())
}

/// Rejects a data directory that `authrai dev` created.
pub(super) fn check_absent(data_dir: &Path) -> Result<(), Failure> {
    if !data_dir.join(ID_FILE).exists() {
        return Ok(());
    }

    let message = format!(
        "the data directory {} belongs to a development node, whose keys were printed, and are \
         stored as plain text. Start it with `authrai dev`. For production, run `authrai \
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
