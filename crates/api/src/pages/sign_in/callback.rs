//! Completes a provider sign-in, from the authorization response to a session.

use authrai_api_base::{
    app::App,
    caller_rate::count_write,
    extract::{Id, PathId},
    freshness::catch_up::{catch_up, find},
    problem::{ApiResult, error::not_found},
    request::client::{Client, RateLimitKey},
};
use authrai_core::{
    PersonRejection, Rejection,
    id::ProviderId,
    identity_provider::IdentityProvider,
    person::{Account, UnknownGroups},
    session::SignIn,
};
use authrai_node::actors::CommandError;
use authrai_protocol::oauth::{
    Form, GroupsClaim, Profile,
    code_flow::{CallbackError, read_code},
};
use axum::{
    Extension,
    extract::State,
    http::{header, request::Parts},
    response::{IntoResponse, Response},
};

use super::{
    attempt::Attempt,
    failure::{Failure, not_valid},
    id_token, report,
    return_to::ReturnTo,
    session::{self, SIGN_INS},
};
use crate::providers::{
    account::{account_of, id_of},
    client::{ProviderClient, RedeemError, client_rejection, too_many_fetches},
    wrong_codes::CodeExchangeLimiter,
};

pub(super) async fn finish(
    State(app): State<App>,
    Id(id): Id<ProviderId>,
    Extension(codes): Extension<CodeExchangeLimiter>,
    parts: Parts,
) -> ApiResult<Response> {
    let provider = find(&app, Client::anonymous(&parts.extensions), || {
        Ok(app.views.without_lease().state.identity_providers.get(&id).cloned())
    })
    .await?
    .ok_or_else(|| not_found(ProviderId::KIND))?;

    // A response with duplicate parameters is treated as empty.
    let query = Form::read(parts.uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
    let state = query.get("state").unwrap_or_default();

    // Fail early if this node lacks the active key. It could not decrypt the cookie, and would
    // report a valid cookie as missing.
    app.key_file.active()?;
    let Some(attempt) = Attempt::find(&app, &parts.headers, id, state) else {
        return fail(&app, &provider, not_started(&query), &ReturnTo::read(None));
    };

    let callback = Callback { app: &app, parts: &parts, provider: &provider, attempt: &attempt };
    // Keep the cookie after a node error, so that a reload can still succeed.
    let mut response = match Box::pin(callback.sign_in(&query, &codes)).await {
        Ok(response) => response,
        Err(failure) => fail(&app, &provider, failure, &attempt.return_to)?,
    };
    response.headers_mut().append(header::SET_COOKIE, attempt.forget(&app));
    Ok(response)
}

/// Records a failed sign-in and renders its error page.
fn fail(
    app: &App,
    provider: &IdentityProvider,
    failure: Failure,
    return_to: &ReturnTo,
) -> ApiResult<Response> {
    report::record(app, provider.id, &failure);
    Ok(failure.page(app, provider.org, return_to)?.into_response())
}

/// Explains why a response matches none of the browser's sign-ins.
fn not_started(query: &Form) -> Failure {
    match (query.get("state"), query.get("error")) {
        (None, Some(error)) => Failure::Denied(error.into(), String::new()),
        (None, None) => Failure::NotStarted(
            "The response has no state, so the sign-in did not start here. An app tile at the \
             provider must link to the sign-in page, not to the redirect URI.",
        ),
        (Some(_), _) => Failure::NotStarted(
            "The browser has no cookie for this sign-in. It took too long, was already completed, \
             or started in another browser or on a host name other than the server's public URL.",
        ),
    }
}

/// Explains why an account gets no role.
fn no_role(provider: &IdentityProvider, has_groups: bool) -> Failure {
    Failure::NoRole(match (provider.settings.role_mappings.is_empty(), has_groups) {
        (true, _) => "the provider has neither role_mappings nor a default_role.",
        (false, true) => {
            "none of the account's groups is in role_mappings. Names must match exactly."
        }
        (false, false) => {
            "the provider sent no usable groups claim. Check groups_claim and scopes."
        }
    })
}

/// An authorization response that matches a sign-in started by this browser.
struct Callback<'a> {
    app: &'a App,
    parts: &'a Parts,
    provider: &'a IdentityProvider,
    attempt: &'a Attempt,
}

impl Callback<'_> {
    async fn sign_in(
        &self,
        query: &Form,
        codes: &CodeExchangeLimiter,
    ) -> Result<Response, Failure> {
        let Self { app, provider, attempt, .. } = *self;
        let is_working = app.views.without_lease().state.working_provider(provider.id).is_some();
        let client_id = match provider.settings.client_id.as_deref() {
            Some(client_id) if is_working => client_id,
            _ => return Err(Failure::Rejected(PersonRejection::ProviderChanged)),
        };
        let metadata = app.trusted_keys.metadata(provider).await?;
        let received = read_code(query, &provider.issuer, metadata.sends_issuer);
        let code = received.map_err(|error| match error {
            CallbackError::Issuer(why) => not_valid(why),
            CallbackError::Denied(error, detail) => Failure::Denied(error.into(), detail.into()),
            CallbackError::NoCode => not_valid("code is missing or too long"),
        })?;

        let address = Client::anonymous(&self.parts.extensions);
        let charge =
            codes.charge(provider.id, Client::first_sender(self.parts), &attempt.state())?;
        let permit = app.trusted_keys.enter(provider.org).map_err(too_many_fetches)?;
        let client = ProviderClient { app, provider, client_id, metadata };
        let tokens = client.redeem(code, &attempt.verifier()).await.map_err(|why| match why {
            RedeemError::WrongClient(message) => {
                Failure::WrongClient(client_rejection(provider), message)
            }
            RedeemError::Rejected(error, description) => Failure::CodeRejected(error, description),
            RedeemError::Failed(why) => Failure::Unreachable(why),
        })?;
        charge.refund();
        app.provider_failures.client_accepted(provider.id);

        let limit_key = RateLimitKey::from(address);
        let (subject, profile) =
            id_token::identify(&client, limit_key, &tokens, &attempt.nonce()).await?;
        drop(permit);

        let has_groups = profile.groups.as_ref().is_some_and(|groups| groups.unknown.is_none());
        match self.open_session(&subject, profile).await {
            Err(Failure::Rejected(PersonRejection::NoRole)) => Err(no_role(provider, has_groups)),
            result => result,
        }
    }

    async fn open_session(&self, subject: &str, mut profile: Profile) -> Result<Response, Failure> {
        let groups = profile.groups.take().unwrap_or(GroupsClaim::missing(UnknownGroups::Absent));
        let account = account_of(self.app, self.provider, subject, profile);
        // A new person has no ID yet, so rate-limit by account.
        count_write(self.app, std::array::from_fn(|index| account.mac[index]), SIGN_INS)?;

        let mut result = self.propose(&account, &groups).await?;
        // Another tab created the person concurrently.
        if matches!(result, Err(CommandError::Rejected(Rejection::Stale))) {
            result = self.propose(&account, &groups).await?;
        }
        Ok(result?)
    }

    async fn propose(
        &self,
        account: &Account,
        groups: &GroupsClaim,
    ) -> ApiResult<Result<Response, CommandError>> {
        let app = self.app;
        let org = self.provider.org;
        catch_up(app, Client::Organization(org)).await?;
        let person = id_of(&app.views.without_lease().state, account);

        let result =
            session::open(app, self.parts, org, person, &self.attempt.return_to, |session| {
                SignIn {
                    account: account.clone(),
                    groups: groups.names.clone(),
                    unknown_groups: groups.unknown,
                    session,
                }
            })
            .await;
        Ok(result)
    }
}
