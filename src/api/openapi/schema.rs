//! Schemas of field values in the OpenAPI document, built from the same limits as the validation.
//!
//! The schemas are types. Some contain the value of a field in an answer; DTOs name the others with
//! `value_type`.

use authrai_cluster::{Role, lease};
use authrai_core::{limits, verify};
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{
        ArrayBuilder, KnownFormat, ObjectBuilder, RefOr, Schema, SchemaFormat, Type,
        schema::{AdditionalProperties, SchemaType},
    },
};

use crate::{
    audit::{Order, offline::Format},
    sys::host,
};

/// The reason of a node that has not opened its store yet.
pub const STARTING: &str = "starting";
/// The reason of a voter without a signing key.
pub const NO_SIGNING_KEY: &str = "no_signing_key";

/// The kinds of resources that a restore suspends.
pub const SUSPENDED_KINDS: [&str; 7] =
    ["api_key", "agent", "trusted_issuer", "identity", "resource", "domain", "webhook"];
/// The kinds of keys that give access to the API.
pub const IDENTITY_KINDS: [&str; 2] = ["api_key", "operator_key"];
pub const SIGNING_KEY_STATUSES: [&str; 3] = ["active", "retired", "revoked"];
/// The statuses of an agent that a client can set.
pub const SETTABLE_STATUSES: [authrai_core::agent::AgentStatus; 2] =
    [authrai_core::agent::AgentStatus::Active, authrai_core::agent::AgentStatus::Paused];

/// Returns the role of a member with or without a vote.
pub const fn member_role(is_voter: bool) -> &'static str {
    if is_voter { "voter" } else { "learner" }
}

/// Returns the status of an enabled or disabled webhook endpoint.
pub const fn webhook_status(is_enabled: bool) -> &'static str {
    if is_enabled { "enabled" } else { "disabled" }
}

/// Text without control characters.
const TEXT: &str = "^[^\\u0000-\\u001F\\u007F-\\u009F]*$";
/// The same, with line breaks.
const LINES: &str = "^[^\\u0000-\\u0009\\u000B\\u000C\\u000E-\\u001F\\u007F-\\u009F]*$";
/// The same, but not blank.
const NOT_BLANK: &str = "^[^\\u0000-\\u001F\\u007F-\\u009F]*[^\\s\\u0000-\\u001F\\u007F-\\u009F][^\\u0000-\\u001F\\u007F-\\u009F]*$";
/// Names of visible ASCII characters except `"`, `\`, `.`, `,` and `*`.
const SCOPE: &str = "^(\\*|[!#-)+\\-/-\\[\\]-~]+(\\.[!#-)+\\-/-\\[\\]-~]+)*(\\.\\*)?)$";
/// The same without a final `*`.
const EXACT_SCOPE: &str = "^[!#-)+\\-/-\\[\\]-~]+(\\.[!#-)+\\-/-\\[\\]-~]+)*$";
const PUBLIC_KEY: &str = "^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$";
/// A name in ASCII. Any other name is stored in its `xn--…` form.
const DOMAIN: &str = "^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";

/// A word from a list.
type Word = &'static str;

macro_rules! schemas {
    ($( $(#[$meta:meta])* $name:ident $(($value:ty))? = $build:expr; )+) => { $(
        $(#[$meta])*
        #[derive(Debug, Serialize)]
        pub struct $name($(pub $value)?);

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                RefOr::T($build.into())
            }
        }

        impl ToSchema for $name {}
    )+

    /// Returns all schemas by name. Some occur only in parameters, where utoipa does not find them.
    pub fn all() -> impl Iterator<Item = (String, RefOr<Schema>)> {
        [$( (stringify!($name).to_owned(), $name::schema()) ),+].into_iter()
    }
    };
}

fn string() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String)
}

fn limited(chars_max: usize, example: &str) -> ObjectBuilder {
    string().max_length(Some(chars_max)).examples([json!(example)])
}

fn matching(pattern: &str, chars_max: usize, example: &str) -> ObjectBuilder {
    limited(chars_max, example).pattern(Some(pattern))
}

fn object() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::Object)
}

fn map(key: ObjectBuilder, value: impl Into<Schema>) -> ObjectBuilder {
    let values = AdditionalProperties::RefOr(RefOr::T(value.into()));
    object().property_names(Some(Schema::from(key))).additional_properties(Some(values))
}

fn list(item: ObjectBuilder, most: usize) -> ArrayBuilder {
    ArrayBuilder::new().items(item).min_items(Some(1)).max_items(Some(most))
}

