//! Identity providers where anyone can create an account, and the claims that identify an
//! organization.

use std::collections::BTreeMap;

use authrai_core::trust::ClaimValue;

use super::{
    IssuerTenancy, SharedIssuer,
    identity::split,
    shared_issuers::{is_among, location_of},
};

/// Each provider's name, its URLs (as in [`SharedIssuer`]), and the claim that identifies an
/// organization. Without such a claim, only an exact `sub` keeps outsiders out.
const PUBLIC: &[(&str, &[&str], &str)] = &[
    ("Google", &["accounts.google.com/*"], "hd"),
    ("GitLab.com", &["gitlab.com/*"], "groups_direct"),
    ("Slack", &["slack.com/*"], "https://slack.com/team_id"),
    ("Apple", &["appleid.apple.com/*", "account.apple.com/*"], "sub"),
    ("Facebook", &["www.facebook.com/*", "facebook.com/*"], "sub"),
    ("Hugging Face", &["huggingface.co/*"], "sub"),
    ("LinkedIn", &["www.linkedin.com/*"], "sub"),
    ("Salesforce", &["login.salesforce.com/*", "test.salesforce.com/*"], "sub"),
    ("Microsoft", &["login.live.com/*"], "sub"),
    ("Twitch", &["id.twitch.tv/*"], "sub"),
    ("Yahoo", &["api.login.yahoo.com/*"], "sub"),
];

/// Microsoft Entra ID's hosts, across all its clouds.
const ENTRA: &[&str] = &[
    "login.microsoftonline.com/*",
    "login.microsoftonline.us/*",
    "login.partner.microsoftonline.cn/*",
    "login.chinacloudapi.cn/*",
    "login.microsoft.com/*",
    "login.windows.net/*",
    "sts.windows.net/*",
    "sts.chinacloudapi.cn/*",
];

/// The Entra tenants that hold all personal accounts.
const PERSONAL_TENANTS: [&str; 2] =
    ["9188040d-6c67-4c5b-b112-36a304b66dad", "f8cdef31-a31e-4b4a-93e4-5f571e91255a"];

/// Returns whether the issuer belongs to Microsoft Entra ID.
pub fn is_entra(issuer: &str) -> bool {
    location_of(issuer).is_some_and(|location| is_among(&location, ENTRA))
}

/// Returns the claim that identifies a person at this issuer. For Entra this is `oid`, because its
/// `sub` differs per application.
pub fn default_subject_claim(issuer: &str) -> &'static str {
    if is_entra(issuer) { "oid" } else { "sub" }
}

/// Checks that the required claims stop arbitrary accounts at this provider from signing in.
///
/// # Errors
///
/// Says what is missing, as a sentence with no final period.
pub fn check_provider_specificity(
    issuer: &str,
    required: &BTreeMap<String, ClaimValue>,
) -> Result<(), String> {
    let Some(location) = location_of(issuer) else { return Ok(()) };
    if is_among(&location, ENTRA) {
        return check_entra_tenant(location.split('/').nth(1).unwrap_or_default());
    }

    let Some((name, _, pin)) = PUBLIC.iter().find(|(_, patterns, _)| is_among(&location, patterns))
    else {
        return match SharedIssuer::at(issuer) {
            Some(shared) => IssuerTenancy::All(shared).check_specificity(required),
            None => Ok(()),
        };
    };

    let is_pinned = required.iter().any(|(path, value)| {
        let (claim, _) = split(path);
        let is_exact = matches!(value, ClaimValue::Text(text) if !text.contains('*'));
        is_exact && (claim == *pin || claim == "sub")
    });
    if !is_pinned {
        return Err(format!(
            "Anyone can create an account at {name}, so required_claims needs `{pin}` with an \
             exact value that belongs to you"
        ));
    }
    Ok(())
}

/// Rejects `common`, `organizations`, `consumers`, and anything else that is not a single company's
/// tenant id.
fn check_entra_tenant(tenant: &str) -> Result<(), String> {
    let is_id = tenant.len() == 36 && tenant.chars().all(|c| c == '-' || c.is_ascii_hexdigit());
    if !is_id || PERSONAL_TENANTS.contains(&tenant) {
        return Err("An Entra issuer must contain your own tenant id, as in \
                    https://login.microsoftonline.com/TENANT-ID/v2.0. With common or \
                    organizations, people from any company could sign in"
            .into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::identity::tests::identity, *};

    #[test]
    fn no_spelling_or_broad_claim_admits_arbitrary_accounts() {
        let own = "https://login.microsoftonline.com/72f988bf-86f1-41af-91ab-2d7cd011db47/v2.0";
        for (issuer, claims, fits) in [
            ("https://accounts.google.com", json!({"hd": "acme.example"}), true),
            ("https://accounts.google.com", json!({"/hd": "acme.example"}), true),
            ("https://accounts.google.com", json!({"hd": "*"}), false),
            ("https://accounts.google.com", json!({"email": "*@acme.example"}), false),
            ("https://accounts.google.com", json!({"email_verified": true}), false),
            ("HTTPS://Accounts.Google.com.:443//", json!({}), false),
            ("https://token.actions.githubusercontent.com", json!({}), false),
            ("https://login.microsoftonline.com/Common/v2.0", json!({"tid": "1"}), false),
            ("https://login.microsoftonline.us/organizations/v2.0", json!({}), false),
            ("https://login.microsoftonline.com/%63ommon/v2.0", json!({}), false),
            ("https://login.microsoftonline.com/{tenantid}/v2.0", json!({}), false),
            ("https://sts.windows.net/9188040D-6c67-4c5b-b112-36a304b66dad/", json!({}), false),
            (own, json!({}), true),
            ("https://acme.okta.com", json!({}), true),
        ] {
            let checked = check_provider_specificity(issuer, &identity(&claims));
            assert_eq!(checked.is_ok(), fits, "{issuer} {claims}");
        }
        assert_eq!([own, "https://acme.okta.com"].map(default_subject_claim), ["oid", "sub"]);
    }
}
