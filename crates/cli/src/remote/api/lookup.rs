//! Resolves a name, an address or a pasted secret to an object ID.
//!
//! An ID is used as is, without a request. A name must be unambiguous, and must match exactly for
//! writes: this module never guesses what to revoke.

use authrai_sys::{
    spelling::nearest,
    untrusted::{quoted, word},
};
use clap::ArgMatches;
use serde_json::{Value, json};

use super::{
    access::Access,
    client::Client,
    nouns::{self, Noun, id_of},
    render::{items, text},
    request::Request,
};
use crate::{Exit, Failure, flag, pasted};

/// Maximum number of candidates listed in a message.
const CANDIDATES_MAX: usize = 10;

/// How many characters at each end of an unknown name are used to search a long list for
/// suggestions. Numbered names differ only at the end.
const STEM_CHARS: usize = 3;

/// Terminal statuses. The name of such an object may be reused.
const TERMINAL_STATUSES: [&str; 3] = ["revoked", "erased", "deleted"];

const PERMISSION_HINT: &str = "\nLooking up a name requires this permission. If you pass an ID, only \
                               the command's own permission is needed.";

/// How closely a name must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Match {
    /// For writes.
    Exact,
    /// For reads.
    AnyCase,
}

/// An object in a list.
struct Found {
    noun: &'static Noun,
    item: Value,
}

impl Found {
    fn all(noun: &'static Noun, page: &Value) -> impl Iterator<Item = Self> {
        items(&page["data"]).iter().map(move |item| Self { noun, item: item.clone() })
    }

    fn is_named(&self, name: &str, how: Match) -> bool {
        let form = |name: &str| match how {
            Match::Exact => name.trim_end_matches('/').to_owned(),
            Match::AnyCase => name.trim_end_matches('/').to_lowercase(),
        };
        self.noun.names_of(&self.item).iter().any(|own| form(own) == form(name))
    }

    fn has_ended(&self) -> bool {
        TERMINAL_STATUSES.iter().any(|status| self.item["status"] == *status)
    }

    /// Returns a line that distinguishes the object from others with the same name.
    fn line(&self) -> String {
        let fields = self.noun.names.iter().chain(&[
            "owner",
            "organization_id",
            "environment",
            "status",
            "created_at",
        ]);
        let facts = fields.map(|field| &self.item[field]).filter(|value| !value.is_null());
        format!(
            "\n  {}  {}",
            word(id_of(&self.item)),
            facts.map(text).collect::<Vec<_>>().join("  ")
        )
    }
}

