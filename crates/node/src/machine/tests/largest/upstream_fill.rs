//! The largest upstreams and personal accounts.

use authrai_core::{key_file::Sealed, limits, upstream::*};

use super::Fill;

pub(super) fn account(fill: Fill) -> Sealed {
    Sealed(vec![7; limits::ACCOUNT_SEALED_MAX_BYTES + fill.excess])
}

pub(super) fn upstream(fill: Fill) -> Upstream {
    let text = fill.text(limits::UPSTREAM_TEXT_MAX_CHARS);
    let suffix = fill.text(limits::UPSTREAM_TEXT_MAX_CHARS - 2);
    let names = (0..limits::UPSTREAM_PARAMETERS_MAX).map(|index| format!("{index:02}{suffix}"));

    let oauth = OAuthSettings {
        issuer: text.clone(),
        authorization_endpoint: text.clone(),
        token_endpoint: text.clone(),
        registration_endpoint: Some(text.clone()),
        resource: Some(text.clone()),
        scopes: vec![text.clone(); limits::SCOPES_MAX],
        iss_parameter: true,
        parameters: names.map(|name| (name, text.clone())).collect(),
        client_id: Some(text.clone()),
        token_endpoint_auth_method: Some(AuthMethod::ClientSecretPost),
    };
    Upstream {
        settings: UpstreamSettings { url: text, oauth: Some(oauth) },
        client_secret: Some(Sealed(vec![7; limits::CLIENT_SECRET_SEALED_MAX_BYTES])),
    }
}
