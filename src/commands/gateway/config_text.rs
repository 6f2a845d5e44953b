//! Finds and writes `gateway.yaml`. An existing file is edited as text, which keeps its comments.

use std::{net::SocketAddr, path::PathBuf};

use authrai_cli::{
    Exit, Failure, invocation,
    remote::{Access, text},
};
use authrai_gateway::{
    config::{Config, ConfigError, LISTEN, is_loopback},
    mcp::scalar,
};
use clap::Args;
use serde_json::Value;
use url::Url;

/// The mode of the files that belong in git.
pub const FILE_MODE: u32 = 0o644;

/// The `--config` flag.
#[derive(Debug, Args)]
pub struct ConfigFlag {
    /// The gateway's configuration file
    #[arg(
        long,
        value_name = "FILE",
        env = "AUTHRAI_GATEWAY_CONFIG",
        default_value = "gateway.yaml"
    )]
    pub config: PathBuf,
}

/// Reports an invalid file, secret or upstream.
pub fn invalid(error: ConfigError) -> Failure {
    Failure::new(Exit::Config, error.0)
}

/// Returns the command that registers the gateway's resources.
pub fn apply_command(config: &Config) -> String {
    format!("authrai apply -f {}", invocation::quoted(&config.path))
}

/// Returns a file without upstreams, for the cluster in `access` and the tenant of `session`.
pub fn new_file(public_url: Option<&Url>, access: &Access, session: &Value) -> String {
    let local = public_url.filter(|it| it.scheme() == "http" && is_loopback(it));
    let listen = local.and_then(|it| it.socket_addrs(|| None).ok()?.into_iter().min());
    let listen: SocketAddr = listen.unwrap_or(LISTEN);
    let public_url = public_url.map_or(format!("http://{listen}"), ToString::to_string);
    let is_plain =
        |url: &str| Url::parse(url).is_ok_and(|it| it.scheme() == "http" && !is_loopback(&it));
    let allow_http = match access.url.split(',').chain([public_url.as_str()]).any(is_plain) {
        true => {
            "# Tokens cross the network in plain text. Use https, and remove this.\nallow_http: true\n"
        }
        false => "",
    };
    let ca_file = access.ca_file.as_ref().and_then(|it| std::path::absolute(it).ok());
    let ca_file = ca_file.map(|it| format!("  ca_file: {}\n", scalar(&it.to_string_lossy())));
    format!(
        "# Configures `authrai gateway run`. It contains no secrets, so commit it.\n\
         public_url: {}\nlisten: \"{listen}\"\n{allow_http}\n\
         authrai:\n  urls: {}\n  issuer: {}\n  organization: {}\n  environment: {}\n{}\n\
         upstreams:\n",
        scalar(public_url.trim_end_matches('/')),
        Value::from_iter(access.url.split(',')),
        session["issuer"],
        text(&session["organization_id"]),
        text(&session["environment"]),
        ca_file.unwrap_or_default(),
    )
}

/// Adds an upstream with these keys and YAML values to the end of `upstreams`. Returns `None` unless
/// that key starts a block.
pub fn with_upstream(file: &str, name: &str, keys: &[(&str, String)]) -> Option<String> {
    let mut lines: Vec<String> = file.lines().map(str::to_owned).collect();
    let code = |line: &String| line.split('#').next().unwrap_or_default().trim_end().to_owned();
    let start = lines.iter().position(|line| code(line) == "upstreams:")?;
    let rest = lines.iter().map(code).enumerate().skip(start + 1).filter(|(_, it)| !it.is_empty());
    let block: Vec<_> = rest.take_while(|(_, line)| line.starts_with(' ')).collect();
    let width = block.first().map_or(2, |(_, line)| line.len() - line.trim_start().len());
    let indent = " ".repeat(width);
    let key = |(key, value): &(&str, String)| format!("\n{indent}{indent}{key}: {value}");
    let entry = format!("{indent}{}:{}", scalar(name), keys.iter().map(key).collect::<String>());
    lines.insert(block.last().map_or(start, |(at, _)| *at) + 1, entry);
    Some(lines.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upstream_is_added_without_disturbing_the_file() {
        let add = |file| with_upstream(file, "b", &[("url", scalar("http://b"))]);
        for (file, expected) in [
            ("upstreams:", "upstreams:\n  b:\n    url: \"http://b\"\n"),
            (
                "upstreams: # ours\n a: {}\n\n# why\nlisten: x\n",
                "upstreams: # ours\n a: {}\n b:\n  url: \"http://b\"\n\n# why\nlisten: x\n",
            ),
        ] {
            assert_eq!(add(file).unwrap(), expected);
        }
        assert_eq!(add("upstreams: {a: {}}\n"), None);
    }
}
