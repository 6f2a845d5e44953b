//! Recognizes the incoming-webhook URLs of chat services.

use authrai_core::webhook::WebhookFormat;
use url::Url;

/// Each service's domains. Teams workflows are replacing the connectors at `webhook.office.com`.
const DOMAINS: [(&str, WebhookFormat); 4] = [
    ("hooks.slack.com", WebhookFormat::Slack),
    ("hooks.slack-gov.com", WebhookFormat::Slack),
    ("api.powerplatform.com", WebhookFormat::Teams),
    ("webhook.office.com", WebhookFormat::Teams),
];

/// Returns the default format for a webhook with this URL.
pub fn format_of(url: &str) -> WebhookFormat {
    let Ok(url) = Url::parse(url) else { return WebhookFormat::Standard };
    let host = url.domain().unwrap_or_default().trim_end_matches('.');

    DOMAINS
        .into_iter()
        .find(|(domain, _)| host == *domain || host.ends_with(&format!(".{domain}")))
        .map_or(WebhookFormat::Standard, |(_, format)| format)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_services_own_domain_selects_its_format() {
        for (url, format) in [
            ("https://HOOKS.slack.com./services/a", WebhookFormat::Slack),
            ("https://a.environment.api.powerplatform.com:443/b?sig=c", WebhookFormat::Teams),
            ("https://hooks.slack.com.example/a", WebhookFormat::Standard),
            ("https://myhooks.slack.com/a", WebhookFormat::Standard),
        ] {
            assert_eq!(format_of(url), format, "{url}");
        }
    }
}
