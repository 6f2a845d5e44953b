//! DTOs for tokens.

pub mod revocation;
pub mod verdict;
pub mod verification;

use std::borrow::Cow;

use authrai_api_base::extract::{Checked, query_parameters, request_body, rules};
use authrai_core::{
    ShortText, State,
    id::{AgentId, ApprovalId, GrantId, ResourceId, TokenId},
    limits,
    rfc3339::short_seconds,
    token::{
        ANY_TARGET, ClientAuth, DelegationChain, GrantType, SignedRequest, TokenDetails,
        TokenRecord, TokenRequest, TokenSearch, TokenSource, TokenSubject,
    },
};
use authrai_node::actors::SignedToken;
use authrai_token::{Actor, scope};
use serde::{Deserialize, Serialize, Serializer, ser::Error};
use serde_json::{Value, value::RawValue};
use utoipa::ToSchema;

use super::{A_TOKEN_ID, AN_AGENT_ID, schema};

request_body! {
    /// A token request.
    pub struct IssueToken {
        /// The ID of the agent to issue the token to.
        required agent_id: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The token's scopes. A scope is a dot-separated list of names, such as `db.read`. A name
        /// can contain any OAuth scope character except `,` and `*`, as in `repo/read`. A trailing
        /// `*` covers all scopes that start with the preceding names.
        required scope: Vec<String> as schema::Scopes = scopes(1),
        /// The lifetime of the token, in seconds. Defaults to 300.
        optional ttl: u64 as schema::TtlSeconds = ttl,
        /// The resource that the token is for. Defaults to `any`, which means every resource.
        optional target_service: String as schema::TargetService = target_service,
        /// A human-readable purpose for the token.
        optional intent: String as schema::Intent = intent,
        /// The ID of an agent that may exchange the token for its own. If omitted, only the agent
        /// itself and its resource can.
        optional may_act: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The ID of the approval that the request is waiting for. Optional. With it, the request
        /// keeps failing once that approval is closed; without it, the same request eventually
        /// creates a new approval.
        optional approval_id: ApprovalId as schema::ApprovalId =
            rules::parsed("an approval ID (apr_ followed by 26 characters)"),
    }
}

impl IssueToken {
    /// Builds the token request. `signed` is the agent's verified signature.
    pub fn into_request(self, issuer: String, signed: Option<SignedRequest>) -> TokenRequest {
        let source = TokenSource::new(GrantType::None, ClientAuth::ApiKey, issuer);
        TokenRequest {
            agent: self.agent_id,
            scope: self.scope,
            ttl_s: self.ttl.unwrap_or(limits::TTL_DEFAULT_S),
            target_service: self.target_service.as_deref().unwrap_or(ANY_TARGET).into(),
            intent: self.intent,
            approval: self.approval_id,
            signed,
            has_prefix: true,
            source: TokenSource { may_act: self.may_act, ..source },
        }
    }
}

/// Accepts at least `min` distinct scopes.
pub(super) fn scopes(min: usize) -> impl Fn(Value) -> Checked<Vec<String>> {
    rules::set(min..=limits::SCOPES_MAX, |value| {
        let text = rules::string(value)?;
        check_scope(&text)?;
        Ok(text)
    })
}

/// Checks a scope's length and characters.
///
/// # Errors
///
/// The rule that the scope violates.
pub fn check_scope(text: &str) -> Result<(), String> {
    if text.len() > limits::SCOPE_MAX_BYTES {
        let max = limits::SCOPE_MAX_BYTES;
        return Err(format!("must be at most {max} bytes; got {}", text.len()));
    }
    if !scope::is_valid(text) {
        return Err(format!(
            "must be names separated by dots, using visible ASCII characters other than \
             quotation marks, backslashes, commas and *; the last name can be *; got {}",
            scope::shown(text)
        ));
    }

    Ok(())
}

/// Validates a token lifetime.
pub(super) fn ttl(value: Value) -> Checked<u64> {
    rules::integer(1..=limits::TTL_MAX_S, "seconds")(value)
}

/// Validates a token's intent.
pub(super) fn intent(value: Value) -> Checked<String> {
    rules::lines(0..=limits::INTENT_MAX_CHARS)(value)
}

/// Validates a `target_service`.
pub(super) fn target_service(value: Value) -> Checked<String> {
    rules::text(1..=limits::TARGET_SERVICE_MAX_CHARS)(value)
}