fn set(item: ObjectBuilder, most: usize) -> ArrayBuilder {
    list(item, most).unique_items(true)
}

/// Text without control characters.
fn text(chars_max: usize, example: &str) -> ObjectBuilder {
    matching(TEXT, chars_max, example)
}

/// The same, but not blank.
fn not_blank(chars_max: usize, example: &str) -> ObjectBuilder {
    text(chars_max, example).min_length(Some(1)).pattern(Some(NOT_BLANK))
}

/// An id with this prefix.
fn id(prefix: &str) -> ObjectBuilder {
    let example = format!("{prefix}_01j1qz4zk8e6m2v7x9c3b5n0ah");
    matching(&format!("^{prefix}_[0-7][0-9a-hjkmnp-tv-z]{{25}}$"), example.len(), &example)
}

fn url(chars_max: usize, example: &str) -> ObjectBuilder {
    not_blank(chars_max, example).format(Some(SchemaFormat::Custom("uri".to_owned())))
}

fn words(words: impl IntoIterator<Item = &'static str>) -> ObjectBuilder {
    string().enum_values(Some(words))
}

fn integer(least: u64, most: u64) -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .minimum(Some(least as f64))
        .maximum(Some(most as f64))
}

fn scopes(least: usize) -> ArrayBuilder {
    let scope = string().pattern(Some(SCOPE)).max_length(Some(limits::SCOPE_MAX_BYTES));
    set(scope, limits::SCOPES_MAX)
        .min_items(Some(least))
        .examples([json!(["secrets.read", "db.write"])])
}

fn metadata(entry: impl Into<Schema>) -> ObjectBuilder {
    let key = not_blank(limits::METADATA_KEY_MAX_CHARS, "region");
    map(key, entry)
        .max_properties(Some(limits::METADATA_ENTRIES_MAX))
        .examples([json!({"region": "eu-west-1"})])
}

fn patterns(pattern: &str, bytes_max: usize, example: &str) -> ArrayBuilder {
    let item = string().max_length(Some(bytes_max)).pattern(Some(pattern));
    list(item, limits::PATTERNS_MAX).examples([json!([example])])
}

/// A JWK Set (RFC 7517, section 5) with public keys. Members that are unknown here are ignored.
fn jwk_set(keys_max: usize) -> ObjectBuilder {
    let value = string().max_length(Some(crate::limits::oauth::JWK_MEMBER_MAX_BYTES));
    let name = string().max_length(Some(limits::JWK_ID_MAX_BYTES));
    let jwk = map(name, value).max_properties(Some(crate::limits::oauth::JWK_MEMBERS_MAX));
    object()
        .property("keys", list(jwk, keys_max))
        .required("keys")
        .additional_properties(Some(AdditionalProperties::FreeForm(false)))
        .examples([json!({"keys": [{
            "kty": "OKP", "crv": "Ed25519", "kid": "1",
            "x": "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc",
        }]})])
}

