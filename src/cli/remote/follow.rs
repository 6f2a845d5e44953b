//! Commands that follow a node: `audit tail`, `audit export`, `approval watch` and `webhook listen`.

use std::{
    io::{self, BufRead, Write},
    time::Duration,
};

use clap::{Arg, ArgMatches, Command};
use futures_util::StreamExt;
use serde_json::{Value, json};

use super::{
    client::Client,
    render::{Format, text},
    request::Request,
};
use crate::{
    cli::{Exit, Failure, http, output, print, progress, stopped_export},
    clock,
    domain::{Environment, Tenant},
    webhooks::{Message, SigningSecret, signature},
};

const POLL_EVERY: Duration = Duration::from_secs(2);

/// `authrai audit tail`
pub fn tail_command() -> Command {
    let after = Arg::new("after").long("after").value_name("SEQ").help("Begin after this event");
    Command::new("tail").about("Print audit events as they happen").arg(after)
}

/// Runs `authrai audit tail`.
///
/// # Errors
/// If the stream ends.
pub async fn tail(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let format = Format::of(flags);
    let after = flags.get_one::<String>("after").map_or("", String::as_str);
    events(&client, after, async |event| {
        if format == Format::Json {
            return print(&format!("{event}\n"));
        }
        let [at, name, actor] = [&event["at"], &event["event"], &event["actor"]["id"]].map(text);
        print(&format!("{at}  {name:<24} {actor}  {}\n", event["data"]))
    })
    .await
}

/// Calls `each` for every event of the audit stream, in order.
async fn events(
    client: &Client,
    after: &str,
    each: impl AsyncFn(Value) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let query = if after.is_empty() { String::new() } else { format!("?after_seq={after}") };
    let answer = client.open(&Request::get(&format!("/v1/audit/stream{query}"))).await?;
    let (mut stream, mut unread) = (answer.bytes_stream(), Vec::new());
    while let Some(piece) = stream.next().await {
        unread.extend_from_slice(&piece.map_err(|error| http::no_answer(&client.url, &error))?);
        while let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = unread.drain(..=end).collect();
            let data = line.strip_prefix(b"data:").map(<[u8]>::trim_ascii);
            if let Some(event) = data.and_then(|data| serde_json::from_slice(data).ok()) {
                each(event).await?;
            }
        }
    }
    let message = "the node has ended the stream: it stops, or the key is no longer valid";
    Err(Failure::new(Exit::Unavailable, message))
}

/// `authrai audit export`
pub fn export_command() -> Command {
    Command::new("export")
        .about("Export the whole audit log to a file")
        .after_help("Check the file afterwards: authrai audit verify FILE")
        .arg(
            Arg::new("out").value_name("FILE").required(true).help("The new file, *.json or *.csv"),
        )
        .args(stopped_export::flags())
}

/// Runs `authrai audit export`.
///
/// # Errors
/// If the export is incomplete, or the file cannot be written.
pub async fn export(flags: &ArgMatches) -> Result<(), Failure> {
    let path = flags.get_one::<String>("out").map_or("", String::as_str);
    if let Some(data_dir) = flags.get_one::<std::path::PathBuf>("data-dir") {
        return stopped_export::run(data_dir, path.as_ref(), flags);
    }
    let client = Client::new(flags, false)?;
    let format = if path.ends_with(".csv") { "csv" } else { "json" };
    let answer = client.open(&Request::get(&format!("/v1/audit/export?format={format}"))).await?;
    let head = answer.headers().get("authrai-audit-head").and_then(|head| head.to_str().ok());
    let head = head.unwrap_or_default().to_owned();
    let failed = |error: io::Error| {
        Failure::new(Exit::CannotCreate, format!("cannot write {path}: {error}"))
    };
    let mut file = std::fs::File::create(path).map_err(failed)?;
    let bar = progress::of_bytes(answer.content_length());
    let mut stream = answer.bytes_stream();
    while let Some(piece) = stream.next().await {
        let piece = piece.map_err(|error| http::no_answer(&client.url, &error))?;
        file.write_all(&piece).map_err(failed)?;
        bar.inc(piece.len() as u64);
    }
    bar.finish_and_clear();
    file.sync_all().map_err(failed)?;
    let (number, hash) = head.split_once(':').unwrap_or(("", ""));
    print(&format!(
        "{number} events in {path}.\n\nCheck them: authrai audit verify {path} --head {hash}\n"
    ))
}

/// `authrai approval watch`
pub fn watch_command() -> Command {
    Command::new("watch").about("Show token requests that need an approval, and answer them here")
}

