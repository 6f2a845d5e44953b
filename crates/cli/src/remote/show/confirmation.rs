//! Success messages: what changed, what was revoked along with it, and any new secret.

use authrai_core::limits::DERIVED_COUNTED_MAX;
use serde_json::Value;

use super::{headline, units, value::Reader};
use crate::{
    output::counted,
    remote::api::{operations::Operation, render::text},
    styled::{Look, Text},
};

/// The sentence for a change.
pub struct Confirmation {
    pub sentence: Text,
    /// Whether the sentence covers everything in the response.
    pub is_complete: bool,
}

/// Returns the field and label of the secret that an operation shows only once.
pub fn secret(operation: &Operation) -> Option<(&'static str, &'static str)> {
    Some(match operation.id {
        "createAgent" | "rotateAgentKey" => ("secret_key", "secret key"),
        "issueToken" => ("token", "token"),
        "createApiKey" | "rotateApiKey" | "createOrganizationApiKey" => ("key", "API key"),
        "createOperatorKey" => ("key", "operator key"),
        "createWebhook" | "rotateWebhookSecret" => ("secret", "signing secret"),
        "createScimSecret" => ("secret", "SCIM secret"),
        "createGatewaySecret" => ("secret", "gateway secret"),
        "createPerson" | "createSignInLink" => ("sign_in_url", "sign-in link"),
        _ => return None,
    })
}

/// Returns the sentence for an operation's response, or `None` for read-only operations.
pub fn of(operation: &Operation, response: &Value, reader: &Reader<'_>) -> Option<Confirmation> {
    let (is_complete, template) = match ending(operation.id, response, reader) {
        Some(template) => (true, template),
        None => (false, change(operation, response)?),
    };
    let parts = template.split("{}").map(Text::from);
    let subject = subject(response, reader, is_complete);
    let sentence = parts.reduce(|before, after| before + subject.clone() + after)?;
    Some(Confirmation { sentence, is_complete })
}

/// Names the response's object. `with_id` adds the ID, which is also the fallback if the name is
/// unknown.
fn subject(response: &Value, reader: &Reader<'_>, with_id: bool) -> Text {
    if let Some(request) = response.get("request") {
        let of = |field: &str| reader.value(field, &request[field]);
        let access = match headline::of(&response["summary"]) {
            call if !call.is_empty() => call,
            _ if of("scope").is_empty() => Text::from("a token at ") + of("target_service"),
            _ => of("scope") + " at " + of("target_service"),
        };
        // A reviewer's key may lack permission to read agents.
        let agent = response["agent"].get("name").map(|name| reader.value("name", name));
        let agent = agent.unwrap_or_else(|| of("agent_id"));
        return access + " for " + agent;
    }
    let first = |fields: &[&str]| fields.iter().map(|it| &response[it]).find(|it| it.is_string());
    let id = first(&["id", "token_id", "grant_id", "kid", "identity_provider_id"])
        .unwrap_or(&Value::Null);
    let known = id.as_str().map(|id| &reader.names[id]).filter(|name| name.is_string());
    match first(&["name", "domain", "url"]).or(known) {
        Some(name) if with_id => {
            Look::Strong.of(text(name)) + " " + Look::Faint.of(format!("({})", text(id)))
        }
        Some(name) => Look::Strong.of(text(name)),
        None => Look::Strong.of(text(id)),
    }
}