/// A token's details, without the token itself.
#[derive(Debug, Serialize, ToSchema)]
pub struct Token {
    /// The token's unique identifier, which is also its `jti` claim.
    #[schema(value_type = schema::TokenId)]
    pub token_id: ShortText,
    /// The ID of the agent that the token was issued to.
    #[schema(value_type = schema::AgentId)]
    pub agent_id: ShortText,
    /// The actions that the token allows, such as `db.read`, or `db.*` for everything under `db`.
    #[schema(examples(json!(["secrets.read", "db.write"])))]
    pub scope: Vec<String>,
    /// The resource that the token is for. `any` means every resource.
    pub target_service: String,
    /// The token's stated purpose.
    #[schema(required)]
    pub intent: Option<String>,
    /// When the token was issued.
    #[schema(value_type = schema::Timestamp)]
    pub issued_at: ShortText,
    /// When the token expires.
    #[schema(value_type = schema::Timestamp)]
    pub expires_at: ShortText,
    /// The token's `iss` claim.
    pub issuer: String,
    /// The token's `sub` claim: the agent or person on whose behalf it acts.
    pub subject: String,
    /// The agent acting on behalf of the subject (RFC 8693, section 4.1), or null if the subject is
    /// acting for itself.
    #[schema(required, value_type = Option<schema::Act>)]
    pub act: Option<Actor<authrai_core::ShortText>>,
    /// The ID of the grant that the token derives from, or null.
    #[schema(required)]
    pub grant_id: Option<schema::GrantId>,
    /// The ID of the parent token, or null.
    #[schema(required)]
    pub parent_token_id: Option<schema::TokenId>,
    /// The ID of the first token in the delegation chain, or null if the token has no parent.
    #[schema(required)]
    pub root_token_id: Option<schema::TokenId>,
    /// The number of ancestor tokens.
    #[schema(maximum = 7)]
    pub depth: usize,
}

impl Token {
    /// Describes a token in `state`.
    pub fn of(details: &TokenDetails, state: &State, issuer: &str) -> Self {
        let token = state.tokens.get(&details.id);
        let delegation_chain = token.map_or_default(TokenRecord::delegation_chain);
        Self::new(details, &delegation_chain, issuer)
    }

    /// Describes a token with this delegation chain.
    pub fn new(details: &TokenDetails, delegation_chain: &DelegationChain, issuer: &str) -> Self {
        let ancestors = &delegation_chain.ancestors;
        Self {
            issuer: issuer.to_owned(),
            subject: delegation_chain.subject(),
            act: delegation_chain.act(),
            grant_id: delegation_chain.grant().map(|id| schema::GrantId(id.to_string())),
            parent_token_id: ancestors.last().map(|id| schema::TokenId(id.to_string())),
            root_token_id: ancestors.first().map(|id| schema::TokenId(id.to_string())),
            depth: ancestors.len(),
            token_id: details.id.text(),
            agent_id: details.agent.text(),
            scope: details.scope.to_vec(),
            target_service: details.target_service.to_string(),
            intent: details.intent.as_deref().map(str::to_owned),
            issued_at: short_seconds(details.issued_at),
            expires_at: short_seconds(details.expires_at),
        }
    }
}

/// A newly issued token.
#[derive(Debug, Serialize, ToSchema)]
pub struct IssuedToken {
    /// The token: `rai_live_` or `rai_test_` followed by a JWT.
    #[schema(format = Password, examples("rai_live_eyJhbGciOiJFZERTQSIsInR5cCI6ImF0K2p3dCIsImtpZCI6InNpZ18…"))]
    #[serde(serialize_with = "serialize_token")]
    pub token: String,
    /// The token's details.
    #[serde(flatten)]
    pub details: Token,
}

impl IssuedToken {
    /// Describes a token that `issuer` issued to an agent for itself. A replayed response shows the
    /// original issuer, if the token contains it.
    pub fn new(mut issued: SignedToken, issuer: &str, is_repeated: bool) -> Self {
        let delegation_chain = DelegationChain::of_agent(issued.details.agent);
        let mut payload = Vec::new();
        let mut issuer = Cow::Borrowed(issuer);
        if is_repeated
            && let Ok(IssuerClaim { iss }) = authrai_token::read_claims(&issued.token, &mut payload)
        {
            issuer = iss;
        }

        let details = Token::new(&issued.details, &delegation_chain, &issuer);
        Self { details, token: std::mem::take(&mut *issued.token) }
    }
}

/// A token needs no escapes. `serde_json` checks raw JSON five times faster than it escapes strings.
pub fn serialize_token<S: Serializer>(token: &str, serializer: S) -> Result<S::Ok, S::Error> {
    let quoted = ["\"", token, "\""].concat();
    RawValue::from_string(quoted).map_err(S::Error::custom)?.serialize(serializer)
}

