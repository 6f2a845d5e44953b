//! Requests that create sign-in links for local people.

use authrai_core::{
    Roles,
    id::{OrgId, PersonId},
    person::{CreatePerson, CreateSignInLink, Person},
};
use authrai_secrets::{KeyKind, Secret};
use authrai_sys::mint;

use super::{Requests, WithSecret};
use crate::actors::{ProposalResult, RequestContext};

/// A local person, who signs in with links.
#[derive(Debug, Clone)]
pub struct NewPerson {
    pub org: OrgId,
    pub name: String,
    pub email: Option<String>,
    pub roles: Roles,
}

/// Returns a sign-in link for the server at this URL. The secret is in the fragment, which browsers
/// never send, so link previews and access logs cannot see it.
pub fn sign_in_url(server_url: &str, secret: &Secret) -> String {
    format!("{}/sign-in/link#{}", server_url.trim_end_matches('/'), secret.expose())
}

impl Requests {
    /// Creates a local person and their first sign-in link.
    ///
    /// # Errors
    ///
    /// See [`Requests::propose_with_secret`].
    pub async fn create_person(
        &self,
        context: RequestContext,
        NewPerson { org, name, email, roles }: NewPerson,
    ) -> ProposalResult<WithSecret<Person>> {
        let id = PersonId::from_ulid(mint::ulid());
        let secret = Secret::mint(KeyKind::SignInLink);
        let create = CreatePerson { id, org, name, email, roles, link_hash: secret.hash() };
        self.propose_with_secret(context, create, &secret).await
    }

    /// Creates a new sign-in link for a local person.
    ///
    /// # Errors
    ///
    /// See [`Requests::propose_with_secret`].
    pub async fn create_sign_in_link(
        &self,
        context: RequestContext,
        id: PersonId,
    ) -> ProposalResult<WithSecret<Person>> {
        let secret = Secret::mint(KeyKind::SignInLink);
        let create = CreateSignInLink { id, link_hash: secret.hash() };
        self.propose_with_secret(context, create, &secret).await
    }
}
