//! Streaming commands: `audit tail` and `webhook listen`.

use std::io::{self, IsTerminal};

use authrai_core::id::{Environment, Tenant};
use authrai_protocol::webhook::{Message, SigningSecret, signature};
use authrai_sys::clock;
use authrai_text::untrusted;
use clap::{ArgAction, ArgMatches, Command, value_parser};
use serde_json::Value;

use crate::{
    Exit, Failure, flag, http,
    model::{self, AuditEvent, AuditPage},
    output, pasted,
    remote::{
        api::{
            client::Client,
            lookup::{self, Match},
            nouns,
            render::{self, Format},
            request::Request,
            stream::Stream,
        },
        show,
    },
    styled::{self, Look, Text},
};

/// How many past events an interactive tail starts with. Scripts get none.
const EARLIER_EVENTS: u8 = 10;

/// `authrai audit tail`
pub fn tail_command() -> Command {
    let lines = "Start with this many past events [default: 10, or 0 with -o or -q]";
    let lines = flag::with_value("lines", "NUMBER", lines).short('n');
    let after = flag::with_value("after", "SEQ", "Start after this event");
    let event = "Only show these events, such as token.denied or 'policy.*'";
    let agent = flag::with_value("agent-id", "AGENT", "Only show this agent's events");

    Command::new("tail")
        .about("Print the latest audit events and follow new ones")
        .arg(
            flag::with_value("event", "LIST", event).action(ArgAction::Append).value_delimiter(','),
        )
        .arg(agent.visible_alias("agent"))
        .arg(lines.value_parser(value_parser!(u8).range(..=100)).conflicts_with("after"))
        .arg(after.value_parser(value_parser!(u64)))
}

/// The events that a tail shows.
struct Filter {
    /// Event names, or prefixes that end in `*`. Empty matches all events.
    events: Vec<String>,
    agent: Option<String>,
}

impl Filter {
    async fn of(flags: &ArgMatches) -> Result<Self, Failure> {
        let events = flags.get_many::<String>("event").into_iter().flatten();
        let agent = match flags.get_one::<String>("agent-id") {
            Some(given) => {
                let noun = nouns::with_prefix("agent");
                Some(lookup::id(flags, noun.as_slice(), given, Match::AnyCase).await?)
            }
            None => None,
        };
        Ok(Self { events: events.map(|name| name.trim().to_owned()).collect(), agent })
    }

    /// Builds the request for the latest matching events. The node rejects unknown event names.
    fn newest(&self, limit: u8) -> Request {
        let mut request =
            Request::get("/v1/audit?order=desc").or_query("limit", &limit.to_string());
        if !self.events.is_empty() {
            request = request.or_query("event", &self.events.join(","));
        }
        if let Some(agent) = &self.agent {
            request = request.or_query("agent_id", agent);
        }
        request
    }

    fn passes(&self, event: &AuditEvent<'_>) -> bool {
        if self.agent.is_some() && event.base.agent_id != self.agent {
            return false;
        }

        self.events.is_empty()
            || self.events.iter().any(|pattern| match pattern.strip_suffix('*') {
                Some(prefix) => event.name.starts_with(prefix),
                None => event.name == *pattern,
            })
    }
}

/// Runs `authrai audit tail` until its output is closed.
///
/// # Errors
/// If the stream ends.
pub async fn tail(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let format = Format::of(flags);
    let filter = Filter::of(flags).await?;
    let after = flags.get_one::<u64>("after").copied();
    let default = if format == Format::Table && after.is_none() { EARLIER_EVENTS } else { 0 };
    let earlier = flags.get_one::<u8>("lines").copied().unwrap_or(default);

    // Open the stream before fetching past events, so that no event is missed between the two.
    let mut stream = Stream::open(&client, after).await?;
    let page: AuditPage = model::parse(&client.up_to_limit(&filter.newest(earlier.max(1))).await?)?;
    if format == Format::Table && io::stderr().is_terminal() {
        output::note("following the audit log. Press Ctrl-C to stop");
    }

    let mut printed_seq = 0;
    for json in page.data.iter().take(earlier.into()).rev() {
        let event = AuditEvent::parse(json)?;
        printed_seq = event.base.seq;
        if !output::pass_on(&format_event(&event, &page.names, format)?)? {
            return Ok(());
        }
    }

    loop {
        let json = stream.event().await?;
        let event = AuditEvent::parse(&json)?;
        if event.base.seq <= printed_seq || !filter.passes(&event) {
            continue;
        }
        if !output::pass_on(&format_event(&event, &stream.names, format)?)? {
            return Ok(());
        }
    }
}

/// Formats one event as terminal-safe output.
fn format_event(event: &AuditEvent<'_>, names: &Value, format: Format) -> Result<String, Failure> {
    Ok(match format {
        Format::Table => styled::joined(&show::events::streamed(event, names, styled::columns())),
        Format::Json => untrusted::harmless(&format!("{}\n", event.json)),
        Format::Yaml => format!("---\n{}", render::yaml(event.json)?),
        Format::Quiet => untrusted::word(&event.base.id) + "\n",
    })
}

/// `authrai webhook listen`
pub fn listen_command() -> Command {
    Command::new("listen")
        .about("Forward events to a local endpoint as signed webhooks")
        .arg(flag::with_value("forward-to", "URL", "URL to forward events to").required(true))
}

/// Runs `authrai webhook listen`. Sends the same messages that a webhook endpoint would receive,
/// signed with a secret that is valid only for this run.
///
/// # Errors
/// If the stream ends.
pub async fn listen(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let to = pasted::with_scheme(flags.get_one::<String>("forward-to").map_or("", String::as_str));
    let tenant = tenant(&client).await?;
    let secret = SigningSecret::mint();
    let receiver = http::client(&to, flags.get_one::<String>("ca-file").map(String::as_str))?;
    let mut stream = Stream::open(&client, None).await?;

    let mut lines = vec![Text::from(format!("Forwarding events to {to}. Press Ctrl-C to stop."))];
    lines.extend(styled::shown_once("signing secret", &secret.text()));
    lines.push(Text::default());
    styled::show(&lines)?;

    loop {
        let event = stream.event().await?;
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

        let response = match request.send().await {
            Ok(response) if response.status().is_success() => {
                Look::Good.of(response.status().to_string())
            }
            Ok(response) => Look::Bad.of(response.status().to_string()),
            Err(error) => Look::Bad.of(http::no_response(&to, &error).message),
        };
        let name = untrusted::word(&AuditEvent::parse(&event)?.name);
        styled::show(&[Text::from(name) + ": " + response])?;
    }
}

/// Returns the organization and environment of the client's key.
async fn tenant(client: &Client) -> Result<Tenant, Failure> {
    let identity = client.identity().await?;
    let Some(org) = identity.organization_id.and_then(|id| id.parse().ok()) else {
        let message = "webhooks belong to an organization: log in with an API key";
        return Err(Failure::new(Exit::Usage, message));
    };

    let environment = match identity.environment {
        Some(model::Environment::Test) => Environment::Test,
        _ => Environment::Live,
    };
    Ok(Tenant { org, environment })
}
