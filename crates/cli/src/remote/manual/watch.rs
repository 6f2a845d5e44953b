//! `authrai approval watch`: prompts a reviewer for each token request or call that needs
//! approval.
//!
//! Parts of the prompt are written by the requesting agent. That text comes first, and is escaped,
//! marked and length-limited. The facts come last, next to the question, and are never truncated.

use std::{
    collections::HashSet,
    io::{self, BufRead, Write},
    time::Duration,
};

use authrai_sys::untrusted;
use authrai_token::target::normalized;
use clap::{ArgMatches, Command};
use rustix::termios::{QueueSelector, tcflush};
use serde_json::{Value, json};

use crate::{
    Exit, Failure,
    output::{self, print},
    remote::{
        api::{
            client::Client,
            render::{items, text},
            request::Request,
        },
        show::{headline, review, units},
    },
    styled::Text,
};

const POLL_EVERY: Duration = Duration::from_secs(2);
/// Width of a line of untrusted text. With its label it fits in 80 columns, so untrusted text never
/// starts a row.
const LINE_COLUMNS: usize = 64;
const COLUMNS: usize = 80;
/// Width of a line of arguments, without its bar.
const ARGUMENT_COLUMNS: usize = COLUMNS - 4;
/// How many characters of resource and scopes, and lines of a call, fit on a 24-row terminal along
/// with the question.
const ACCESS_MAX_CHARS: usize = 320;
const CALL_LINES_MAX: usize = 14;
/// How many short arguments are repeated next to the question, if the call is longer.
const REPEATED_ARGUMENTS: usize = 8;
/// What the reviewer must type to approve a request that is too long to fit on screen.
const APPROVE_ALL: &str = "approve all";

/// `authrai approval watch`
pub fn command() -> Command {
    Command::new("watch").about("Review pending token requests and calls interactively")
}

