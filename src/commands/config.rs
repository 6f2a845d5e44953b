//! `authrai config`: prints the effective configuration and the key reference.

use std::{
    io::{self, Write as _},
    path::PathBuf,
};

use authrai_cli::{Failure, output::print};
use authrai_node::config::{self, Config, Profile};
use authrai_protocol::oauth::is_discoverable;
use clap::{Subcommand, ValueEnum};

use super::Overrides;

/// `authrai config`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Print the effective configuration and the source of each value, with secrets hidden
    Show {
        /// Configuration file (TOML)
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        /// Output format
        #[arg(long, value_enum, default_value_t = Format::Toml)]
        format: Format,
        /// Show the configuration for `authrai dev` instead of `authrai serve`
        #[arg(long, conflicts_with = "config")]
        dev: bool,
        #[command(flatten)]
        overrides: Overrides,
    },
    /// Print the configuration reference as Markdown
    Reference,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Format {
    Toml,
    Json,
}

/// Runs `authrai config`.
///
/// # Errors
/// If the configuration is invalid.
pub fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Reference => print(&config::reference()),
        Command::Show { config: file, format, dev, overrides } => {
            let profile = if dev { Profile::Dev } else { Profile::Serve };
            let resolved = overrides.resolve(profile, file, &[])?;
            print(&match format {
                Format::Toml => config::as_toml(&resolved),
                Format::Json => config::as_json(&resolved),
            })?;

            for warning in warnings(&resolved.config) {
                // Stderr may be closed.
                let _ = writeln!(io::stderr(), "Warning: {warning}");
            }
            Ok(())
        }
    }
}

/// Returns warnings about settings that are valid but rarely intended.
pub(super) fn warnings(config: &Config) -> Vec<&'static str> {
    let mut warnings = Vec::new();

    let url = config.public_url.0.as_str();
    if !is_discoverable(config.tokens.issuer.0.as_str(), url) {
        warnings.push(NO_OAUTH);
    }
    if config.tls.certificate_file.is_some() && url.starts_with("http://") {
        warnings.push(NOT_HTTPS);
    }

    let peers = &config.peers;
    let listens_everywhere = peers.listen.is_some_and(|address| address.ip().is_unspecified());
    if listens_everywhere && peers.advertise.is_none() {
        warnings.push(NO_ADDRESS);
    }
    if peers.listen.is_none() && peers.certificate_file.is_some() {
        warnings.push(NO_PEERS);
    }

    warnings
}

const NO_OAUTH: &str = "the OAuth endpoints return 404, because `tokens.issuer` differs from \
                        `public_url` and OAuth clients would reject the issuer (RFC 8414, \
                        section 3.3). Remove `tokens.issuer`, or set it to the public URL.";
const NOT_HTTPS: &str = "this node accepts only https, but `public_url` sends OAuth clients to \
                         http, and dashboard cookies are not marked Secure. Use https:// in \
                         `public_url`.";
const NO_ADDRESS: &str = "`peers.listen` is not a specific address, so nodes on other machines \
    cannot reach this one. Set `peers.advertise`.";
const NO_PEERS: &str = "`peers.certificate_file` has no effect without `peers.listen`: this is a \
                        single-node cluster.";
