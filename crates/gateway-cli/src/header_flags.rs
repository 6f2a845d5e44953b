//! The `--header` flag of `gateway add` and `resource tools`.

use std::collections::BTreeMap;

use authrai_cli::{Exit, Failure};
use authrai_gateway::url_keys::has_key_prefix;
use clap::Args;
use reqwest::header::{HeaderName, HeaderValue};

/// Name suffixes of headers that carry credentials.
const CREDENTIAL_SUFFIXES: [&str; 11] = [
    "auth",
    "authentication",
    "authorization",
    "cookie",
    "credential",
    "credentials",
    "jwt",
    "key",
    "password",
    "secret",
    "token",
];
/// Headers that the gateway sets for each request, and that therefore cannot be configured.
pub const RESERVED: [&str; 8] = [
    "connection",
    "content-length",
    "content-type",
    "mcp-method",
    "mcp-name",
    "mcp-protocol-version",
    "mcp-session-id",
    "transfer-encoding",
];

// Not parsed by clap, whose errors would print a value that may be a secret.
#[derive(Debug, Args)]
pub struct HeaderFlags {
    /// Send this header, such as 'X-Tenant: acme', but never a secret; can be repeated
    #[arg(long, value_name = "HEADER")]
    header: Vec<String>,
}

impl HeaderFlags {
    /// Returns the headers by name. `secret_header` is the value of `--secret-header`.
    pub fn parse(&self, secret_header: Option<&str>) -> Result<BTreeMap<String, String>, Failure> {
        let mut headers = BTreeMap::<String, String>::new();
        for line in &self.header {
            let (name, value) = split(line).ok_or_else(|| usage("must be 'Name: value'"))?;

            if is_credential(name, value) {
                return Err(usage(&format!(
                    "{name} looks like a credential. Put it in a variable, and pass `--secret-env \
                     VARIABLE --secret-header {name}`. If it is not secret, list it under the \
                     upstream's `headers` in gateway.yaml, and run `authrai gateway pin`"
                )));
            }
            if RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(name)) {
                return Err(usage(&format!("{name} is set automatically. Omit it")));
            }
            let mut taken = headers.keys().map(String::as_str).chain(secret_header);
            if taken.any(|other| other.eq_ignore_ascii_case(name)) {
                return Err(usage(&format!("{name} is already set by another flag")));
            }

            headers.insert(name.to_owned(), value.to_owned());
        }
        Ok(headers)
    }
}

fn split(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once(':')?;
    let value = value.trim();

    let is_valid = name.parse::<HeaderName>().is_ok() && value.parse::<HeaderValue>().is_ok();
    (is_valid && !value.is_empty()).then_some((name, value))
}

fn is_credential(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let value = value.to_ascii_lowercase();

    CREDENTIAL_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
        || ["bearer ", "basic "].iter().any(|scheme| value.starts_with(scheme))
        || has_key_prefix(&value)
}

fn usage(why: &str) -> Failure {
    Failure::new(Exit::Usage, format!("--header {why}"))
}
