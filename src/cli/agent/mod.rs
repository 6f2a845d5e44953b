//! The commands for an agent itself: `authrai token` gets a token, and `authrai delegate` exchanges one.
//!
//! They need no API key: the agent proves its identity to the authorization server of its organisation. The
//! environment says which one, and which agent. This module must not know the API below `/v1`.

mod cache;
mod identity;

use std::{io, time::Duration};

use clap::{ArgAction, ArgMatches, Command};
use serde_json::{Value, json};

use self::{cache::Cache, identity::Identity};
use super::{Exit, Failure, flag, http, output::print};

const ENVIRONMENT: &str = "\
The agent proves its identity with one of these:
  AUTHRAI_CLIENT_ID and AUTHRAI_CLIENT_SECRET  its id and its secret key, which is not sent
  AUTHRAI_ASSERTION_FILE                       a file with a token of the platform
  a job of GitHub Actions                      with the permission id-token: write";

/// Adds the flags of `authrai token` to the group with the commands on tokens.
pub fn with_flags(group: Command) -> Command {
    let example = "\
Examples:
  authrai token --resource https://mcp.example.com/mcp --scope files.read
  authrai token --resource https://mcp.example.com/mcp --format headers";
    let group = group
        .about("Get a token as an agent; issue, verify and revoke tokens")
        .subcommand_required(false)
        .arg_required_else_help(false)
        .args_conflicts_with_subcommands(true)
        .after_help(format!(
            "Without a command, prints a token of the agent.\n\n{ENVIRONMENT}\n\n{example}"
        ));
    with_request(group)
        .arg(flag::switch("no-cache", "Get a new token, even if the last one is still valid"))
}

/// `authrai delegate`
pub fn delegate_command() -> Command {
    let subject = "The token to exchange; - reads it from standard input, so that no list of \
                   processes shows it";
    let command = Command::new("delegate")
        .about("Exchange a token for one with less authority, or for the next service")
        .after_help(format!(
            "{ENVIRONMENT}\n\nExample:\n  authrai token --scope files.read,files.write | authrai delegate --subject-token - --scope files.read"
        ))
        .arg(flag::with_value("subject-token", "TOKEN", subject).required(true));
    with_request(command)
}

fn with_request(command: Command) -> Command {
    let issuer = flag::with_value("issuer", "URL", "Issuer of the agent's tokens");
    let scope = flag::with_value("scope", "SCOPE", "Scopes, separated by commas; repeatable");
    let ttl = flag::with_value("ttl", "SECONDS", "Lifetime of the token");
    let format = flag::with_value("format", "FORMAT", "Format of the output");
    command
        .arg(issuer.env("AUTHRAI_ISSUER"))
        .arg(flag::with_value("resource", "URL", "Service for which the token is intended"))
        .arg(scope.action(ArgAction::Append).value_delimiter(','))
        .arg(ttl.value_parser(clap::value_parser!(u64)))
        .arg(flag::with_value("may-act", "AGENT", "Agent that can exchange the token"))
        .arg(flag::with_value(
            "authorization-details",
            "JSON",
            "The one action that the token allows (RFC 9396)",
        ))
        .arg(flag::switch("single-use", "Get a token that works once"))
        .arg(format.value_parser(["token", "json", "headers", "env"]).default_value("token"))
        .arg(flag::switch("no-wait", "End with the code 75 if a person has to approve the request"))
        .arg(flag::ca_file())
}

/// Runs `authrai token`.
///
/// # Errors
///
/// If the agent gets no token.
pub async fn token(flags: &ArgMatches) -> Result<(), Failure> {
    let asker = Asker::new(flags)?;
    let parameters = parameters(flags);
    let cache = Cache::of(&asker.issuer, &asker.identity, &parameters);
    let kept = cache.as_ref().filter(|_| !flags.get_flag("no-cache")).and_then(Cache::read);
    let answer = match kept {
        Some(answer) if !asker.is_refused(&answer).await => answer,
        _ => {
            let form = [("grant_type", "client_credentials".to_owned())];
            let answer = asker.ask(form.into_iter().chain(parameters).collect()).await?;
            // A token for one action is of no use later, and its details can be personal data.
            let is_bound =
                answer["single_use"] == true || !answer["authorization_details"].is_null();
            if let Some(cache) = cache.filter(|_| !is_bound) {
                cache.write(&answer);
            }
            answer
        }
    };
    show(&answer, flags)
}

/// Runs `authrai delegate`.
///
/// # Errors
///
/// If the token cannot be exchanged.
pub async fn delegate(flags: &ArgMatches) -> Result<(), Failure> {
    let given = flags.get_one::<String>("subject-token").map_or("", String::as_str);
    let subject = match given {
        "-" => io::read_to_string(io::stdin())
            .map_err(|error| super::output::unreadable(&"standard input", &error))?,
        token => token.to_owned(),
    };
    let form = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange".to_owned()),
        ("subject_token", subject.trim().to_owned()),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token".to_owned()),
    ];
    let form = form.into_iter().chain(parameters(flags)).collect();
    show(&Asker::new(flags)?.ask(form).await?, flags)
}

