//! The verification response.

use authrai_api_base::{
    freshness::{omitted::ConditionNames, verdicts::VerifyOutcome},
    problem::ApiResult,
};
use authrai_core::{
    ShortText, State,
    id::GrantId,
    rfc3339::short_seconds,
    token::DelegationChain,
    verify::{Reason, Valid, Verdict, revocation_epoch},
};
use authrai_token::Actor;
use serde::Serialize;
use utoipa::ToSchema;

use super::verification::VerifyToken;
use crate::schema;

const NAMES: ConditionNames = ConditionNames {
    environment: "environment",
    organization: "organization_id",
    target: "target_service",
};

/// The result of verifying a token.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "short-lived, and boxing would allocate")]
#[schema(as = Verdict)]
pub enum VerdictBody<'a> {
    /// The token is valid.
    Valid(ValidToken<'a>),
    /// The token is not valid.
    Invalid(InvalidToken),
}

/// A valid token that meets all conditions.
#[derive(Debug, Serialize, ToSchema)]
pub struct ValidToken<'a> {
    /// Always true.
    #[schema(value_type = schema::True)]
    pub valid: bool,
    /// The token's `jti`, which you can use to look it up or revoke it.
    #[schema(value_type = schema::TokenId)]
    pub token_id: ShortText,
    /// The ID of the agent that the token was issued to.
    #[schema(value_type = schema::AgentId)]
    pub agent_id: ShortText,
    /// The ID of the agent's organization.
    #[schema(value_type = schema::OrganizationId)]
    pub organization_id: ShortText,
    /// The token's environment.
    #[schema(value_type = schema::Environment)]
    pub environment: &'static str,
    /// The team or service that owns the agent.
    pub owner: &'a str,
    /// The actions that the token allows, such as `db.read`, or `db.*` for everything under `db`.
    #[schema(value_type = Vec<String>)]
    pub scope: &'a [String],
    /// The resource that the token is for. `any` means every resource.
    pub target_service: &'a str,
    /// The token's stated purpose.
    #[schema(required)]
    pub intent: Option<&'a str>,
    /// When the token was issued.
    #[schema(value_type = schema::Timestamp)]
    pub issued_at: ShortText,
    /// When the token expires.
    #[schema(value_type = schema::Timestamp)]
    pub expires_at: ShortText,
    /// The organization's verified domains.
    #[schema(examples(json!(["acme.example"])))]
    pub verified_domains: Vec<&'a str>,
    /// The agent or person on whose behalf the agent is acting. Omitted if it is acting for itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<String>)]
    pub subject: Option<ShortText>,
    /// The agent acting on behalf of the subject (RFC 8693, section 4.1). Omitted if there is no
    /// subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::Act>)]
    pub act: Option<Actor<ShortText>>,
    /// The ID of the grant that the token derives from. Omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::GrantId>)]
    pub grant_id: Option<ShortText>,
    /// Additional scopes that the token can use with `POST /v1/calls`. Each such call needs
    /// approval. Omitted if there are none.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    #[schema(required = false, value_type = Vec<String>)]
    pub on_approval: &'a [String],
    /// The token's delegation chain. Omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub delegation: Option<Delegation>,
    /// Present only if the node had no lease and the request set `max_staleness`. The result may
    /// not reflect changes, including revocations, made within this many seconds before the
    /// request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::StalenessSeconds>)]
    pub stale_seconds: Option<u64>,
}

/// The chain of tokens that a token derives from. Revoking any of them invalidates the token.
#[derive(Debug, Serialize, ToSchema)]
pub struct Delegation {
    /// The number of tokens in the chain.
    #[schema(minimum = 1, maximum = 7)]
    pub depth: usize,
    /// The ID of the first token in the chain.
    #[schema(value_type = schema::TokenId)]
    pub root_token_id: ShortText,
    /// The ID of the last token in the chain, which is the direct parent.
    #[schema(value_type = schema::TokenId)]
    pub parent_token_id: ShortText,
}

