//! Maps a provider's verified token to an account and a person.

use authrai_api_base::app::App;
use authrai_core::{State, id::PersonId, identity_provider::IdentityProvider, person::Account};
use authrai_protocol::oauth::Profile;
use authrai_sys::mint;

/// Builds the account data that a command carries to the core.
pub fn account_of(
    app: &App,
    provider: &IdentityProvider,
    subject: &str,
    profile: Profile,
) -> Account {
    Account {
        provider: provider.id,
        revision: provider.revision,
        subject: subject.to_owned(),
        mac: app.key_file.link_mac(&provider.org.0, &provider.issuer, subject),
        name: profile.name,
        email: profile.email,
    }
}

/// Returns the ID of the person with this account, or a new ID.
pub fn id_of(state: &State, account: &Account) -> PersonId {
    match state.people.linked(account.provider, &account.mac) {
        Some(person) => person.id,
        None => PersonId::from_ulid(mint::ulid()),
    }
}