/// Runs `authrai approval watch`, until standard input ends.
///
/// # Errors
/// If the node does not answer.
pub async fn watch(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let _ = writeln!(io::stderr(), "Waiting for requests. Press Ctrl-C to stop.");
    let mut skipped = Vec::new();
    loop {
        let waiting = client.send(&Request::get("/v1/approvals?status=pending&limit=100")).await?;
        let mut waiting = waiting["data"].as_array().cloned().unwrap_or_default();
        waiting.retain(|approval| !skipped.contains(&text(&approval["id"])));
        for approval in waiting.iter().rev() {
            let id = text(&approval["id"]);
            print(&question(approval))?;
            let verb = match answer_of_user().await?.as_deref() {
                Some("a") => "approve",
                Some("d") => "deny",
                Some(_) => {
                    skipped.push(id);
                    continue;
                }
                None => return Ok(()),
            };
            match client
                .send(&Request::post(&format!("/v1/approvals/{id}/{verb}"), json!({})))
                .await
            {
                Ok(answered) => print(&format!("{}\n\n", text(&answered["status"])))?,
                // Someone else was faster, or the key requested the token itself.
                Err(refused) if refused.exit == Exit::Negative => {
                    skipped.push(id);
                    print(&format!("{}\n\n", refused.message))?;
                }
                Err(failure) => return Err(failure),
            }
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

fn question(approval: &Value) -> String {
    let request = &approval["request"];
    let [agent, owner] = [&approval["agent"]["name"], &approval["agent"]["owner"]].map(text);
    let [scope, target, ttl, intent] =
        ["scope", "target_service", "ttl", "intent"].map(|field| text(&request[field]));
    let by = text(&approval["asked_by"]);
    let parties = [
        ("on behalf of", "subject"),
        ("derived from", "parent_token_id"),
        ("can be passed to", "may_act"),
    ];
    let line = |(label, field)| Some(format!("{label} {}\n  ", text(request.get(field)?)));
    let parties: String = parties.into_iter().filter_map(line).collect();
    format!(
        "{agent} of {owner} requests {scope} at {target} for {ttl} s\n  intent: {intent}\n  \
         {parties}requested by {by}\n[a]pprove, [d]eny, [s]kip? "
    )
}

/// Reads a line without blocking the runtime. `None` at the end of standard input.
async fn answer_of_user() -> Result<Option<String>, Failure> {
    let read = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        io::stdin().lock().read_line(&mut line).map(|read| (read, line))
    });
    let read = read.await.map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
    let (read, line) = read.map_err(|error| output::unreadable(&"standard input", &error))?;
    Ok((read > 0).then(|| line.trim().to_lowercase()))
}

/// `authrai webhook listen`
pub fn listen_command() -> Command {
    Command::new("listen")
        .about("Send events to a service on this machine, signed like webhooks")
        .after_help("Example:\n  authrai webhook listen --forward-to http://127.0.0.1:3000/hooks")
        .arg(
            Arg::new("forward-to")
                .long("forward-to")
                .value_name("URL")
                .required(true)
                .help("The service's endpoint"),
        )
}

/// Runs `authrai webhook listen`. The messages are those that an endpoint would get, with a secret
/// that is valid only for this run.
///
/// # Errors
/// If the stream ends.
pub async fn listen(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let to = flags.get_one::<String>("forward-to").cloned().unwrap_or_default();
    let identity = client.send(&Request::get("/v1/session")).await?;
    let organization = text(&identity["organization_id"]).parse();
    let org = organization.map_err(|_| {
        Failure::new(Exit::Usage, "webhooks belong to an organisation: log in with an API key")
    })?;
    let is_test = identity["environment"] == "test";
    let environment = if is_test { Environment::Test } else { Environment::Live };
    let tenant = Tenant { org, environment };
    let secret = SigningSecret::mint();
    print(&format!("Signing secret: {}\nForwarding events to {to}\n", &*secret.text()))?;
    let receiver = http::client(&to, flags.get_one::<String>("ca-file").map(String::as_str))?;
    events(&client, "", async |event| {
        let message = Message::of(tenant, &event.to_string())
            .map_err(|error| Failure::new(Exit::Data, error.to_string()))?;
        let now_s = clock::now_ms() / 1_000;
        let id = message.event.to_string();
        let signature = signature(std::slice::from_ref(&secret), &id, now_s, &message.body);
        let request = receiver
            .post(&to)
            .header("content-type", "application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", now_s)
            .header("webhook-signature", signature)
            .body(message.body);
        let answer = match request.send().await {
            Ok(answer) => answer.status().to_string(),
            Err(error) => http::no_answer(&to, &error).message,
        };
        print(&format!("{}: {answer}\n", text(&event["event"])))
    })
    .await
}
