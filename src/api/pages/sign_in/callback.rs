//! The end of a sign-in at a provider: from its authorization response to a session.

use std::collections::BTreeSet;

use authrai_core::{
    PersonRefusal, Refusal, id::ProviderId, identity_provider::IdentityProvider, person::Account,
    session::SignIn,
};
use axum::{
    Extension,
    extract::State,
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use maud::html;

use super::{
    attempt::Attempt,
    failure::Failure,
    id_token,
    session::{self, SIGN_INS},
};
use crate::{
    actors::CommandError,
    api::{
        admission::caller_rate::count_write,
        app::App,
        extract::{Answer, Client, Id, PathId, Payer},
        freshness::catch_up::{catch_up, find},
        pages::layout::{Page, sign_in_path},
        problem::error::not_found,
        providers::{
            account::{account_of, id_of},
            client::{NotRedeemed, ProviderClient, too_many_fetches},
            wrong_codes::WrongCodes,
        },
    },
    limits,
    oauth::{Form, Profile},
};

pub(super) async fn finish(
    State(app): State<App>,
    Id(id): Id<ProviderId>,
    Extension(codes): Extension<WrongCodes>,
    parts: Parts,
) -> Answer<Response> {
    let search = || Ok(app.views.without_lease().state.identity_providers.get(&id).cloned());
    let provider = find(&app, Client::anonymous(&parts.extensions), search).await?;
    let provider = provider.ok_or_else(|| not_found(ProviderId::KIND))?;
    // A response with a repeated parameter is none.
    let query = Form::read(parts.uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
    let state = query.get("state").unwrap_or_default();
    let Some(attempt) = Attempt::find(&app, &parts.headers, id, state) else {
        return Ok(not_started_here(&app, &provider).into_response());
    };
    let callback = Callback { app: &app, parts: &parts, provider: &provider, attempt: &attempt };
    // After a problem of this node, the cookie stays, so that a reload can still succeed.
    let mut response = match Box::pin(callback.sign_in(&query, &codes)).await {
        Ok(response) => response,
        Err(failure) => failure.page(&app, provider.org, &attempt.return_to)?.into_response(),
    };
    response.headers_mut().append(header::SET_COOKIE, attempt.forget(&app));
    Ok(response)
}

fn not_started_here(app: &App, provider: &IdentityProvider) -> Page {
    let start =
        format!("{}{}", app.public_url.trim_end_matches('/'), sign_in_path(app, provider.org));
    let body = html! {
        p {
            "It has taken more than " (limits::sign_in::ATTEMPT_TTL_S / 60) " minutes, was finished before, \
             or was started in another browser or at another address. Signing in needs cookies."
        }
        div.actions { a.button.primary href=(start) { "Start again" } }
    };
    Page::new("This sign-in cannot be finished", body)
        .of_organization(&app.views.without_lease().state, provider.org)
        .status(StatusCode::BAD_REQUEST)
}

/// An authorization response for a sign-in that its browser has started.
struct Callback<'a> {
    app: &'a App,
    parts: &'a Parts,
    provider: &'a IdentityProvider,
    attempt: &'a Attempt,
}

impl Callback<'_> {
    async fn sign_in(&self, query: &Form, codes: &WrongCodes) -> Result<Response, Failure> {
        let Self { app, provider, attempt, .. } = *self;
        let works = app.views.without_lease().state.working_provider(provider.id).is_some();
        let client_id = provider.settings.client_id.as_deref().filter(|_| works);
        let client_id = client_id.ok_or(Failure::Refused(PersonRefusal::ProviderChanged))?;
        let metadata = app.trusted_keys.metadata(provider).await?;
        let code = read_code(query, &provider.issuer, metadata.sends_issuer)?;

        let address = Client::anonymous(&self.parts.extensions);
        let charge =
            codes.charge(provider.id, Client::first_sender(self.parts), &attempt.state())?;
        let permit = app.trusted_keys.enter(provider.org).map_err(too_many_fetches)?;
        let client = ProviderClient { app, provider, client_id, metadata };
        let tokens = client.redeem(code, &attempt.verifier()).await.map_err(|why| match why {
            _ if why.is_about_client() => Failure::WrongClient,
            NotRedeemed::Refused(error, description) => Failure::Denied(error, description),
            NotRedeemed::Failed(why) => Failure::Unreachable(why),
        })?;
        charge.refund();
        let payer = Payer::from(address);
        let (subject, profile) =
            id_token::identify(&client, payer, &tokens, &attempt.nonce()).await?;
        drop(permit);
        self.open_session(&subject, profile).await
    }

    async fn open_session(&self, subject: &str, mut profile: Profile) -> Result<Response, Failure> {
        let groups = profile.groups.take().unwrap_or_default();
        let account = account_of(self.app, self.provider, subject, profile);
        // A new person has no id yet, so the account is counted.
        count_write(self.app, std::array::from_fn(|place| account.mac[place]), SIGN_INS)?;
        let mut opened = self.propose(&account, &groups).await?;
        // Another tab has created the person in the meantime.
        if matches!(opened, Err(CommandError::Refused(Refusal::Stale(())))) {
            opened = self.propose(&account, &groups).await?;
        }
        Ok(opened?)
    }

    async fn propose(
        &self,
        account: &Account,
        groups: &BTreeSet<String>,
    ) -> Answer<Result<Response, CommandError>> {
        let (app, org) = (self.app, self.provider.org);
        catch_up(app, Client::Organization(org)).await?;
        let person = id_of(&app.views.without_lease().state, account);
        let command =
            |session| SignIn { account: account.clone(), groups: groups.clone(), session };
        Ok(session::open(app, self.parts, (org, person), &self.attempt.return_to, command).await)
    }
}

/// Returns the code in a response that comes from `issuer` (RFC 9207, section 2.4).
fn read_code<'a>(query: &'a Form, issuer: &str, sends_issuer: bool) -> Result<&'a str, Failure> {
    let not_valid = |why: &str| Failure::NotValid(vec![why.into()]);
    match query.get("iss") {
        Some(named) if named != issuer => return Err(not_valid("iss names another provider")),
        None if sends_issuer => {
            return Err(not_valid("iss is missing, although the provider sends it"));
        }
        Some(_) | None => {}
    }
    if let Some(error) = query.get("error") {
        let description = query.get("error_description").unwrap_or_default();
        return Err(Failure::Denied(error.into(), description.into()));
    }
    let code = query.get("code").filter(|code| code.len() <= limits::sign_in::CODE_MAX_BYTES);
    code.ok_or_else(|| not_valid("code is missing or too long"))
}
