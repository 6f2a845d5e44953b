//! Resolves a name, an address or a pasted secret to an object ID.
//!
//! An ID is used as is, without a request. A name must be unambiguous, and must match exactly for
//! writes: this module never guesses what to revoke.

use authrai_text::{
    spelling::nearest,
    untrusted::{quoted, word},
};
use clap::ArgMatches;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{
    access::Access,
    client::Client,
    nouns::{self, Noun, id_of},
    render::{items, text},
    request::Request,
};
use crate::{
    Exit, Failure, flag,
    model::{Agent, Identity, Problem, SearchResults},
    pasted,
};

/// Maximum number of candidates listed in a message.
const CANDIDATES_MAX: usize = 10;

/// To find suggestions for an unknown name, long lists are searched for this many of its first and
/// last characters. The last ones matter for numbered names, such as `worker-17`.
const STEM_CHARS: usize = 3;

/// Terminal statuses. The name of such an object may be reused.
const TERMINAL_STATUSES: [&str; 3] = ["revoked", "erased", "deleted"];

const PERMISSION_HINT: &str = "Looking up a name requires this permission. If you pass an ID, only \
                               the command's own permission is needed.";

/// How closely a name must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Match {
    /// For writes.
    Exact,
    /// For reads.
    AnyCase,
}

impl Match {
    fn normalize(self, name: &str) -> String {
        let name = name.trim_end_matches('/');
        match self {
            Self::Exact => name.to_owned(),
            Self::AnyCase => name.to_lowercase(),
        }
    }
}

/// An object in a list.
struct Candidate {
    noun: &'static Noun,
    item: Value,
}

impl Candidate {
    fn all(noun: &'static Noun, page: &Value) -> impl Iterator<Item = Self> {
        items(&page["data"]).iter().map(move |item| Self { noun, item: item.clone() })
    }

    fn is_named(&self, name: &str, how: Match) -> bool {
        let name = how.normalize(name);
        self.noun.names_of(&self.item).iter().any(|alias| how.normalize(alias) == name)
    }

    /// Returns a sort key, where lower is better. Exact matches beat case-insensitive ones, and
    /// live objects beat those in a terminal status.
    fn rank(&self, name: &str) -> (bool, bool) {
        (!self.is_named(name, Match::Exact), self.has_ended())
    }

    fn has_ended(&self) -> bool {
        TERMINAL_STATUSES.iter().any(|status| self.item["status"] == *status)
    }

    /// Returns a line that distinguishes the object from others with the same name.
    fn line(&self) -> String {
        let details = ["owner", "organization_id", "environment", "status", "created_at"];
        let facts: Vec<_> = self
            .noun
            .names
            .iter()
            .chain(&details)
            .map(|field| &self.item[field])
            .filter(|value| !value.is_null())
            .map(text)
            .collect();
        format!("\n  {}  {}", word(id_of(&self.item)), facts.join("  "))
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
        return resolve_secret(flags, nouns, &pasted::secret(given)).await;
    }

    // An actor can also be a node or the cluster's initial setup.
    let is_actor = nouns.len() > 1 && (given == "setup" || given.parse::<u64>().is_ok());
    if is_actor || nouns::prefix_of(given).is_some() {
        return check_kind(nouns, given);
    }

    let similar = fetch_candidates(flags, nouns, given).await?;
    match find_best_matches(&similar, given, how)[..] {
        [only] => Ok(id_of(&only.item).to_owned()),
        [] => Err(unknown_name_error(flags, nouns, given, similar).await),
        ref several => Err(ambiguous_name_error(given, several)),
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
            sanitize_name(given)
        );
        return Err(Failure::new(Exit::Usage, message));
    }

    id(flags, nouns::with_prefix("agent").as_slice(), given, Match::Exact).await
}

/// Returns the query parameters for the audit log selected by the [`flag::chain`] flags. The result
/// is empty if those flags were not given.
///
/// # Errors
/// Fails if the lookup fails, or the name does not match exactly one object.
pub async fn chain_query(flags: &ArgMatches) -> Result<Vec<(String, String)>, Failure> {
    let Some((given, environment)) = flag::tenant(flags) else { return Ok(Vec::new()) };
    let org = id(flags, nouns::with_prefix("org").as_slice(), given, Match::AnyCase).await?;
    Ok(vec![("organization_id".into(), org), ("environment".into(), environment.to_string())])
}

