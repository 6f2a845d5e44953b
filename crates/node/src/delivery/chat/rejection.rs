//! Explains why a chat service rejected a message, quoting the service's own error.
//!
//! The quote comes from the response excerpt that a test delivery already returns, so it leaks
//! nothing new about the server behind a URL.

use authrai_core::webhook::WebhookFormat;
use authrai_text::untrusted::{quoted, shortened};
use serde_json::Value;

/// Maximum characters of a chat's error that are shown.
const ERROR_MAX_CHARS: usize = 200;

/// Describes a chat service's error response, and suggests a fix if one is known.
pub fn explain_rejection(format: WebhookFormat, status: u16, body: &str) -> String {
    let chat = match format {
        WebhookFormat::Slack => "Slack",
        WebhookFormat::Teams => "Teams",
        WebhookFormat::Standard => "The endpoint",
    };
    let Some(error) = parse_error(body) else {
        return format!("{chat} responded with status {status} instead of 2xx.");
    };

    let shown = quoted(&shortened(&error, ERROR_MAX_CHARS));
    let sentence = format!("{chat} responded with status {status}: {shown}.");
    match slack_fix(&error) {
        Some(fix) if format == WebhookFormat::Slack => format!("{sentence} {fix}"),
        _ => sentence,
    }
}

/// Returns the error in a response: Slack's bare code, or the code and message in JSON from Teams.
fn parse_error(body: &str) -> Option<String> {
    let body = body.trim();
    // An HTML page comes from a proxy or a wrong URL, and an excerpt of it would not help.
    if body.is_empty() || body.starts_with('<') {
        return None;
    }

    let json: Value = serde_json::from_str(body).unwrap_or_default();
    let error = &json["error"];
    let parts = [error, &error["code"], &error["message"]];
    let parts: Vec<_> = parts.into_iter().filter_map(Value::as_str).collect();
    Some(if parts.is_empty() { body.to_owned() } else { parts.join(": ") })
}

/// Returns the fix for a Slack incoming webhook error.
fn slack_fix(error: &str) -> Option<&'static str> {
    match error {
        "no_service" | "no_service_id" | "no_team" | "no_active_hooks" | "invalid_token" => Some(
            "The URL is incomplete, or its webhook was removed. Copy a new URL from the Slack app.",
        ),
        "channel_not_found" | "channel_is_archived" => {
            Some("The channel is gone or archived. Add a webhook for another channel in Slack.")
        }
        "action_prohibited" | "posting_to_general_channel_denied" => {
            Some("The workspace restricts posting to this channel. Ask its administrator.")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chats_own_error_is_shown_escaped_and_bounded() {
        use WebhookFormat::{Slack, Teams};

        let flood = "x".repeat(1_000);
        for (format, body, expected) in [
            (Slack, "no_service\n", r#"Slack responded with status 400: "no_service". The URL is"#),
            (Slack, "invalid_payload", r#"400: "invalid_payload"."#),
            (
                Teams,
                r#"{"error": {"code": "Off", "message": "It is off"}}"#,
                r#": "Off: It is off"."#,
            ),
            (Slack, "a\". Run\n\u{1b}[2J\u{202e}", r#": "a\". Run\n\u001b[2J\u202e"."#),
            (Slack, &flood, r#"x… (+800)"."#),
            (Teams, "<html>Bad gateway", "Teams responded with status 400 instead of 2xx."),
        ] {
            let sentence = explain_rejection(format, 400, body);
            assert!(sentence.contains(expected), "{sentence}");
        }
    }
}