type Form = Vec<(&'static str, String)>;

/// Returns the parameters that all grants share.
fn parameters(flags: &ArgMatches) -> Form {
    let scopes: Vec<&str> =
        flags.get_many::<String>("scope").into_iter().flatten().map(String::as_str).collect();
    let text = |name| flags.get_one::<String>(name).cloned();
    let all = [
        ("resource", text("resource")),
        ("scope", (!scopes.is_empty()).then(|| scopes.join(" "))),
        ("ttl", flags.get_one::<u64>("ttl").map(u64::to_string)),
        ("may_act", text("may-act")),
        ("authorization_details", text("authorization-details")),
        ("single_use", flags.get_flag("single-use").then(|| "true".to_owned())),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

fn show(answer: &Value, flags: &ArgMatches) -> Result<(), Failure> {
    let token = answer["access_token"].as_str().unwrap_or_default();
    let format = flags.get_one::<String>("format").map_or("token", String::as_str);
    print(&match format {
        "json" => format!("{answer:#}\n"),
        "headers" => format!("{}\n", json!({"Authorization": format!("Bearer {token}")})),
        "env" => format!("AUTHRAI_TOKEN={token}\n"),
        _ => format!("{token}\n"),
    })
}

/// Requests tokens as one agent.
struct Asker {
    http: reqwest::Client,
    ca_file: Option<String>,
    issuer: String,
    identity: Identity,
    waits: bool,
}

impl Asker {
    fn new(flags: &ArgMatches) -> Result<Self, Failure> {
        let issuer = flags.get_one::<String>("issuer").filter(|it| !it.is_empty()).ok_or_else(|| {
            let message = "there is no issuer. Set AUTHRAI_ISSUER to the URL that `authrai login` shows. \
                           For the commands on all tokens, see: authrai token --help";
            Failure::new(Exit::Usage, message)
        })?;
        let issuer = issuer.trim_end_matches('/').to_owned();
        let ca_file = flags.get_one::<String>("ca-file").cloned();
        let http = http::client(&issuer, ca_file.as_deref())?;
        Ok(Self {
            http,
            ca_file,
            identity: Identity::find()?,
            issuer,
            waits: !flags.get_flag("no-wait"),
        })
    }

    /// Returns whether the cluster says that a kept token is no longer valid.
    async fn is_refused(&self, answer: &Value) -> bool {
        let cluster = self.issuer.split("/o/").next().unwrap_or_default();
        let question = json!({"token": answer["access_token"]});
        let sent = self.http.post(format!("{cluster}/v1/tokens/verify")).json(&question).send();
        let Ok(answer) = sent.await else { return false };
        answer.json::<Value>().await.is_ok_and(|verdict| verdict["valid"] == false)
    }

    /// Requests a token, and waits while a person has to approve the request.
    async fn ask(&self, form: Form) -> Result<Value, Failure> {
        let url = format!("{}/oauth/token", self.issuer);
        let mut is_announced = false;
        loop {
            // An assertion works once.
            let proof = self.identity.prove(self.ca_file.as_deref(), &self.issuer).await?;
            let form: Form = form.iter().cloned().chain(proof).collect();
            let body =
                url::form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
            let request = self.http.post(&url).body(body);
            let request = request.header("content-type", "application/x-www-form-urlencoded");
            let sent = request.send().await;
            let answer = sent.map_err(|error| http::no_answer(&url, &error))?;
            let status = answer.status();
            let body = http::json_of(&url, answer).await?;
            if status.is_success() && has_token(&body) {
                return Ok(body);
            }
            if body["error"] != "authorization_pending" {
                let exit =
                    if status.is_client_error() { Exit::Negative } else { Exit::Unavailable };
                return Err(Failure::new(
                    exit,
                    crate::untrusted::line(&refusal(&body, status.as_u16())),
                ));
            }
            let approval = super::remote::text(&body["approval_id"]);
            if !self.waits {
                let message = format!(
                    "a person has to approve the request: authrai approval approve {approval}. Then \
                     run this command again"
                );
                return Err(Failure::new(Exit::TryAgain, message));
            }
            if !is_announced {
                eprintln!("Waiting for a person: authrai approval approve {approval}");
                eprintln!("They can also open {}", super::remote::text(&body["approval_url"]));
                is_announced = true;
            }
            tokio::time::sleep(Duration::from_secs(body["interval"].as_u64().unwrap_or(5))).await;
        }
    }
}

/// Returns whether the answer has a token that is safe in a header and in a shell (RFC 6750, section 2.1).
fn has_token(answer: &Value) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~+/=".contains(c);
    answer["access_token"].as_str().is_some_and(|it| !it.is_empty() && it.chars().all(is_plain))
}

/// Returns the sentence for an error of RFC 6749, section 5.2.
fn refusal(body: &Value, status: u16) -> String {
    match (body["error_description"].as_str(), body["code"].as_str()) {
        // These two only say that the request is wrong, and the detail says how.
        (Some(detail), None | Some("validation_failed" | "bad_request")) => detail.to_owned(),
        (Some(detail), Some(code)) => format!("{detail} See: authrai explain {code}"),
        _ => format!(
            "the authorization server answered {status} without a token. Check AUTHRAI_ISSUER"
        ),
    }
}