/// Resolves `given`, an ID or an exact name, to the ID of one of `items`. Error messages use `what`
/// as the noun for an item.
///
/// # Errors
/// If the name is unknown or ambiguous.
pub fn among(what: &str, items: &[Value], given: &str) -> Result<String, Failure> {
    if nouns::prefix_of(given).is_some() {
        return Ok(given.to_owned());
    }

    let candidates: Vec<_> =
        items.iter().map(|item| Candidate { noun: &nouns::ANY, item: item.clone() }).collect();
    match find_best_matches(&candidates, given, Match::Exact)[..] {
        [only] => Ok(id_of(&only.item).to_owned()),
        [] => {
            let others = if candidates.is_empty() {
                "There are none".to_owned()
            } else {
                format!(
                    "Choose one of these:{}",
                    format_candidates(&candidates.iter().collect::<Vec<_>>())
                )
            };
            let message = format!("there is no {what} named {}. {others}", sanitize_name(given));
            Err(Failure::new(Exit::Negative, message))
        }
        ref several => Err(ambiguous_name_error(given, several)),
    }
}

/// Sanitizes a name for a message.
fn sanitize_name(given: &str) -> String {
    if pasted::is_secret(given) { "SECRET".into() } else { quoted(given) }
}

/// Returns a warning if another unrevoked agent has the same name as `agent`.
pub async fn namesakes(flags: &ArgMatches, Agent { id, name, .. }: &Agent) -> Option<String> {
    let mut agents = fetch_candidates(flags, &[nouns::with_prefix("agent")?], name).await.ok()?;
    agents.retain(|other| id_of(&other.item) != id && !other.has_ended());
    let others = find_best_matches(&agents, name, Match::Exact);
    if others.is_empty() {
        return None;
    }

    Some(format!(
        "the name {} already belongs to another agent:{}\nRefer to these agents by ID until you \
         rename one: authrai agent update {} --name NAME",
        quoted(name),
        format_candidates(&others),
        word(id)
    ))
}

/// Returns `id`, or fails if it identifies a different kind of object.
fn check_kind(nouns: &[&Noun], id: &str) -> Result<String, Failure> {
    match nouns::prefix_of(id).and_then(nouns::with_prefix) {
        Some(other) if nouns.iter().all(|noun| noun.prefix != other.prefix) => {
            let expected = with_article(&describe_nouns(nouns));
            let other = with_article(other.word);
            let message = format!(
                "{id} is {other}, but this command needs {expected}. {}",
                listing_hint(nouns)
            );
            Err(Failure::new(Exit::Usage, message))
        }
        _ => Ok(id.to_owned()),
    }
}

/// Returns the ID of the object that a secret belongs to. The secret goes in the body, because
/// proxies log URLs.
async fn resolve_secret(
    flags: &ArgMatches,
    nouns: &[&Noun],
    secret: &str,
) -> Result<String, Failure> {
    if let Some(id) = authrai_token::peek_id(secret) {
        return check_kind(nouns, &word(&String::from_utf8_lossy(&id)));
    }

    let request = Request::post("/v1/search", json!({"q": secret}));
    let results: SearchResults = Client::new(flags, false)?.fetch(&request).await?;
    let Some(owner) = results.data.first() else {
        let message = format!(
            "this secret does not belong to any {} here. {}",
            describe_nouns(nouns),
            listing_hint(nouns)
        );
        return Err(Failure::new(Exit::Negative, message));
    };
    check_kind(nouns, &owner.id)
}

/// Returns all objects whose names contain `part`, and possibly others. If there are several nouns,
/// skips any noun whose objects the key is not allowed to list.
async fn fetch_candidates(
    flags: &ArgMatches,
    nouns: &[&'static Noun],
    part: &str,
) -> Result<Vec<Candidate>, Failure> {
    let mut candidates = Vec::new();
    let mut rejection = None;
    let mut has_read = false;
    for &noun in nouns.iter().filter(|noun| !noun.names.is_empty()) {
        match list_all(flags, noun, part).await {
            Ok(page) => {
                candidates.extend(Candidate::all(noun, &page));
                has_read = true;
            }
            Err(failure) if failure.exit == Exit::Unavailable => return Err(failure),
            Err(failure) => rejection = rejection.or(Some(failure)),
        }
    }

    match rejection {
        Some(failure) if !has_read => Err(failure),
        _ => Ok(candidates),
    }
}

async fn list_all(flags: &ArgMatches, noun: &Noun, part: &str) -> Result<Value, Failure> {
    let client = Client::new(flags, noun.is_of_operators())?;
    client.all(list_request(noun, part)).await.map_err(|failure| match Problem::of(&failure) {
        Some(problem) if problem.code == "missing_permission" => failure.with_hint(PERMISSION_HINT),
        _ => failure,
    })
}

/// Builds the list request. Lists that may be long are filtered by the node.
fn list_request(noun: &Noun, part: &str) -> Request {
    let request = Request::get(noun.list).or_query("limit", "100");
    let is_long = matches!(noun.prefix, "agent" | "usr");
    if is_long && !part.trim().is_empty() { request.or_query("q", part) } else { request }
}

/// Returns the matches with the best [`Candidate::rank`].
fn find_best_matches<'a>(
    candidates: &'a [Candidate],
    name: &str,
    how: Match,
) -> Vec<&'a Candidate> {
    let matching = candidates.iter().filter(|candidate| candidate.is_named(name, how));
    let best = matching.clone().map(|candidate| candidate.rank(name)).min();
    matching.filter(|candidate| Some(candidate.rank(name)) == best).collect()
}

