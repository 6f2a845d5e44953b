//! What an upstream's keys describe: a server at a URL, or a command.

use crate::config::{ConfigError, ProtocolName, Setting, UpstreamConfig};

/// How an upstream is reached.
pub enum Target<'a> {
    Url(&'a Setting),
    Command(&'a str),
}

impl<'a> Target<'a> {
    /// Rejects every key that would have no effect on this kind of upstream.
    pub fn of(own: &'a UpstreamConfig) -> Result<Self, ConfigError> {
        let shared_secret =
            [("secret_env", own.secret_env.is_some()), ("secret_file", own.secret_file.is_some())];
        let gateway_secret = [
            ("gateway_secret_env", own.gateway_secret_env.is_some()),
            ("gateway_secret_file", own.gateway_secret_file.is_some()),
        ];
        let of_url = [
            ("protocol: http", own.protocol == ProtocolName::Http),
            ("secret_header", own.secret_header.is_some()),
            ("secret_scheme", own.secret_scheme.is_some()),
            ("headers", !own.headers.is_empty()),
            ("forward_identity", own.forward_identity),
            ("ca_file", own.ca_file.is_some()),
        ];
        let of_command = [
            ("args", !own.args.is_empty()),
            ("cwd", own.cwd.is_some()),
            ("env", !own.env.is_empty()),
            ("max_processes", own.max_processes.is_some()),
            ("processes_per_caller", own.processes_per_caller.is_some()),
            ("idle_seconds", own.idle_seconds.is_some()),
            ("start_seconds", own.start_seconds.is_some()),
        ];

        if own.accounts.is_some() {
            if own.plain_url().is_none() {
                return Err(ConfigError(
                    "personal `accounts` need a `url` that is not secret".into(),
                ));
            }
            reject(&shared_secret, "cannot be a fallback for personal `accounts`. Remove it")?;
        } else {
            reject(&gateway_secret, "is only for personal `accounts`. Remove it")?;
        }

        match (&own.url, &own.command) {
            (Some(url), None) => {
                reject(&of_command, "is only for a `command`. Remove it")?;
                Ok(Self::Url(url))
            }
            (None, Some(command)) => {
                let fix = "is only for a `url`. Use `env: {NAME: {secret_env: VARIABLE}}` instead";
                reject(&shared_secret, fix)?;
                reject(&of_url, "is only for a `url`. Remove it")?;
                Ok(Self::Command(command))
            }
            (Some(_), Some(_)) => Err(ConfigError("set `url` or `command`, not both".into())),
            (None, None) => Err(ConfigError("it needs a `url` or a `command`".into())),
        }
    }
}

fn reject(keys: &[(&str, bool)], why: &str) -> Result<(), ConfigError> {
    match keys.iter().find(|(_, is_set)| *is_set) {
        Some((key, _)) => Err(ConfigError(format!("`{key}` {why}"))),
        None => Ok(()),
    }
}
