//! The one way to obtain a [`Config`], so that every command runs the same checks.

use std::path::Path;

use crate::{
    config::{Config, ConfigError, parse_yaml, read},
    exposure,
};

impl Config {
    /// Reads and validates a file.
    ///
    /// # Errors
    /// If the file cannot be read, or as [`Config::parse`].
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let fix = "Create it with `authrai gateway add`, or name another file with --config";
        Self::parse(&read(path, fix)?, path)
    }

    /// Validates the text of the file at `path`.
    ///
    /// # Errors
    /// If a key is unknown or invalid, or a command is given the gateway's own files. An upstream's
    /// URL, secret and files are checked when it is loaded, so that one broken upstream does not
    /// affect the others.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        let in_file = |why| ConfigError::at(path.display(), why);
        let mut config = Self { path: path.to_owned(), ..parse_yaml(text, path)? };
        config.normalize().map_err(in_file)?;

        let own_files = exposure::own_files(&config);
        for name in config.upstreams.keys() {
            exposure::check(&config, name, &own_files).map_err(in_file)?;
        }
        Ok(config)
    }
}
