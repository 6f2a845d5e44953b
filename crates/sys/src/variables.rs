//! Validates the environment variables of the runtime, the system's CAs and proxies. Given a bad
//! value, the libraries that read them would panic or silently ignore it. Errors never show the
//! value, because it may be a secret.

use std::{env, fs::File};

use hyper::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use url::Url;

/// Space-separated variable names, and the format they share.
pub struct Rule(&'static str, Format);

/// One line per invalid variable.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidVariables(pub String);

/// The async runtime.
pub const RUNTIME: &[Rule] = &[Rule("TOKIO_WORKER_THREADS", Format::Threads)];

/// The system's CA certificates.
pub const CERTIFICATES: &[Rule] = &[Rule("SSL_CERT_FILE", Format::File)];

/// The proxy for the CLI and the trace exporter.
pub const PROXIES: &[Rule] =
    &[Rule("HTTPS_PROXY https_proxy HTTP_PROXY http_proxy ALL_PROXY all_proxy", Format::Proxy)];

#[derive(Clone, Copy)]
enum Format {
    Proxy,
    File,
    Threads,
}

impl Format {
    fn accepts(self, value: &str) -> bool {
        match self {
            Self::Proxy => is_proxy(value),
            Self::File => File::open(value)
                .and_then(|file| file.metadata())
                .is_ok_and(|metadata| !metadata.is_dir()),
            Self::Threads => matches!(value.parse::<u32>(), Ok(1..=1_024)),
        }
    }

    const fn requirement(self) -> &'static str {
        match self {
            Self::Proxy => "a proxy's URL, such as http://proxy.example.com:3128",
            Self::File => "the path of a readable file",
            Self::Threads => "a whole number from 1 to 1024",
        }
    }
}

fn is_proxy(value: &str) -> bool {
    let matcher = Matcher::builder().all(value.to_owned()).build_lossy();
    let proxy = matcher.intercept(&Uri::from_static("https://example.com"));
    proxy.is_some_and(|proxy| Url::parse(&proxy.uri().to_string()).is_ok())
}

/// Checks the variables that are set. An empty variable counts as unset, except for
/// `TOKIO_WORKER_THREADS`.
///
/// # Errors
///
/// Fails if any is invalid.
pub fn check(rules: &[Rule]) -> Result<(), InvalidVariables> {
    let mut problems = Vec::new();
    for Rule(names, format) in rules {
        for name in names.split(' ') {
            let Some(value) = env::var_os(name) else { continue };
            if value.is_empty() && !matches!(format, Format::Threads) {
                continue;
            }

            if !value.to_str().is_some_and(|value| format.accepts(value)) {
                let requirement = format.requirement();
                problems.push(format!("the environment variable {name} must be {requirement}"));
            }
        }
    }

    if problems.is_empty() { Ok(()) } else { Err(InvalidVariables(problems.join("\n"))) }
}
