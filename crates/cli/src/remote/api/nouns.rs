//! The kinds of objects that have IDs: how to list them, and which fields name them.

use serde_json::Value;

/// The length of an ID after its prefix and underscore.
const ULID_CHARS: usize = 26;

/// Fields that hold an object's own ID.
pub const ID_FIELDS: [&str; 3] = ["id", "token_id", "kid"];

/// A kind of object.
#[derive(Debug)]
pub struct Noun {
    /// The ID prefix, without the underscore.
    pub prefix: &'static str,
    /// The word for this kind of object in messages, such as "API key".
    pub word: &'static str,
    /// The command that lists the objects.
    pub command: &'static str,
    /// The route that lists the objects. Empty if that route requires the ID of a parent object.
    pub list: &'static str,
    /// Fields that name an object, most common first.
    pub names: &'static [&'static str],
}

macro_rules! nouns {
    ($( $prefix:ident $word:literal $command:literal $list:literal [$($name:ident)*]; )+) => {
        &[$( Noun {
            prefix: stringify!($prefix),
            word: $word,
            command: $command,
            list: $list,
            names: &[$( stringify!($name) ),*],
        } ),+]
    };
}

/// Every kind of object whose ID a command accepts.
pub const ALL: &[Noun] = nouns! {
    agent "agent" "agent list" "/v1/agents" [name];
    usr "person" "person list" "/v1/people" [name email];
    key "API key" "key list" "/v1/api-keys" [name];
    pol "policy" "policy list" "/v1/policies" [name];
    res "resource" "resource list" "/v1/resources" [name identifier];
    wh "webhook" "webhook list" "/v1/webhooks" [name url description];
    dom "domain" "org domain list" "/v1/domains" [domain];
    idp "provider" "org provider list" "/v1/identity-providers" [name issuer];
    tis "issuer" "org issuer list" "/v1/trusted-issuers" [name issuer];
    org "organization" "org list" "/v1/organizations" [name];
    op "operator key" "cluster operator-keys" "/v1/cluster/operator-keys" [name];
    tok "token" "token list" "/v1/tokens" [];
    apr "approval" "approval list" "/v1/approvals" [];
    grt "grant" "person grant list" "/v1/grants" [];
    sig "signing key" "cluster keys" "/v1/cluster/keys" [];
    idn "identity" "agent identities AGENT" "" [];
    dlv "delivery" "webhook deliveries WEBHOOK" "" [];
};

/// A fallback for lists that have no noun.
pub const ANY: Noun = Noun { prefix: "", word: "object", command: "", list: "", names: &["name"] };

/// Returns the noun with this ID prefix.
pub fn with_prefix(prefix: &str) -> Option<&'static Noun> {
    ALL.iter().find(|noun| noun.prefix == prefix)
}

/// Returns the nouns whose IDs match an OpenAPI pattern, such as `^(agent|usr)_[0-7]…`.
pub fn of_pattern(pattern: &str) -> Vec<&'static Noun> {
    let (prefixes, _) = pattern.split_once("_[0-7]").unwrap_or_default();
    prefixes.split(|c: char| !c.is_ascii_lowercase()).filter_map(with_prefix).collect()
}

/// Returns the prefix of a string that looks like an ID.
pub fn prefix_of(text: &str) -> Option<&str> {
    let (prefix, ulid) = text.split_once('_')?;
    let is_ulid = ulid.len() == ULID_CHARS
        && ulid.starts_with('0')
        && ulid.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_lowercase());
    (is_ulid || text == "org_system").then_some(prefix)
}

/// Returns a list item's ID.
pub fn id_of(item: &Value) -> &str {
    ID_FIELDS.iter().find_map(|field| item[field].as_str()).unwrap_or_default()
}

impl Noun {
    /// Returns whether listing requires an operator key.
    pub fn is_of_operators(&self) -> bool {
        matches!(self.prefix, "org" | "op" | "sig")
    }

    /// Returns all of an object's names. Tables show a webhook by its host, so the host counts as a
    /// name.
    pub fn names_of(&self, item: &Value) -> Vec<String> {
        let mut names: Vec<_> =
            self.names.iter().filter_map(|field| item[field].as_str()).map(str::to_owned).collect();
        if let Some(url) = item["url"].as_str()
            && let Ok(url) = url::Url::parse(url)
            && let Some(host) = url.host_str()
        {
            names.push(host.to_owned());
        }
        names
    }
}
