//! DTOs for token revocation.

use authrai_api_base::extract::{Fields, FromFields, rules};
use authrai_core::{
    Millis, State,
    id::{GrantId, TokenId},
    reply::TokenRevoked,
    token::{TokenFingerprint, TokenRef},
};
use authrai_protocol::oauth::grant_secrets::GrantSecret;
use authrai_token::Prefix;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{A_TOKEN_ID, schema, time};

/// The token to revoke.
#[derive(ToSchema)]
#[serde(untagged)]
pub enum RevokeToken {
    /// Identified by the token itself.
    Token(ByToken),
    /// Identified by its ID.
    Id(ById),
}

/// A token, identified by its value.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ByToken {
    /// The access token or its ID, a refresh token, or an authorization code.
    pub token: schema::TokenText,
}

/// A token, identified by its ID.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ById {
    /// The ID of the token to revoke.
    pub token_id: schema::TokenId,
}

/// How a revocation request identifies its token.
#[derive(PartialEq, Eq)]
#[cfg_attr(test, derive(Debug))]
pub enum TokenName {
    /// A string that identifies the token.
    Text(String),
    Id(TokenId),
}

/// Strips the surrounding text from a token copied from a header or file.
fn unwrapped(text: &str) -> &str {
    let text = text.trim().trim_matches(['"', '\'']);
    text.strip_prefix("Bearer ").unwrap_or(text)
}

impl TokenName {
    /// Returns the refresh token or authorization code, if this is one.
    pub fn grant_secret(&self) -> Option<GrantSecret> {
        match self {
            Self::Text(text) => GrantSecret::parse(unwrapped(text)),
            Self::Id(_) => None,
        }
    }

    /// Resolves the token.
    ///
    /// The string may be the token, its ID or its unprefixed JWT, possibly copied from a header or
    /// file. Parsing is lenient, because wrongly reporting "no such token" would leave a live token
    /// valid.
    ///
    /// A JWT is first looked up with each prefix added. If neither matches, it is used as is, since
    /// the OAuth endpoints issue tokens without a prefix.
    pub fn resolve(&self, state: &State) -> TokenRef {
        let text = match self {
            Self::Id(id) => return TokenRef::Id(*id),
            Self::Text(text) => unwrapped(text),
        };
        if let Ok(id) = text.parse() {
            return TokenRef::Id(id);
        }

        for prefix in [Prefix::Live, Prefix::Test] {
            let fingerprint = TokenFingerprint::of(&format!("{}{text}", prefix.as_str()));
            if state.tokens.find(&fingerprint).is_some() {
                return TokenRef::Text(fingerprint);
            }
        }
        TokenRef::Text(TokenFingerprint::of(text))
    }
}

impl FromFields for TokenName {
    fn read(fields: &mut Fields) -> Option<Self> {
        let token = fields.optional("token", rules::string);
        let token_id = fields.optional("token_id", rules::parsed(A_TOKEN_ID));

        match (token, token_id) {
            (Some(token), None) => return Some(Self::Text(token)),
            (None, Some(id)) => return Some(Self::Id(id)),
            (Some(_), Some(_)) => {
                fields
                    .add_error("token_id", "cannot be combined with token: send only one of them");
            }
            (None, None) if fields.has_no_errors() => {
                fields.add_error("token", "is required unless you send token_id");
            }
            (None, None) => {}
        }
        None
    }
}

/// The result of revoking a token.
#[derive(Debug, Serialize, ToSchema)]
pub struct RevokedToken {
    /// The revoked token's `jti`. Omitted for a refresh token or code.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub token_id: Option<schema::TokenId>,
    /// The grant that was revoked with the token, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub grant_id: Option<schema::GrantId>,
    /// Always true.
    #[schema(examples(true))]
    pub revoked: bool,
    /// When the token was first revoked. For a grant, a time by which it had been revoked.
    pub revoked_at: schema::Timestamp,
    /// The number of derived tokens that were invalidated with this one. Null if there are more
    /// than 1,000, or too many to check. A grant's tokens are not counted.
    #[schema(required, maximum = 1000)]
    pub delegated_tokens: Option<usize>,
}

impl RevokedToken {
    /// Describes a revocation that invalidated `delegated_tokens` derived tokens.
    pub fn new(
        revoked: &TokenRevoked,
        grant: Option<GrantId>,
        delegated_tokens: Option<usize>,
    ) -> Self {
        let token_id = Some(schema::TokenId(revoked.id.to_string()));
        let grant_id = grant.map(|id| schema::GrantId(id.to_string()));
        Self { token_id, grant_id, revoked: true, revoked_at: time(revoked.at), delegated_tokens }
    }

    /// Returns the result of revoking a grant's refresh token or code.
    pub fn of_grant(grant: GrantId, at: Millis) -> Self {
        let grant_id = Some(schema::GrantId(grant.to_string()));
        Self {
            token_id: None,
            grant_id,
            revoked: true,
            revoked_at: time(at),
            delegated_tokens: Some(0),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use authrai_api_base::extract::fields;

    fn faults(body: Value) -> Vec<String> {
        let errors = fields::read::<TokenName>(body).unwrap_err();
        errors.into_iter().map(|error| format!("{} {}", error.field, error.message)).collect()
    }

    #[test]
    fn the_token_to_revoke_is_identified_in_exactly_one_way() {
        let id = TokenId::from_ulid(1);
        let by_id = fields::read(json!({"token_id": id.to_string()}));
        assert_eq!(by_id, Ok(TokenName::Id(id)));
        let by_token = fields::read(json!({"token": "rai_live_x"}));
        assert_eq!(by_token, Ok(TokenName::Text("rai_live_x".into())));
        for (body, expected) in [
            (json!({}), "token is required unless you send token_id"),
            (
                json!({"token": "x", "token_id": id.to_string()}),
                "token_id cannot be combined with token: send only one of them",
            ),
            (
                json!({"token_id": "x"}),
                "token_id must be a token ID (tok_ followed by 26 characters)",
            ),
            (json!({"token": 1}), "token must be a string; got a number"),
        ] {
            assert_eq!(faults(body), [expected]);
        }
    }
}
