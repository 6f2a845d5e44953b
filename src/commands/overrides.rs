//! Flags that override configuration keys, shared by several commands.

use std::io::{self, Write};
use std::path::PathBuf;

use authrai_cli::{Exit, Failure};
use authrai_node::config::{Config, Flag, Profile, Resolved, Sources};
use authrai_sys::platform;
use clap::Args;

/// Flags for commands that operate on a node's data directory.
#[derive(Debug, Args)]
pub struct NodeFlags {
    /// Node configuration file (TOML)
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    overrides: Overrides,
}

impl NodeFlags {
    /// Returns the effective configuration, or why this machine cannot run the node.
    pub fn config(self) -> Result<Config, Failure> {
        require_linux()?;
        Ok(self.overrides.resolve(Profile::Serve, self.config, &[])?.config)
    }
}

/// Fails on systems that cannot run a cluster node.
pub fn require_linux() -> Result<(), Failure> {
    if platform::is_linux() {
        return Ok(());
    }

    Err(Failure::new(
        Exit::Config,
        "a cluster node needs Linux, because exact revocation relies on its clocks. Run this \
         command on Linux or in the container image. On this system, `authrai dev` starts a \
         single development node, and the API commands work with any cluster",
    ))
}

/// Flags that set configuration keys.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Configuration")]
pub struct Overrides {
    /// API listen address; :PORT listens on all IPv4 addresses [key: listen]
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<String>,
    /// Node data directory [key: data_dir]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Set any other configuration key, such as --set log.format=json; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,
}

/// A flag's name, its configuration key, and its value if set.
pub type Named = (&'static str, &'static str, Option<String>);

fn key_value(text: &str) -> Result<(String, String), String> {
    let (key, value) =
        text.split_once('=').ok_or("expected KEY=VALUE, such as log.format=json".to_owned())?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

impl Overrides {
    /// Overrides the API listen address.
    pub fn listening_on(mut self, address: std::net::SocketAddr) -> Self {
        self.set.retain(|(key, _)| key != "listen");
        Self { listen: Some(address.to_string()), ..self }
    }

    /// Returns the effective configuration, with these flags and `more` applied.
    ///
    /// # Errors
    /// If the configuration is invalid.
    pub fn resolve(
        self,
        profile: Profile,
        file: Option<PathBuf>,
        more: &[Named],
    ) -> Result<Resolved, Failure> {
        let common =
            [("--listen", "listen", self.listen), ("--data-dir", "data_dir", self.data_dir)];
        let mut flags = Vec::new();
        for (flag, key, value) in more.iter().cloned().chain(common) {
            if let Some(value) = value {
                flags.push(Flag { flag: flag.to_owned(), key: key.to_owned(), value });
            }
        }
        for (key, value) in self.set {
            flags.push(Flag { flag: format!("--set {key}"), key, value });
        }

        let env = std::env::vars_os()
            .filter_map(|(name, value)| {
                Some((name.into_string().ok()?, value.to_string_lossy().into_owned()))
            })
            .collect();
        let sources = Sources { profile, file, env, flags };

        for (name, correct) in sources.misnamed_variables() {
            // Stderr may be closed.
            let _ = writeln!(
                io::stderr(),
                "authrai: warning: the environment variable {name} has no effect; did you mean \
                 {correct}?"
            );
        }

        sources.resolve().map_err(|error| Failure::new(Exit::Config, error.to_string()))
    }
}