schemas! {
    /// A name or an owner.
    Name = not_blank(limits::NAME_MAX_CHARS, "data-processor");
    /// A description, which can have several lines.
    Description = text(limits::DESCRIPTION_MAX_CHARS, "Cleans the nightly export")
        .pattern(Some(LINES));
    /// A model, its provider or a framework.
    Model = text(limits::DESCRIPTION_MAX_CHARS, "langchain");
    TokenText = limited(limits::TOKEN_MAX_BYTES, "rai_live_…");
    /// The purpose of a token, which can have several lines.
    Intent = text(limits::INTENT_MAX_CHARS, "Rotate the database password").pattern(Some(LINES));
    /// The service that accepts a token.
    TargetService = not_blank(limits::TARGET_SERVICE_MAX_CHARS, "billing-api");
    /// A scope without `*`.
    Scope = matching(EXACT_SCOPE, limits::SCOPE_MAX_BYTES, "files.read");
    /// The scopes of a new token.
    Scopes = scopes(1);
    /// The scopes that a verification requires.
    RequiredScopes = scopes(0);
    /// The life of a token, in seconds.
    TtlSeconds(u64) = integer(1, limits::TTL_MAX_S);
    /// The time since the last lease of a node ended, in seconds.
    StalenessSeconds = integer(0, crate::limits::verification::STALENESS_MAX_S);
    /// The time for which an old secret stays valid, in seconds.
    GraceSeconds = integer(0, limits::ROTATION_GRACE_MAX_S);
    /// Keys and values that the owner of an agent chooses.
    Metadata = metadata(text(limits::METADATA_VALUE_MAX_CHARS, "eu-west-1"));
    /// Metadata in the names of query parameters.
    MetadataFilter = map(
        string().pattern(Some("^metadata\\.")),
        text(limits::METADATA_VALUE_MAX_CHARS, "eu-west-1"),
    )
        .examples([json!({"metadata.region": "eu-west-1"})]);
    /// Metadata to set; null removes an entry.
    MetadataPatch = metadata(
        text(limits::METADATA_VALUE_MAX_CHARS, "eu-west-1")
            .schema_type(SchemaType::Array(vec![Type::String, Type::Null])),
    );
    /// An Ed25519 public key: base64url of 32 bytes, without padding.
    // Nobody has the private key of this example.
    PublicKey(String) = matching(PUBLIC_KEY, 43, "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc");
    /// Public keys of an agent.
    AgentJwks(Value) = jwk_set(limits::AGENT_KEYS_MAX);
    /// Public keys of a trusted issuer.
    TrustedJwks(Value) = jwk_set(limits::TRUSTED_KEYS_MAX);
    /// How many times a token can change hands.
    DelegationDepth(u8) = integer(0, limits::DELEGATION_DEPTH_MAX.into());
    /// A time in UTC.
    Timestamp(String) = string()
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)))
        .examples([json!("2026-07-01T14:00:00Z")]);
    /// A time in the future.
    FutureTimestamp = limited(crate::limits::TIMESTAMP_MAX_BYTES, "2099-01-01T00:00:00Z")
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)));
    /// A permission of an API key.
    Permission(Word) = words(authrai_core::Permission::ALL.iter().map(|known| known.as_str()));
    /// Permissions without duplicates.
    Permissions = set(
        words(authrai_core::Permission::ALL.iter().map(|known| known.as_str())),
        authrai_core::Permission::ALL.len(),
    )
        .examples([json!(["agents:read", "tokens:issue"])]);
    /// One of two separate environments of an organisation.
    Environment(Word) = words(authrai_core::id::Environment::ALL.map(authrai_core::id::Environment::as_str));
    AgentStatus(Word) = words(authrai_core::agent::AgentStatus::ALL.map(authrai_core::agent::AgentStatus::as_str));
    /// A status that a client can set. Only a revocation can set the other one.
    SettableStatus = words(SETTABLE_STATUSES.map(authrai_core::agent::AgentStatus::as_str));
    /// The decision on a token request that no policy matches.
    DefaultEffect(Word) = words(authrai_core::organization::DefaultEffect::ALL.map(authrai_core::organization::DefaultEffect::as_str));
    OrganizationStatus(Word) =
        words(authrai_core::organization::OrganizationStatus::ALL.map(authrai_core::organization::OrganizationStatus::as_str));
    /// A status that a client can set. Only a deletion can set the other one.
    SettableOrganizationStatus =
        words(authrai_core::organization::OrganizationStatus::SETTABLE.map(authrai_core::organization::OrganizationStatus::as_str));
    /// The reason why a token is not valid: the first that applies, in this order.
    Reason(Word) = words(verify::Reason::ALL.iter().map(|reason| reason.as_str()));
    /// Always true.
    True = ObjectBuilder::new().schema_type(Type::Boolean).enum_values(Some([true]));
    /// Always false.
    False = ObjectBuilder::new().schema_type(Type::Boolean).enum_values(Some([false]));
    NodeId(u64) = integer(1, crate::limits::NODE_ID_MAX).examples([json!(2)]);
    /// The current Raft role of a node.
    NodeRole(Word) = words(Role::ALL.map(Role::as_str));
    /// Whether a member has a vote.
    MemberRole(Word) = words([true, false].map(member_role));
    /// A data directory.
    DirectoryId(String) = matching("^[0-9a-f]{16}$", 16, "5f1d7a4c9be03d62");
    /// The reason why the leader refused a lease.
    LeaseRefusal(Word) = words(lease::Reason::ALL.map(lease::Reason::as_str));
    /// The use of a node's certificate.
    CertificateOf(Word) = words(host::CERTIFICATES);
    /// The reason why a node is not ready.
    NotReady(Word) = words(
        authrai_cluster::NotReady::names()
            .chain([authrai_cluster::NotReady::UNREACHABLE, NO_SIGNING_KEY, STARTING])
    );
    /// A kind of resource that a restore suspends.
    IdentityKind(Word) = words(IDENTITY_KINDS);
    /// The kind of a suspended resource.
    SuspendedKind(Word) = words(SUSPENDED_KINDS);
    /// The id of a trusted issuer, an identity, a resource, a domain or a webhook.
    TrustAnchorId = id("tis").pattern(Some("^(tis|idn|res|dom|wh)_[0-7][0-9a-hjkmnp-tv-z]{25}$"));
    SigningKeyStatus(Word) = words(SIGNING_KEY_STATUSES);
    AgentId(String) = id("agent");
    TokenId(String) = id("tok");
    ApiKeyId(String) = id("key");
    OperatorKeyId(String) = id("op");
    /// A signing key's id, which a token has as `kid`.
    SigningKeyId(String) = id("sig");
    PolicyId(String) = id("pol");
    ApprovalId(String) = id("apr");
    ApprovalStatus(Word) = words(authrai_core::approval::ApprovalStatus::ALL.map(authrai_core::approval::ApprovalStatus::as_str));
    /// The effect of a rule.
    Effect(Word) = words(authrai_core::policy::Effect::NAMES);
    /// The group whose tokens a throttle counts together.
    Per = words(authrai_core::policy::Per::ALL.map(authrai_core::policy::Per::as_str));
    /// The priority of a rule. The highest decides.
    Priority(u16) = integer(0, limits::PRIORITY_MAX.into());
    /// The revision of a policy.
    Revision(u64) = integer(1, limits::JSON_INTEGER_MAX);
    /// The number of tokens that a throttle allows in a window.
    ThrottleLimit = integer(1, limits::THROTTLE_LIMIT_MAX);
    /// The length of a window, in seconds.
    WindowSeconds = integer(1, limits::THROTTLE_WINDOW_MAX_S);
    /// The time after which an approval expires, in seconds.
    ApprovalTtlSeconds = integer(1, limits::APPROVAL_TTL_MAX_S);
    /// A CEL expression.
    Condition =
        limited(limits::CONDITION_MAX_BYTES, "request.ttl <= 300 && agent.owner == 'engineering'");
    /// Texts in which `*` matches any sequence of characters.
    Patterns = patterns(TEXT, limits::PATTERN_MAX_BYTES, "engineering*");
    /// Scopes in which `*` matches any sequence of characters.
    ScopePatterns = patterns("^[!#-+\\--\\[\\]-~]+$", limits::SCOPE_MAX_BYTES, "db.*");
    /// An audit event's id.
    EventId(String) = id("evt");
    /// The name of an audit event.
    EventName(String) =
        matching("^[a-z_]+\\.[a-z_]+$", limits::EVENT_NAME_MAX_BYTES, "token.issued");
    /// The kind of actor that caused an event.
    ActorType = words(authrai_core::Actor::TYPES);
    /// The id of the actor that caused an event.
    ActorId = string()
        .pattern(Some("^((key|op|agent)_[0-7][0-9a-hjkmnp-tv-z]{25}|0|[1-9][0-9]{0,18}|setup)$"))
        .examples([json!("key_01j1qz4zk8e6m2v7x9c3b5n0ah")]);
    /// A SHA-256 in lowercase hex.
    HashHex(String) = limited(64, "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08")
        .pattern(Some("^[0-9a-f]{64}$"));
    ExportFormatName = words(Format::ALL.map(Format::as_str));
    /// The order of audit events.
    OrderName = words(Order::ALL.map(Order::as_str));
    OrganizationId(String) = id("org");
    /// A webhook endpoint's id.
    WebhookId(String) = id("wh");
    DeliveryId(String) = id("dlv");
    /// The target of a webhook: an https URL on the public internet.
    WebhookUrl(String) = limited(limits::WEBHOOK_URL_MAX_BYTES, "https://example.com/webhooks")
        .format(Some(SchemaFormat::Custom("uri".to_owned())));
    /// Names of events, or only `*` for all events.
    WebhookEvents(Vec<String>) = set(
        words(
            std::iter::once(authrai_core::webhook::EVERY_EVENT).chain(authrai_core::event_names().iter().copied())
        ),
        authrai_core::event_names().len(),
    )
        .examples([json!(["token.issued", "token.denied"]), json!(["*"])]);
    /// The status of a webhook endpoint.
    WebhookStatus(Word) = words([true, false].map(webhook_status));
    /// The reason why an endpoint is disabled.
    DisabledReason(Word) = words(authrai_core::webhook::DisabledReason::ALL.map(authrai_core::webhook::DisabledReason::as_str));
    DeliveryStatus(Word) = words(authrai_core::webhook::DeliveryStatus::ALL.map(authrai_core::webhook::DeliveryStatus::as_str));
    /// The reason why an attempt failed.
    DeliveryFault(Word) = words(authrai_core::webhook::DeliveryFault::ALL.map(authrai_core::webhook::DeliveryFault::as_str));
    /// A signing secret: `whsec_` and the base64 of 32 bytes.
    WebhookSecret = string()
        .pattern(Some("^whsec_[A-Za-z0-9+/]{43}=$"))
        .examples([json!("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwMfKQ9r8GKYo=")]);
    /// A protected resource's id.
    ResourceId(String) = id("res");
    TrustedIssuerId(String) = id("tis");
    IdentityId(String) = id("idn");
    PersonId(String) = matching("^usr_[a-z2-7]{26}$", 30, "usr_mfrggzdfmztwq2lkmfrggzdfmz");
    /// An agent, or a person on whose behalf agents act.
    SubjectId = limited(32, "agent_01j1qz4zk8e6m2v7x9c3b5n0ah")
        .pattern(Some("^(agent_[0-7][0-9a-hjkmnp-tv-z]{25}|usr_[a-z2-7]{26})$"));
    /// The agent that acts, and in its `act` the one that acted before (RFC 8693, section 4.1).
    Act = object()
        .property("sub", id("agent"))
        .required("sub")
        .property("act", object())
        .examples([json!({"sub": "agent_01j1qz4zk8e6m2v7x9c3b5n0ah"})]);
    /// The URL of a protected resource.
    ResourceUrl(String) = url(limits::TARGET_SERVICE_MAX_CHARS, "https://mcp.example.com/mcp");
    PageUrl(String) = url(limits::DOCUMENTATION_URL_MAX_CHARS, "https://docs.example.com/mcp");
    /// The URL of an issuer, of its keys, or an audience.
    IssuerUrl(String) = url(limits::ISSUER_MAX_CHARS, "https://platform.example.com");
    /// The form of tokens for a resource.
    TokenFormat(Word) = words(authrai_core::protected_resource::TokenFormat::ALL.map(authrai_core::protected_resource::TokenFormat::as_str));
    /// The purpose of an issuer's tokens.
    IssuerKind(Word) = words(authrai_core::trust::IssuerKind::ALL.map(authrai_core::trust::IssuerKind::as_str));
    /// The accepted values of `aud`.
    Audiences(Vec<String>) = set(
        not_blank(limits::ISSUER_MAX_CHARS, "https://auth.example.com"),
        limits::AUDIENCES_MAX,
    )
        .examples([json!(["https://auth.example.com"])]);
    /// The `sub` of a person at an identity provider.
    ExternalSubject = not_blank(limits::SUBJECT_MAX_BYTES, "248289761001");
    /// A JWT of a trusted issuer.
    ForeignToken =
        limited(crate::limits::oauth::ASSERTION_MAX_BYTES, "eyJhbGciOiJSUzI1NiIsImtpZCI6IjEifQ…");
    /// Algorithms of signatures.
    Algorithms(Vec<Word>) = set(
        words(authrai_token::Algorithm::ALL.map(authrai_token::Algorithm::as_str)),
        authrai_token::Algorithm::ALL.len(),
    )
        .examples([json!(["RS256", "ES256"])]);
    /// The highest age of a foreign token, in seconds.
    ForeignTokenAge(u64) = integer(1, limits::FOREIGN_TOKEN_AGE_MAX_S);
    /// The claims of an identity, by name or JSON pointer.
    IdentityClaims(Value) = map(
        not_blank(limits::CLAIM_MAX_CHARS, "sub"),
        not_blank(limits::CLAIM_MAX_CHARS, "system:serviceaccount:prod:crawler")
            .schema_type(SchemaType::Array(vec![Type::String, Type::Integer, Type::Boolean]))
            .minimum(Some(-limits::JSON_INTEGER_MAX.cast_signed()))
            .maximum(Some(limits::JSON_INTEGER_MAX)),
    )
        .min_properties(Some(1))
        .max_properties(Some(limits::IDENTITY_CLAIMS_MAX))
        .examples([json!({"sub": "system:serviceaccount:prod:crawler"})]);
    DomainId(String) = id("dom");
    DomainName(String) = matching(DOMAIN, limits::DOMAIN_NAME_MAX_BYTES, "acme.example");
    DomainStatus(Word) = words(authrai_core::dns_domain::DomainStatus::ALL.map(authrai_core::dns_domain::DomainStatus::as_str));
    PlanName(String) =
        matching("^[a-z0-9_-]+$", limits::PLAN_NAME_MAX_BYTES, "unlimited").min_length(Some(1));
}