/// A token's `iss` claim, which is the only claim that is not stored in the token's record.
#[derive(Deserialize)]
struct IssuerClaim<'a> {
    #[serde(borrow)]
    iss: Cow<'a, str>,
}

query_parameters! {
    /// Filters for listing tokens.
    pub struct TokenFilter {
        /// Only return this agent's tokens.
        agent_id: AgentId as schema::AgentId = parsed(AN_AGENT_ID),
        /// Only return tokens derived directly from the token with this ID.
        parent_id: TokenId as schema::TokenId = parsed(A_TOKEN_ID),
        /// Only return tokens in delegation chains that start with the token with this ID.
        root_id: TokenId as schema::TokenId = parsed(A_TOKEN_ID),
        /// Only return tokens that act on behalf of this agent or person.
        subject: TokenSubject as schema::SubjectId = parsed("an agent ID or a person ID"),
        /// Only return tokens derived from the grant with this ID.
        grant_id: GrantId as schema::GrantId =
            parsed("a grant ID (grt_ followed by 26 characters)"),
        /// Only return tokens with this target, whether or not it is a registered resource. Tokens that
        /// are valid anywhere match only `any`.
        target_service: String as schema::TargetService =
            text(1..=limits::TARGET_SERVICE_MAX_CHARS),
        /// Only return tokens whose scopes cover this one. `db.read` also matches those with `db.*` or `*`.
        scope: String as schema::AnyScope = read_with(super::audit::filter::one_scope),
    }
}

impl TokenFilter {
    /// Combines the filter with the resolved `resource`.
    pub fn into_search(self, resource: Option<ResourceId>) -> TokenSearch {
        TokenSearch {
            agent: self.agent_id,
            parent: self.parent_id,
            root: self.root_id,
            subject: self.subject,
            grant: self.grant_id,
            resource,
            target: self.target_service,
            scope: self.scope,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use authrai_api_base::extract::fields;

    fn faults<T: fields::FromFields + std::fmt::Debug>(body: Value) -> Vec<String> {
        let errors = fields::read::<T>(body).unwrap_err();
        errors.into_iter().map(|error| format!("{} {}", error.field, error.message)).collect()
    }

    #[test]
    fn an_invalid_field_of_a_token_request_is_named() {
        let agent = AgentId::from_ulid(1).to_string();
        let request = |field: &str, value: Value| {
            let mut body = json!({"agent_id": agent, "scope": ["a"]});
            body[field] = value;
            body
        };
        let long = "x".repeat(limits::SCOPE_MAX_BYTES + 1);
        for (field, value, expected) in [
            (
                "agent_id",
                json!("agent_1"),
                "agent_id must be an agent ID (agent_ followed by 26 characters)",
            ),
            ("agent_id", json!(null), "agent_id is required; got null"),
            ("scope", json!("a"), "scope must be an array; got a string"),
            ("scope", json!([]), "scope must have between 1 and 64 items; got 0"),
            ("scope", json!(["a", "b", "a"]), "scope[2] repeats an earlier item"),
            ("scope", json!([long]), "scope[0] must be at most 128 bytes; got 129"),
            (
                "scope",
                json!(["a", "a..b"]),
                "scope[1] must be names separated by dots, using visible ASCII characters other than \
                 quotation marks, backslashes, commas and *; the last name can be *; got 'a..b'",
            ),
            ("ttl", json!(86_401), "ttl must be between 1 and 86400 seconds; got 86401"),
            ("ttl", json!("300"), "ttl must be a whole number; got a string"),
            ("target_service", json!(""), "target_service must not be empty or blank"),
            ("intent", json!("x".repeat(501)), "intent must be at most 500 characters; got 501"),
            (
                "approval",
                json!(1),
                "approval is not a field of this request; did you mean approval_id?",
            ),
            (
                "approval_id",
                json!("apr_1"),
                "approval_id must be an approval ID (apr_ followed by 26 characters)",
            ),
        ] {
            assert_eq!(faults::<IssueToken>(request(field, value)), [expected]);
        }
    }

    #[test]
    fn omitted_fields_of_a_token_request_have_defaults() {
        let agent = AgentId::from_ulid(1);
        let body = json!({"agent_id": agent.to_string(), "scope": ["db.*", "*"], "ttl": null});
        let request: IssueToken = fields::read(body).unwrap();
        let new = request.into_request(String::new(), None);
        assert_eq!((new.ttl_s, new.target_service.as_str(), new.intent), (300, "any", None));
    }
}