/// A token that is invalid or does not meet a condition.
#[derive(Debug, Serialize, ToSchema)]
pub struct InvalidToken {
    /// Always false.
    #[schema(value_type = schema::False)]
    pub valid: bool,
    /// The first reason that applies.
    #[schema(value_type = schema::Reason)]
    pub reason: &'static str,
    /// The field to send, if the token was rejected because the request omits it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub detail: Option<String>,
    /// Present only if the token has expired and the request set `include_epoch`. The number changes
    /// when the tokens of the token's person or of one of its agents are revoked. If one of them, or
    /// the grant, has lost access, the reason is `origin_revoked` or `origin_paused` instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub epoch: Option<u64>,
    /// Present only if the node had no lease and the request set `max_staleness`. The result may
    /// not reflect changes, including revocations, made within this many seconds before the
    /// request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::StalenessSeconds>)]
    pub stale_seconds: Option<u64>,
}

/// The results for a batch.
#[derive(Debug, Serialize, ToSchema)]
pub struct BatchVerdicts<'a> {
    /// One result per token, in request order.
    pub results: Vec<VerdictBody<'a>>,
}

impl<'a> VerdictBody<'a> {
    /// Describes the `outcome` of `request`.
    ///
    /// # Errors
    ///
    /// As [`ConditionNames::advice`].
    pub fn new(outcome: VerifyOutcome<'a>, request: &VerifyToken) -> ApiResult<Self> {
        let VerifyOutcome { verdict, state, stale_s } = outcome;
        let mut reason = match verdict {
            Verdict::Valid(valid) => {
                return Ok(Self::Valid(ValidToken::new(&valid, state, stale_s)));
            }
            Verdict::Invalid(reason) => reason,
            Verdict::Unseen => Reason::NotIssued,
        };

        let mut epoch = None;
        if reason == Reason::Expired && request.include_epoch == Some(true) {
            match revocation_epoch(state, &request.token) {
                Ok(current) => epoch = Some(current),
                Err(ended) => reason = ended,
            }
        }

        Ok(Self::Invalid(InvalidToken {
            valid: false,
            reason: reason.as_str(),
            detail: NAMES.advice(state, &request.to_verify_params().request, reason)?,
            epoch,
            stale_seconds: stale_s,
        }))
    }
}

impl<'a> ValidToken<'a> {
    /// Describes a token that is valid in `state`.
    pub fn new(valid: &Valid<'a>, state: &'a State, stale_seconds: Option<u64>) -> Self {
        let agent = valid.agent;
        let chain = valid.delegation_chain.as_ref();
        let act = chain.and_then(DelegationChain::act);
        let subject =
            if act.is_some() { chain.and_then(DelegationChain::subject_text) } else { None };

        Self {
            valid: true,
            token_id: valid.token_id.text(),
            agent_id: agent.id.text(),
            organization_id: agent.tenant.org.text(),
            environment: agent.tenant.environment.as_str(),
            owner: &agent.owner,
            scope: &valid.access.scope,
            target_service: &valid.access.target_service,
            intent: valid.intent,
            issued_at: short_seconds(valid.issued_at),
            expires_at: short_seconds(valid.expires_at),
            verified_domains: state.shown_domains(agent.tenant.org).collect(),
            subject,
            act,
            grant_id: chain.and_then(DelegationChain::grant).map(GrantId::text),
            on_approval: valid.on_approval,
            delegation: chain.and_then(Delegation::of),
            stale_seconds,
        }
    }
}

impl Delegation {
    fn of(DelegationChain { ancestors, .. }: &DelegationChain) -> Option<Self> {
        Some(Self {
            depth: ancestors.len(),
            root_token_id: ancestors.first()?.text(),
            parent_token_id: ancestors.last()?.text(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_token_has_a_reason_and_no_other_data() {
        let (verdict, state) = (Verdict::Invalid(Reason::WrongTarget), &State::default());
        let request = VerifyToken { target_service: Some("a".into()), ..VerifyToken::default() };
        let outcome = VerifyOutcome { verdict, state, stale_s: None };
        let body = VerdictBody::new(outcome, &request).expect("a verdict");
        let body = serde_json::to_string(&body).expect("JSON");
        assert_eq!(body, r#"{"valid":false,"reason":"wrong_target"}"#);
    }
}