/// Runs `authrai approval watch` until stdin closes.
///
/// # Errors
/// If the node is unreachable.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let _ = writeln!(io::stderr(), "Waiting for requests. Press Ctrl-C to stop.");
    let mut asked = HashSet::new();
    loop {
        for approval in waiting(&client, &asked).await?.iter().rev() {
            let id = text(&approval["id"]);
            let question = Prompt::of(approval);
            // Discard anything typed before this prompt appeared. Pipes are not affected.
            let _ = tcflush(io::stdin(), QueueSelector::IFlush);
            print(&format!("{}{}", question.facts, question.question))?;
            let Some(response) = read_reply().await? else { return Ok(()) };
            let said = match question.request(&id, &response) {
                None => "skipped".to_owned(),
                Some(request) => match client.send(&request).await {
                    Ok(answered) => outcome(&answered),
                    // Someone else decided first, or this key requested the token.
                    Err(rejected) if rejected.exit == Exit::Negative => rejected.message,
                    Err(failure) => return Err(failure),
                },
            };
            print(&format!("{said}\n\n"))?;
            asked.insert(id);
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// Returns the newest page of pending approvals that the user has not been asked about.
async fn waiting(client: &Client, asked: &HashSet<String>) -> Result<Vec<Value>, Failure> {
    let mut request = Some(Request::get("/v1/approvals?status=pending&limit=100"));
    while let Some(page) = client.next_page(&mut request).await? {
        let mut new = page["data"].as_array().cloned().unwrap_or_default();
        new.retain(|approval| !asked.contains(&text(&approval["id"])));
        if !new.is_empty() {
            return Ok(new);
        }
    }
    Ok(Vec::new())
}

/// Describes who requests what, in full lines that the agent cannot forge.
pub fn facts(approval: &Value) -> String {
    Prompt::of(approval).facts
}

/// The prompt for one approval.
struct Prompt {
    facts: String,
    question: String,
    /// Whether part of the requested access may have scrolled off screen.
    is_long: bool,
}

impl Prompt {
    fn of(approval: &Value) -> Self {
        let (request, agent) = (&approval["request"], &approval["agent"]);
        let mut out = format!("Request {}\n", text(&approval["id"]));
        out += "Unverified claims from the agent and its owner:\n";
        out += &statement("name", &agent["name"], 2);
        out += &statement("owner", &agent["owner"], 2);
        out += &statement("client", &approval["client"]["name"], 1);
        out += &statement("intent", &request["intent"], 8);
        out += &statement("for", &request["subject_name"], 2);
        out += match request["ttl"].is_null() {
            true => "The call would be made by:\n",
            false => "The token would be for:\n",
        };
        let is_unverified = approval["client"]["verified"] == false;
        for (label, value) in [
            ("agent", &request["agent_id"]),
            ("client", &json!(is_unverified.then_some("unverified: it chose its own name"))),
            ("on behalf of", &request["subject"]),
            ("derived from", &request["parent_token_id"]),
            ("can be passed to", &request["may_act"]),
            ("requested by", &approval["asked_by"]),
            ("could not evaluate", &approval["evaluation_error"]["detail"]),
            ("waiting for", &approval["waiting_for"]),
            ("valid for", &json!(request["ttl"].as_u64().map(units::duration))),
            ("single use", &json!((request["single_use"] == true).then_some("yes"))),
        ] {
            let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            for (nth, one) in all.iter().filter(|one| !one.is_null()).enumerate() {
                out += &format!("  {:<16}  {}\n", if nth == 0 { label } else { "" }, text(one));
            }
        }
        out += &terms(approval);
        // URL userinfo or a homoglyph can imitate a known resource.
        let target = normalized(request["target_service"].as_str().unwrap_or_default());
        let target = untrusted::quoted(&target);
        let target = untrusted::escaped(&target, |c| !c.is_ascii_graphic());
        let mut scopes: Vec<_> =
            request["scope"].as_array().into_iter().flatten().map(text).collect();
        // Put the broadest scopes closest to the question.
        scopes.sort_by_key(|scope| (scope.ends_with('*'), std::cmp::Reverse(scope.len())));
        let (number, scopes) = (scopes.len(), scopes.join(" "));
        out += &format!(
            "  {:<16}  {target}\n  {:<16}  {scopes}\n",
            "target",
            format!("scopes ({number})")
        );
        let call = call(approval);
        out += &call;
        out += &warnings(approval);

        let is_long =
            target.len() + scopes.len() > ACCESS_MAX_CHARS || call.lines().count() > CALL_LINES_MAX;
        let question = match is_long {
            true => format!(
                "This may not fit on the screen: read the target, all {number} scopes and any \
                 arguments.\nType \"{APPROVE_ALL}\", [d]eny [REASON], [s]kip? "
            ),
            false => "[a]pprove[: COMMENT], [d]eny [REASON], [s]kip? ".to_owned(),
        };
        Self { facts: out, question, is_long }
    }

    /// Maps the user's input to a request, or `None` to skip the approval.
    fn request(&self, id: &str, response: &str) -> Option<Request> {
        // A comment needs the colon, or "a bad idea" would approve the request.
        let (choice, comment) = response.split_once(':').unwrap_or((response, ""));
        let is_short_approval = matches!(choice.to_lowercase().as_str(), "a" | "approve");
        if choice == APPROVE_ALL || (is_short_approval && !self.is_long) {
            let comment = Some(comment.trim()).filter(|comment| !comment.is_empty());
            let path = format!("/v1/approvals/{id}/approve");
            return Some(Request::post(&path, json!({"comment": comment})));
        }

        let (word, rest) = response.split_once(' ').unwrap_or((response, ""));
        let reason = Some(rest.trim()).filter(|reason| !reason.is_empty());
        matches!(word.to_lowercase().as_str(), "d" | "deny")
            .then(|| Request::post(&format!("/v1/approvals/{id}/deny"), json!({"reason": reason})))
    }
}

/// Formats the approval's call, if it has one: its arguments, and then its headline.
fn call(approval: &Value) -> String {
    let headline = headline::of(&approval["summary"]);
    if headline.is_empty() {
        return String::new();
    }

    let arguments = items(&approval["arguments"]);
    let count = units::counted(text(&approval["argument_count"]), "argument");
    let mut out = format!("The call has {count}:\n");
    out += &argument_rows(arguments);
    if out.lines().count() > CALL_LINES_MAX {
        // A terminal shows the end of its output, so what comes first has scrolled away.
        let short = arguments.iter().take_while(|argument| argument["long"] != true);
        let first = &arguments[..short.take(REPEATED_ARGUMENTS).count()];
        if !first.is_empty() {
            out += &format!("The first {} again:\n{}", first.len(), argument_rows(first));
        }
    }

    if let Some(title) = approval["tool_title"].as_str() {
        out += &barred("tool", &untrusted::line(title), usize::MAX);
    }
    out + &barred("call", &headline.to_string(), usize::MAX)
}

fn argument_rows(arguments: &[Value]) -> String {
    let mut out = String::new();
    for line in review::arguments(arguments, ARGUMENT_COLUMNS) {
        out += &format!("  | {line}\n");
    }
    out
}

/// Formats why the approval is needed, and its budgets.
fn terms(approval: &Value) -> String {
    let mut out = String::new();
    for reason in items(&approval["requirements"]).iter().flat_map(review::reasons) {
        out += &fact("why", &reason);
    }
    for budget in items(&approval["budgets"]) {
        out += &fact("budget", &review::budget(budget));
    }
    out
}

/// Formats what would make approving useless.
fn warnings(approval: &Value) -> String {
    let mut out = String::new();
    for (label, field) in [("warning", "obstacle"), ("cannot approve", "cannot_approve")] {
        if let Some(sentence) = approval[field].as_str() {
            out += &fact(label, &sentence.into());
        }
    }
    out
}

fn fact(label: &str, value: &Text) -> String {
    let mut out = String::new();
    for line in value.behind(format!("  {label:<16}  ").into(), COLUMNS) {
        out += &format!("{line}\n");
    }
    out
}

/// Says where a request stands after a decision.
fn outcome(approval: &Value) -> String {
    let status = match approval["status"].as_str() {
        Some("pending") => format!("pending: still waiting for {}", text(&approval["waiting_for"])),
        _ => text(&approval["status"]),
    };
    match approval["obstacle"].as_str() {
        Some(obstacle) => format!("{status}. {}", untrusted::line(obstacle)),
        None => status,
    }
}

/// Quotes untrusted text in at most `lines_max` lines.
fn statement(label: &str, value: &Value, lines_max: usize) -> String {
    value.as_str().map(|it| barred(label, &untrusted::quoted(it), lines_max)).unwrap_or_default()
}

/// Wraps escaped text into at most `lines_max` lines. Each is prefixed with a bar, so untrusted
/// text never starts a row.
fn barred(label: &str, text: &str, lines_max: usize) -> String {
    let (mut out, mut lines, mut columns) = (format!("  {label:<7} | "), 1, 0);
    for c in text.chars() {
        // No character is wider than two columns.
        let width = if c.is_ascii() { 1 } else { 2 };
        if columns + width > LINE_COLUMNS {
            if lines == lines_max {
                return out + "…\n          (truncated; see `authrai approval get`)\n";
            }
            out += "\n          | ";
            (lines, columns) = (lines + 1, 0);
        }
        out.push(c);
        columns += width;
    }
    out + "\n"
}

/// Reads a line without blocking the runtime. Returns `None` at EOF.
async fn read_reply() -> Result<Option<String>, Failure> {
    let read = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        io::stdin().lock().read_line(&mut line).map(|read| (read, line))
    });
    let read = read.await.map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
    let (read, line) = read.map_err(|error| output::unreadable(&"standard input", &error))?;
    Ok((read > 0).then(|| line.trim().to_owned()))
}
