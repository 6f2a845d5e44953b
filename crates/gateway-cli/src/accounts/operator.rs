//! The operator's own credential for an upstream. It is used only to list the upstream's tools, and
//! is never stored.

use std::path::Path;

use authrai_cli::{Exit, Failure};
use authrai_gateway::config::{Config, SecretSource};
use secrecy::SecretString;
use serde_json::json;

use super::{
    remote::{Remote, failed},
    sign_in::{secret_in, sign_in},
};

pub struct Operator<'a> {
    pub secret_env: Option<&'a str>,
    pub secret_file: Option<&'a Path>,
    pub callback_port: Option<u16>,
}

impl Operator<'_> {
    /// Reads the operator's key, or has the operator sign in. Returns `None` if the upstream does
    /// not use personal accounts.
    pub async fn token(
        &self,
        config: &Config,
        name: &str,
    ) -> Result<Option<SecretString>, Failure> {
        let Some(accounts) = &config.upstreams[name].accounts else { return Ok(None) };
        if let Some(variable) = self.secret_env {
            return secret_in("--secret-env", variable).map(Some);
        }
        if let Some(file) = self.secret_file {
            let key = SecretSource::File(file).read();
            return key.map(Some).map_err(|why| failed(format!("--secret-file: {why}")));
        }

        let accounts = json!(accounts);
        if accounts["type"] == "api_key" {
            let message = format!(
                "listing the tools of {name} needs your own key, which is not stored. Export it, \
                 and pass --secret-env VARIABLE"
            );
            return Err(Failure::new(Exit::Usage, message));
        }

        let remote = Remote::new(config, name)?;
        Box::pin(sign_in(&remote, accounts, self.callback_port)).await.map(Some)
    }
}