/// Resolves `given` to the ID of an object of one of `nouns`.
///
/// # Errors
/// If the name is unknown or ambiguous, or the key cannot list the objects.
pub async fn id(
    flags: &ArgMatches,
    nouns: &[&'static Noun],
    given: &str,
    how: Match,
) -> Result<String, Failure> {
    let given = given.trim();
    if pasted::is_secret(given) {
        return of_secret(flags, nouns, &pasted::secret(given)).await;
    }
    // An actor can also be a node or the cluster's initial setup.
    let is_actor = nouns.len() > 1 && (given == "setup" || given.parse::<u64>().is_ok());
    if is_actor || nouns::prefix_of(given).is_some() {
        return fitting(nouns, given);
    }
    let similar = containing(flags, nouns, given).await?;
    match named(&similar, given, how)[..] {
        [only] => Ok(id_of(&only.item).to_owned()),
        [] => Err(unknown(flags, nouns, given, similar).await),
        ref several => Err(ambiguous(given, several)),
    }
}

/// Resolves `given` to an agent ID. An API key is needed only if `given` is a name.
///
/// # Errors
/// Fails if the lookup fails, or the name does not match exactly one object.
pub async fn id_of_agent(flags: &ArgMatches, given: &str) -> Result<String, Failure> {
    if nouns::prefix_of(given).is_none() && Access::of(flags, false)?.key().is_err() {
        let message = format!(
            "{} is not an agent ID, and looking up a name needs an API key. Pass the ID from \
             `authrai agent list`",
            safe(given)
        );
        return Err(Failure::new(Exit::Usage, message));
    }
    id(flags, nouns::with_prefix("agent").as_slice(), given, Match::Exact).await
}

/// Returns the query for the audit log selected by the [`flag::chain`] flags, or an empty query
/// without them.
///
/// # Errors
/// Fails if the lookup fails, or the name does not match exactly one object.
pub async fn chain_query(flags: &ArgMatches) -> Result<Vec<(String, String)>, Failure> {
    let Some((given, environment)) = flag::tenant(flags) else { return Ok(Vec::new()) };
    let org = id(flags, nouns::with_prefix("org").as_slice(), given, Match::AnyCase).await?;
    Ok(vec![("organization_id".into(), org), ("environment".into(), environment.to_string())])
}

/// Resolves `given`, an ID or an exact `name`, against `items`. `what` is the noun for one item.
///
/// # Errors
/// If the name is unknown or ambiguous.
pub fn among(what: &str, items: &[Value], given: &str) -> Result<String, Failure> {
    if nouns::prefix_of(given).is_some() {
        return Ok(given.to_owned());
    }
    let found = |item: &Value| Found { noun: &nouns::ANY, item: item.clone() };
    let all: Vec<Found> = items.iter().map(found).collect();
    match named(&all, given, Match::Exact)[..] {
        [only] => Ok(id_of(&only.item).to_owned()),
        [] => {
            let others = match lines(&all.iter().collect::<Vec<_>>()).as_str() {
                "" => "There are none".to_owned(),
                lines => format!("Choose one of these:{lines}"),
            };
            let message = format!("there is no {what} named {}. {others}", safe(given));
            Err(Failure::new(Exit::Negative, message))
        }
        ref several => Err(ambiguous(given, several)),
    }
}

/// Sanitizes a name for a message.
fn safe(given: &str) -> String {
    if pasted::is_secret(given) { "SECRET".into() } else { quoted(given) }
}

/// Returns a warning if another unrevoked agent has the same name as `agent`.
pub async fn namesakes(flags: &ArgMatches, agent: &Value) -> Option<String> {
    let name = agent["name"].as_str()?;
    let mut agents = containing(flags, &[nouns::with_prefix("agent")?], name).await.ok()?;
    agents.retain(|other| id_of(&other.item) != id_of(agent) && !other.has_ended());
    let others = named(&agents, name, Match::Exact);
    (!others.is_empty()).then(|| {
        format!(
            "the name {} already belongs to another agent:{}\nRefer to these agents by ID until \
             you rename one: authrai agent update {} --name NAME",
            quoted(name),
            lines(&others),
            word(id_of(agent))
        )
    })
}

/// Returns `id`, or fails if it identifies a different kind of object.
fn fitting(nouns: &[&Noun], id: &str) -> Result<String, Failure> {
    match nouns::prefix_of(id).and_then(nouns::with_prefix) {
        Some(other) if nouns.iter().all(|noun| noun.prefix != other.prefix) => {
            let (wanted, other) = (one(&words(nouns)), one(other.word));
            let message =
                format!("{id} is {other}, but this command needs {wanted}. {}", listed(nouns));
            Err(Failure::new(Exit::Usage, message))
        }
        _ => Ok(id.to_owned()),
    }
}

/// Returns the ID of the object that a secret belongs to. The secret goes in the body, because
/// proxies log URLs.
async fn of_secret(flags: &ArgMatches, nouns: &[&Noun], secret: &str) -> Result<String, Failure> {
    if let Some(id) = authrai_token::peek_id(secret) {
        return fitting(nouns, &word(&String::from_utf8_lossy(&id)));
    }
    let request = Request::post("/v1/search", json!({"q": secret}));
    let found = Client::new(flags, false)?.send(&request).await?;
    match found["data"][0]["id"].as_str() {
        Some(id) => fitting(nouns, id),
        None => {
            let message = format!(
                "this secret does not belong to any {} here. {}",
                words(nouns),
                listed(nouns)
            );
            Err(Failure::new(Exit::Negative, message))
        }
    }
}

/// Returns a superset of the objects whose names contain `part`. Given several nouns, skips those
/// the key cannot read.
async fn containing(
    flags: &ArgMatches,
    nouns: &[&'static Noun],
    part: &str,
) -> Result<Vec<Found>, Failure> {
    let (mut found, mut rejection, mut has_read) = (Vec::new(), None, false);
    for &noun in nouns.iter().filter(|noun| !noun.names.is_empty()) {
        let page = async {
            let client = Client::new(flags, noun.is_of_operators())?;
            client.with_permission_hint(PERMISSION_HINT).all(list(noun, part)).await
        };
        match page.await {
            Ok(page) => {
                found.extend(Found::all(noun, &page));
                has_read = true;
            }
            Err(failure) if failure.exit == Exit::Unavailable => return Err(failure),
            Err(failure) => rejection = rejection.or(Some(failure)),
        }
    }
    rejection.filter(|_| !has_read).map_or(Ok(found), Err)
}

/// Builds the list request. Lists that may be long are filtered by the node.
fn list(noun: &Noun, part: &str) -> Request {
    let request = Request::get(noun.list).or_query("limit", "100");
    let is_long = matches!(noun.prefix, "agent" | "usr");
    if is_long && !part.trim().is_empty() { request.or_query("q", part) } else { request }
}

/// Returns the best matches. Exact matches beat case-insensitive ones, and live objects beat those
/// in a terminal status.
fn named<'a>(all: &'a [Found], name: &str, how: Match) -> Vec<&'a Found> {
    let rank = |found: &Found| (!found.is_named(name, Match::Exact), found.has_ended());
    let matching = all.iter().filter(|found| found.is_named(name, how));
    let best = matching.clone().map(rank).min();
    matching.filter(|found| Some(rank(found)) == best).collect()
}