/// Returns the sentence for an operation that revokes, deletes or decides something, with `{}` in
/// place of its object.
fn ending(operation: &str, response: &Value, reader: &Reader<'_>) -> Option<String> {
    let number = |field: &str| response[field].as_u64().unwrap_or_default();
    let tokens = |field: &str, kind: &str| counted(units::number(number(field)), kind);
    let sentence = match operation {
        "revokeAgent" if number("tokens_invalidated") == 0 => {
            "Revoked the agent {}, which had no active tokens. Every node now rejects it."
        }
        "revokeAgent" => &format!(
            "Revoked the agent {{}} and its {}. Every node now rejects the agent, its tokens, and \
             all tokens derived from them.",
            tokens("tokens_invalidated", "active token")
        ),
        "revokeAgentTokens" => &format!(
            "Revoked {} of the agent {{}}. Every node now rejects its earlier tokens, all tokens \
             derived from them, and its refresh tokens. It can get new ones.",
            tokens("tokens_invalidated", "active token")
        ),
        "revokeToken" if response["token_id"].is_null() => {
            return ending("deleteGrant", response, reader);
        }
        "revokeToken" if response["grant_id"].is_string() => &format!(
            "Revoked the token {{}} and its grant {}. Every node now rejects the grant's tokens, \
             and the person must reconnect the client.",
            text(&response["grant_id"])
        ),
        "revokeToken" => match number("delegated_tokens") {
            0 => "Revoked the token {}. Every node now rejects it.",
            found => &format!(
                "Revoked the token {{}} and {}{}. Every node now rejects them.",
                if found >= DERIVED_COUNTED_MAX as u64 { "at least " } else { "" },
                tokens("delegated_tokens", "delegated token")
            ),
        },
        "revokePersonTokens" => {
            "Revoked all sessions, grants and tokens of {}. Every node now rejects them. The \
             person keeps their API keys and can sign in again; use `authrai person offboard` to \
             prevent both."
        }
        "deletePerson" => {
            "Erased the person {}. Every node now rejects their sessions, grants and tokens."
        }
        "unblockPerson" => "Unblocked {}. The account can sign in again, as a new person.",
        "deleteGrant" => {
            "Revoked the grant {}. Every node now rejects its refresh token, its tokens, and all \
             tokens derived from them."
        }
        "deleteApiKey" => {
            "Deleted the API key {}. Every node now rejects it and all keys derived from it."
        }
        "deleteOperatorKey" => {
            "Deleted the operator key {}. Every node now rejects it. Keys that it created stay \
             valid."
        }
        "revokeSigningKey" => {
            "Revoked the signing key {}. Every node now rejects the tokens it signed."
        }
        "deleteOrganization" => {
            "Deleted the organization {}. Every node now rejects its API keys and tokens."
        }
        "deleteIdentityProvider" => {
            "Deleted the identity provider {}. Every node now rejects its people's sessions, \
             grants and tokens."
        }
        "deleteScimSecret" => {
            "Deleted the SCIM secret of {}. The provider can no longer report that a person has left."
        }
        "deleteGatewaySecret" => {
            "Deleted the gateway secret of {}. Its gateway gets no more upstream tokens."
        }
        "removeAgentIdentity" => {
            "Removed the identity {}. Tokens that its workloads already have stay valid."
        }
        "deleteTrustedIssuer" => {
            "Deleted the trusted issuer {}. Tokens obtained through it stay valid until they \
             expire."
        }
        "deletePolicy" => {
            "Deleted the policy {}. Its rules no longer apply to new tokens and calls."
        }
        "deleteResource" => "Deleted the resource {}, and revoked its tokens and grants.",
        "deleteWebhook" => "Deleted the webhook {}. Pending events will not be sent.",
        "deleteDomain" => "Deleted the domain {}. Token verifications no longer list it.",
        "approveApproval" if response["status"] == "pending" => &format!(
            "Added your review of {{}}. The request is still waiting for {}.{}",
            reader.value("waiting_for", &response["waiting_for"]),
            response["obstacle"].as_str().map(|text| format!(" {text}")).unwrap_or_default()
        ),
        "approveApproval" if response["obstacle"].is_string() => {
            &format!("Approved {{}}. {}", text(&response["obstacle"]))
        }
        "approveApproval" if response["tool"].is_string() => {
            "Approved {}. The agent can now make this call once."
        }
        "approveApproval" => "Approved {}. The agent can now get its token.",
        "denyApproval" => "Denied {}.",
        "testWebhook" => &format!(
            "Delivered a test event. The endpoint returned {} after {}.",
            number("response_status"),
            reader.value("latency_ms", &response["latency_ms"])
        ),
        _ => return None,
    };
    Some(sentence.to_owned())
}

/// Returns the sentence printed above a response's fields, with `{}` in place of its object.
fn change(operation: &Operation, response: &Value) -> Option<String> {
    let noun = match operation.noun {
        "key" => "API key",
        "org" => "organization",
        "issuer" => "trusted issuer",
        "provider" => "identity provider",
        noun => noun,
    };
    let sentence = match (operation.id, response["status"].as_str().unwrap_or_default()) {
        ("issueToken", "") => "Issued a token.",
        ("verifyToken", _) => "The token is valid.",
        ("consumeToken", _) => "The token was valid and has now been consumed.",
        ("verifyAuditLog", _) if response["ok"] == true => {
            "The audit log is complete and unchanged."
        }
        ("checkTrustedIssuer", _) if response["ok"] == true => "The token is accepted.",
        ("checkIdentityProvider", _) if response["ok"] == true => "The provider has no problems.",
        ("verifyDomain", "verified") => "The domain {} is verified.",
        ("addAgentIdentity", _) => "Added the identity {}.",
        ("rotateAgentKey", _) => {
            "Replaced the secret key of the agent {}. The old key no longer works; its tokens stay valid."
        }
        ("rotateApiKey", _) => "Replaced the secret of the API key {}.",
        ("rotateWebhookSecret", _) => "Replaced the signing secret of the webhook {}.",
        ("rotateSigningKey", _) => "Created the signing key {}. Tokens of the old key stay valid.",
        ("rotateKeyFile", _) => {
            "Rotated the key file. Save a copy of secrets.key_file from an updated node now: later \
             backups cannot be restored without it."
        }
        ("rotateLogKey", _) => "Created a new log key. The old one keeps cosigning for 90 days.",
        ("adoptApiKey", _) => {
            "Moved the API key {} to the organization. Rotate it when its creator leaves."
        }
        ("createOrganizationApiKey", _) => "Created the API key {}.",
        ("createOperatorKey", _) => "Created the operator key {}.",
        ("createScimSecret", _) => "Created a SCIM secret for {}.",
        ("createGatewaySecret", _) => "Created a gateway secret for {}.",
        ("createSignInLink", _) => "Created a sign-in link for {}. It works once.",
        ("retryDelivery", _) => "Retried the delivery {}.",
        ("updateSettings" | "updateClusterSettings", _) => "Updated the settings.",
        ("updateAgent", "paused") => {
            "{} is paused. It gets no new tokens, and every node rejects its existing ones."
        }
        ("updatePerson", "suspended") => {
            "{} is suspended. Every node now rejects their sessions, grants and tokens."
        }
        (id, _) if id.starts_with("create") => &format!("Created the {noun} {{}}."),
        (id, _) if id.starts_with("update") => &format!("Updated the {noun} {{}}."),
        _ => return None,
    };
    Some(sentence.to_owned())
}
