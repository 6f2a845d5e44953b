//! The answer to a verification.
//!
//! The types only describe it in the OpenAPI document. [`write()`] produces it directly from the state.
#![expect(dead_code, reason = "see above")]

use authrai_core::{
    State,
    id::AgentId,
    rfc3339::short_seconds,
    token::Lineage,
    verify::{Reason, Valid, Verdict},
};
use authrai_token::Actor;
use utoipa::ToSchema;

use crate::api::{
    freshness::verdicts::Finding,
    wire::{json_object::JsonObject, schema},
};

/// The result of verifying a token.
#[derive(Debug, ToSchema)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "no value is ever made")]
#[schema(as = Verdict)]
pub enum VerdictBody {
    /// The token is valid.
    Valid(ValidToken),
    /// The token is not valid.
    Invalid(InvalidToken),
}

/// A valid token that meets all conditions.
#[derive(Debug, ToSchema)]
pub struct ValidToken {
    /// Always true.
    #[schema(value_type = schema::True)]
    pub valid: bool,
    /// The `jti` of the token, with which you can look it up or revoke it.
    pub token_id: schema::TokenId,
    /// The id of the agent to which the token was issued.
    pub agent_id: schema::AgentId,
    /// The id of the organisation to which the agent belongs.
    pub organization_id: schema::OrganizationId,
    /// The environment of the token. Anyone who tries out AuthRAI can issue tokens of the `test`
    /// environment; to reject them, send `"environment": "live"`.
    pub environment: schema::Environment,
    /// The team or service that owns the agent.
    pub owner: String,
    /// The actions that the token allows, such as `db.read`, or `db.*` for all below `db`.
    pub scope: Vec<String>,
    /// The service for which the token is intended; `any` means every service.
    pub target_service: String,
    /// The stated purpose of the token.
    #[schema(required)]
    pub intent: Option<String>,
    /// The time at which the token was issued.
    pub issued_at: schema::Timestamp,
    /// The time from which the token is no longer valid.
    pub expires_at: schema::Timestamp,
    /// The domains that the organisation has proved to control.
    #[schema(examples(json!(["acme.example"])))]
    pub verified_domains: Vec<String>,
    /// The party on whose behalf the agent acts, an agent or a person. Absent if it acts for itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject: Option<String>,
    /// The agent that acts on behalf of the subject (RFC 8693, section 4.1). Absent without a subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::Act>)]
    pub act: Option<Actor>,
    /// The id of the grant in which the person has consented. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub grant_id: Option<schema::GrantId>,
    /// The chain of tokens from which this one derives. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub delegation: Option<Delegation>,
    /// Present only if the node had no lease and the request has `max_staleness`. The result can
    /// ignore the changes of this many seconds before the request, revocations included.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::StalenessSeconds>)]
    pub stale_seconds: Option<u64>,
}

/// The chain of tokens from which a token derives. If one of them is revoked, the token is not valid.
#[derive(Debug, ToSchema)]
pub struct Delegation {
    /// The number of tokens in the chain.
    #[schema(minimum = 1, maximum = 7)]
    pub depth: usize,
    /// The id of the first token.
    pub root_token_id: schema::TokenId,
    /// The id of the last one, from which the token derives directly.
    pub parent_token_id: schema::TokenId,
}

/// A token that is not valid, or does not meet a condition.
#[derive(Debug, ToSchema)]
pub struct InvalidToken {
    /// Always false.
    #[schema(value_type = schema::False)]
    pub valid: bool,
    /// The first reason that applies.
    pub reason: schema::Reason,
    /// Present only if the node had no lease and the request has `max_staleness`. The result can
    /// ignore the changes of this many seconds before the request, revocations included.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<schema::StalenessSeconds>)]
    pub stale_seconds: Option<u64>,
}

/// The results for a batch.
#[derive(Debug, ToSchema)]
pub struct BatchVerdicts {
    /// One result for each token, in the order of the request.
    pub results: Vec<VerdictBody>,
}

/// Appends a [`VerdictBody`].
pub fn write(out: &mut Vec<u8>, Finding { verdict, state, stale_s }: Finding<'_>) {
    JsonObject::write(out, |body| {
        body.value("valid", &matches!(verdict, Verdict::Valid(_)));
        match &verdict {
            Verdict::Valid(valid) => write_valid(body, valid, state),
            Verdict::Invalid(reason) => body.value("reason", reason.as_str()),
            Verdict::Unseen => body.value("reason", Reason::NotIssued.as_str()),
        }
        if let Some(seconds) = stale_s {
            body.value("stale_seconds", &seconds);
        }
    });
}

fn write_valid(body: &mut JsonObject<'_>, valid: &Valid<'_>, state: &State) {
    let tenant = valid.agent.tenant;
    body.short("token_id", valid.token_id.text());
    body.short("agent_id", valid.agent.id.text());
    body.short("organization_id", tenant.org.text());
    body.value("environment", tenant.environment.as_str());
    body.value("owner", &valid.agent.owner);
    body.value("scope", &*valid.access.scope);
    body.value("target_service", &*valid.access.target_service);
    body.value("intent", &valid.intent);
    body.short("issued_at", short_seconds(valid.issued_at));
    body.short("expires_at", short_seconds(valid.expires_at));
    body.value("verified_domains", &Vec::from_iter(state.shown_domains(tenant.org)));
    if let Some(lineage) = &valid.lineage {
        write_lineage(body, lineage);
    }
}

fn write_lineage(body: &mut JsonObject<'_>, lineage: &Lineage) {
    if let Some(subject) = lineage.subject_text().filter(|_| !lineage.actors().is_empty()) {
        body.short("subject", subject);
    }
    write_act(body, lineage.actors());
    if let Some(grant) = lineage.grant() {
        body.short("grant_id", grant.text());
    }
    if let Some((root, parent)) = lineage.ancestors.first().zip(lineage.ancestors.last()) {
        body.object("delegation", |delegation| {
            delegation.value("depth", &lineage.ancestors.len());
            delegation.short("root_token_id", root.text());
            delegation.short("parent_token_id", parent.text());
        });
    }
}

/// Adds the [`Actor`] for these agents, of which the first acted first.
fn write_act(body: &mut JsonObject<'_>, agents: &[AgentId]) {
    if let Some((last, earlier)) = agents.split_last() {
        body.object("act", |act| {
            act.short("sub", last.text());
            write_act(act, earlier);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_token_has_a_reason_and_no_other_data() {
        let (verdict, mut body) = (Verdict::Invalid(Reason::WrongTarget), Vec::new());
        write(&mut body, Finding { verdict, state: &State::default(), stale_s: None });
        assert_eq!(str::from_utf8(&body), Ok(r#"{"valid":false,"reason":"wrong_target"}"#));
    }
}
