//! Notices when an upstream's key file is replaced, and reconnects with the new key.
//!
//! Only keys change this way. Any other edit may be unfinished or unreviewed, so it waits for a reload.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use crate::{
    config::{Config, ConfigError, Setting, UpstreamConfig},
    connector::Connector,
    endpoint::Endpoint,
    secrets::Secrets,
};

impl UpstreamConfig {
    /// Returns those of [`Self::files`] that hold a secret. A running gateway rereads them by itself.
    pub fn key_files(&self) -> impl Iterator<Item = &Path> {
        let named = self.env.values().chain(self.headers.values());
        let settings = self.url.iter().chain(&self.args).chain(named);
        let secrets = settings.filter(|setting| matches!(setting, Setting::SecretFile(_)));

        let keys = self.secret_file.iter().chain(&self.gateway_secret_file);
        keys.map(PathBuf::as_path).chain(secrets.filter_map(Setting::file))
    }
}

/// One upstream's key files.
pub struct KeyFiles {
    /// The configuration as it was loaded. The upstream refers to no files but its keys.
    config: Config,
    name: String,
    /// The hash of the files' last contents, whether or not they were valid.
    digest: Mutex<[u8; 32]>,
}

impl KeyFiles {
    /// Starts watching. Call this before the keys are read, so that no change is missed. Returns
    /// `None` if the upstream has no key file, or has a pipe, which cannot be read twice.
    pub fn watch(config: &Config, name: &str) -> Option<Self> {
        let upstream = &config.upstreams[name];
        upstream.key_files().next()?;
        if !upstream.files().all(|file| config.resolve(file).is_file()) {
            return None;
        }

        let mut loaded = config.clone();
        let UpstreamConfig { url, args, env, headers, ca_file, .. } =
            loaded.upstreams.get_mut(name)?;
        *ca_file = None;
        for setting in
            url.iter_mut().chain(args).chain(env.values_mut()).chain(headers.values_mut())
        {
            if matches!(setting, Setting::ValueFile(_)) {
                *setting =
                    Setting::Plain(Secrets::default().resolve(config.folder(), setting).ok()?);
            }
        }

        let files = Self { config: loaded, name: name.to_owned(), digest: Mutex::default() };
        files.have_changed();
        Some(files)
    }

    /// Returns whether the contents differ from those at the previous call. Unlike timestamps, they
    /// reveal every kind of replacement.
    pub fn have_changed(&self) -> bool {
        let mut hasher = Sha256::new();
        for file in self.config.upstreams[&self.name].key_files() {
            let contents = authrai_text::read_file(self.config.resolve(file)).unwrap_or_default();
            hasher.update(Sha256::digest(contents));
        }

        let digest = hasher.finalize().into();
        std::mem::replace(&mut *self.digest.lock(), digest) != digest
    }

    /// Returns the successor of `previous`, with the keys that the files hold now.
    pub fn reconnect(&self, previous: &Connector) -> Result<Connector, ConfigError> {
        previous.with_keys_of(&self.config, Endpoint::new(&self.config, &self.name)?)
    }
}