fn ambiguous_name_error(name: &str, candidates: &[&Candidate]) -> Failure {
    let name = quoted(name);
    let count = candidates.len();
    let message = format!(
        "{name} is ambiguous. Use the ID of one of these {count}:{}",
        format_candidates(candidates)
    );
    Failure::new(Exit::Usage, message)
}

/// Builds the error for an unknown name, with suggestions.
async fn unknown_name_error(
    flags: &ArgMatches,
    nouns: &[&'static Noun],
    name: &str,
    mut candidates: Vec<Candidate>,
) -> Failure {
    let lower = name.to_ascii_lowercase();
    if nouns::prefix_of(&lower).is_some() {
        return Failure::new(Exit::Usage, format!("IDs are lowercase: {}", word(&lower)));
    }
    if pasted::is_masked(name) {
        let message =
            format!("this is only part of a secret. Pass a name or an ID: {}", listing_hint(nouns));
        return Failure::new(Exit::Usage, message);
    }
    let is_partial_id = nouns.iter().any(|noun| name.starts_with(&format!("{}_0", noun.prefix)));
    if is_partial_id || nouns.iter().all(|noun| noun.names.is_empty()) {
        let message = format!(
            "{} is not the full ID of {}. {}",
            quoted(name),
            with_article(&describe_nouns(nouns)),
            listing_hint(nouns)
        );
        return Failure::new(Exit::Usage, message);
    }

    let noun = nouns[0];
    let stem: String = name.chars().take(STEM_CHARS).collect();
    let end: String = name.chars().skip(name.chars().count().saturating_sub(STEM_CHARS)).collect();
    for part in [stem.as_str(), end.as_str(), ""] {
        let page = fetch_hint(flags, noun, &list_request(noun, part)).await.unwrap_or_default();
        candidates.extend(Candidate::all(noun, &page));
    }

    let identity: Option<Identity> = fetch_hint(flags, noun, &Request::get("/v1/session")).await;
    let place = match identity.and_then(|identity| identity.environment) {
        Some(environment) => format!(" in the {} environment", word(environment.as_str())),
        None => String::new(),
    };

    let names: Vec<String> =
        candidates.iter().flat_map(|candidate| candidate.noun.names_of(&candidate.item)).collect();
    let remedy = match nearest(name, names.iter().map(String::as_str)) {
        Some(similar) => format!("Did you mean {}?", quoted(similar)),
        None => listing_hint(nouns),
    };
    let message =
        format!("there is no {} named {}{place}. {remedy}", describe_nouns(nouns), quoted(name));
    Failure::new(Exit::Negative, message)
}

/// Sends a request that only improves an error message, so its own errors are ignored.
async fn fetch_hint<T: DeserializeOwned>(
    flags: &ArgMatches,
    noun: &Noun,
    request: &Request,
) -> Option<T> {
    let client = Client::new(flags, noun.is_of_operators()).ok()?;
    client.fetch(request).await.ok()
}

fn format_candidates(candidates: &[&Candidate]) -> String {
    let more = if candidates.len() > CANDIDATES_MAX { "\n  …" } else { "" };
    candidates.iter().take(CANDIDATES_MAX).map(|candidate| candidate.line()).collect::<String>()
        + more
}

fn describe_nouns(nouns: &[&Noun]) -> String {
    match nouns {
        [_] | [_, _] => nouns.iter().map(|noun| noun.word).collect::<Vec<_>>().join(" or "),
        _ => "object".into(),
    }
}

fn with_article(word: &str) -> String {
    format!("{} {word}", if word.starts_with(['a', 'A', 'i', 'o']) { "an" } else { "a" })
}

fn listing_hint(nouns: &[&Noun]) -> String {
    match nouns {
        [noun] => format!("`authrai {}` shows them", noun.command),
        _ => "`authrai search TEXT` finds any object".into(),
    }
}
