//! The largest commands on providers, people, grants and SCIM users.

use authrai_core::{
    Role, grant::*, identity_provider::*, limits, person::*, scim_user::*,
    testing::client_samples::*,
};

use super::{Fill, client_fill, upstream_fill};

/// Returns the maximum number of groups, with names starting with `first`.
pub(super) fn groups<T: FromIterator<String>>(fill: Fill, first: char) -> T {
    let rest = fill.text(limits::GROUP_MAX_CHARS - 3);
    (0..limits::GROUPS_MAX).map(|n| format!("{first}{n:02}{rest}")).collect()
}

pub(super) fn provider(fill: Fill) -> ProviderChanges {
    let (claim, mut identity) = (fill.text(limits::CLAIM_MAX_CHARS), new_identity(1, 1, 1));
    client_fill::identity(fill, &mut identity);
    let mapped = groups::<Vec<_>>(fill, 'm').into_iter().map(|group| (group, Role::ALL.into()));
    ProviderChanges {
        name: Some(fill.text(limits::NAME_MAX_CHARS)),
        client_id: Some(Some(claim.clone())),
        sealed_client_secret: Some(Some(vec![7; limits::CLIENT_SECRET_SEALED_MAX_BYTES])),
        scopes: Some(client_fill::scopes(fill)),
        groups_claim: Some(claim),
        groups: Some(groups(fill, 'g')),
        required_claims: Some(identity.claims),
        role_mappings: Some(mapped.collect()),
        keys: Some(client_fill::keys(fill, limits::TRUSTED_KEYS_MAX)),
        ..ProviderChanges::default()
    }
}

pub(super) fn account(fill: Fill, account: &mut Account) {
    account.subject = fill.text(limits::SUBJECT_MAX_BYTES);
    account.name = Some(fill.text(limits::NAME_MAX_CHARS));
    account.email = Some(fill.text(limits::EMAIL_MAX_CHARS));
}

pub(super) fn scim_user(fill: Fill, user: &mut PutScimUser) {
    user.user_name = fill.text(limits::SUBJECT_MAX_BYTES);
    user.external_id.iter_mut().for_each(|(id, _)| id.clone_from(&user.user_name));
    user.attributes = fill.bytes(limits::SCIM_ATTRIBUTES_MAX_BYTES);
}

pub(super) fn consent(fill: Fill, consent: &mut Consent) {
    consent.client = GrantClient {
        id: fill.text(limits::CLIENT_ID_MAX_BYTES),
        name: fill.text(limits::NAME_MAX_CHARS),
        proof: ClientProof::Keys(client_fill::keys(fill, limits::TRUSTED_KEYS_MAX)),
        redirect_uri: fill.text(limits::CLIENT_URL_MAX_CHARS),
    };
    consent.document_redirects =
        vec![consent.client.redirect_uri.clone(); limits::REDIRECT_URIS_MAX];
    if let Some(account) = &mut consent.account {
        account.sealed = upstream_fill::account(fill);
    }
    if let Some(host) = &mut consent.host {
        fill.name(&mut host.name);
        host.metadata_url = Some(fill.text(limits::CLIENT_URL_MAX_CHARS));
    }
}