fn ambiguous(name: &str, candidates: &[&Found]) -> Failure {
    let (name, count) = (quoted(name), candidates.len());
    let message =
        format!("{name} is ambiguous. Use the ID of one of these {count}:{}", lines(candidates));
    Failure::new(Exit::Usage, message)
}

/// Builds the error for an unknown name, with suggestions.
async fn unknown(
    flags: &ArgMatches,
    nouns: &[&'static Noun],
    name: &str,
    mut all: Vec<Found>,
) -> Failure {
    let lower = name.to_ascii_lowercase();
    if nouns::prefix_of(&lower).is_some() {
        return Failure::new(Exit::Usage, format!("IDs are lowercase: {}", word(&lower)));
    }
    if pasted::is_masked(name) {
        let message =
            format!("this is only part of a secret. Pass a name or an ID: {}", listed(nouns));
        return Failure::new(Exit::Usage, message);
    }
    let is_like_id = |noun: &&Noun| name.starts_with(&format!("{}_0", noun.prefix));
    if nouns.iter().any(is_like_id) || nouns.iter().all(|noun| noun.names.is_empty()) {
        let message = format!(
            "{} is not the full ID of {}. {}",
            quoted(name),
            one(&words(nouns)),
            listed(nouns)
        );
        return Failure::new(Exit::Usage, message);
    }
    // These requests only add hints, so their errors are ignored.
    let get = async |request: Request| {
        Client::new(flags, nouns[0].is_of_operators()).ok()?.send(&request).await.ok()
    };
    let stem: String = name.chars().take(STEM_CHARS).collect();
    let end: String = name.chars().skip(name.chars().count().saturating_sub(STEM_CHARS)).collect();
    for part in [stem.as_str(), end.as_str(), ""] {
        let page = get(list(nouns[0], part)).await.unwrap_or_default();
        all.extend(Found::all(nouns[0], &page));
    }
    let session = get(Request::get("/v1/session")).await.unwrap_or_default();
    let place =
        session["environment"].as_str().map(|it| format!(" in the {} environment", word(it)));
    let place = place.unwrap_or_default();
    let similar: Vec<String> = similar(name, &all).iter().map(|name| quoted(name)).collect();
    let remedy = match similar.is_empty() {
        true => listed(nouns),
        false => format!("Did you mean {}?", similar.join(" or ")),
    };
    let message = format!("there is no {} named {}{place}. {remedy}", words(nouns), quoted(name));
    Failure::new(Exit::Negative, message)
}

/// Returns the closest spelling to `name`, and some names that contain it.
fn similar(name: &str, all: &[Found]) -> Vec<String> {
    let names: Vec<String> =
        all.iter().flat_map(|found| found.noun.names_of(&found.item)).collect();
    let lower = name.to_lowercase();
    let near = nearest(name, names.iter().map(String::as_str));
    let containing =
        names.iter().map(String::as_str).filter(|it| it.to_lowercase().contains(&lower));
    let mut similar: Vec<String> = Vec::new();
    for name in containing.take(CANDIDATES_MAX / 2).chain(near) {
        if !similar.iter().any(|it| it == name) {
            similar.push(name.to_owned());
        }
    }
    similar
}

fn lines(candidates: &[&Found]) -> String {
    let more = if candidates.len() > CANDIDATES_MAX { "\n  …" } else { "" };
    candidates.iter().take(CANDIDATES_MAX).map(|found| found.line()).collect::<String>() + more
}

fn words(nouns: &[&Noun]) -> String {
    match nouns {
        [_] | [_, _] => nouns.iter().map(|noun| noun.word).collect::<Vec<_>>().join(" or "),
        _ => "object".into(),
    }
}

fn one(word: &str) -> String {
    format!("{} {word}", if word.starts_with(['a', 'A', 'i', 'o']) { "an" } else { "a" })
}

fn listed(nouns: &[&Noun]) -> String {
    match nouns {
        [noun] => format!("`authrai {}` shows them", noun.command),
        _ => "`authrai search TEXT` finds any object".into(),
    }
}
