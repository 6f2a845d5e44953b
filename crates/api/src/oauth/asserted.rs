//! Identity assertions (ID-JAGs), which identify the person an agent acts for.
//!
//! The node finds the provider, checks the token, and creates the person if needed. The core then
//! checks that the provider and person have not changed.

use std::sync::Arc;

use authrai_api_base::{
    freshness::{
        catch_up::{catch_up, find},
        serving::serve,
    },
    problem::{ApiResult, Problem},
    request::client::Client,
};
use authrai_core::{
    PersonRejection, Rejection,
    identity_provider::IdentityProvider,
    person::{Account, AdmitPerson, Person},
    token::AssertedPerson,
};
use authrai_node::actors::CommandError;
use authrai_protocol::oauth::{Bounds, Jws, Profile, assertion_problems, subject};

use super::{
    client_auth::AgentClient,
    error::{as_error, invalid_grant},
    request::Request,
    workload::{check, nonce},
};
use crate::providers::account::{account_of, id_of};

/// Verifies an assertion about the person that `client` acts for.
///
/// # Errors
///
/// `invalid_grant` if the assertion is invalid or no agent may act for the person.
pub async fn identify_person(
    request: &Request<'_>,
    jws: &Jws<'_>,
    client: &AgentClient,
) -> ApiResult<(Bounds, AssertedPerson)> {
    let Request { app, server, .. } = *request;

    jws.check_verifiable().map_err(not_valid)?;
    let provider = find_provider(request, jws).await?;
    check(request, provider.as_ref().into(), jws, |now_s| {
        assertion_problems(jws, &provider, &server.issuer, now_s)
    })
    .await
    .map_err(|problem| match problem.code.status {
        401 => invalid_grant(problem.detail),
        _ => problem,
    })?;
    let bounds =
        Bounds::of_person(jws, &server.issuer, &client.agent.id.to_string()).map_err(not_valid)?;

    let profile = Profile::read(&jws.claims, &provider.settings);
    let account = account_of(app, &provider, subject(&jws.claims, &provider), profile);
    let person = admit(request, client, account).await?;
    let asserted = AssertedPerson {
        provider: provider.id,
        revision: provider.revision,
        person: person.id,
        epoch: person.epoch,
        nonce: nonce(server.tenant, &provider.issuer, jws),
        issued_s: jws.time("iat").unwrap_or_default(),
        expires_s: jws.time("exp").unwrap_or_default(),
    };

    // Check for a replay here. The core also rejects replays, but only after they have been written
    // to the log.
    let serving = serve(app)?;
    asserted.check(&serving.view().state, serving.now().latest_ms, &client.agent).map_err(|_| {
        invalid_grant(
            "The assertion was already used, may predate a restore, or its person or provider has \
             just changed. Get a new one from the identity provider.",
        )
    })?;

    Ok((bounds, asserted))
}

fn not_valid(reason: impl std::fmt::Display) -> Problem {
    invalid_grant(format!("The assertion is not valid: {reason}."))
}

async fn find_provider(request: &Request<'_>, jws: &Jws<'_>) -> ApiResult<Arc<IdentityProvider>> {
    let provider = find(request.app, request.client(), || {
        let serving = serve(request.app)?;
        let mut providers =
            serving.view().state.identity_providers.list(&request.server.tenant.org);
        Ok(providers.find(|provider| is_issuer(provider, jws)).cloned())
    })
    .await?
    .ok_or_else(|| {
        invalid_grant(
            "The assertion's issuer is not an enabled identity provider with accept_id_jag.",
        )
    })?;

    let id = provider.id;
    match serve(request.app)?.view().state.working_provider(id) {
        Some(_) => Ok(provider),
        None => Err(invalid_grant(format!(
            "{id} is suspended because the cluster was restored from a backup, until an operator runs \
             `authrai backup lift --trust-anchor {id}`."
        ))),
    }
}

fn is_issuer(provider: &IdentityProvider, jws: &Jws<'_>) -> bool {
    provider.settings.enabled
        && provider.settings.accept_id_jag
        && jws.text("iss") == Some(&provider.issuer)
}

/// Returns the person with this account, creating them if necessary, and waits until this node has
/// their record. This usually needs no write.
async fn admit(
    request: &Request<'_>,
    client: &AgentClient,
    account: Account,
) -> ApiResult<Arc<Person>> {
    let app = request.app;
    let waiter = Client::Organization(request.server.tenant.org);
    let local_record =
        || client.view(app).state.people.linked(account.provider, &account.mac).cloned();
    let propose = || {
        let id = id_of(&client.view(app).state, &account);
        let context = request.context(client.agent.id, client.credential.clone());
        app.requests.propose_if_it_changes(context, AdmitPerson { id, account: account.clone() })
    };

    if local_record().is_none() {
        catch_up(app, waiter).await?;
    }

    let mut admitted = Box::pin(propose()).await;
    // A concurrent request created the person.
    if matches!(admitted, Err(CommandError::Rejected(Rejection::Stale))) {
        catch_up(app, waiter).await?;
        admitted = Box::pin(propose()).await;
    }
    let person = admitted.map_err(as_grant_error)?;

    if local_record().is_none_or(|record| record.epoch < person.epoch) {
        catch_up(app, waiter).await?;
    }
    Ok(person)
}

fn as_grant_error(error: CommandError) -> Problem {
    match error {
        CommandError::Rejected(Rejection::PersonRejected(PersonRejection::NoRole)) => {
            invalid_grant(
                "The person has no role in this organization. Assertions carry no groups, so the \
             person must sign in once, or the identity provider needs a default_role.",
            )
        }
        CommandError::Rejected(Rejection::PersonRejected(_)) => {
            as_error(error.into(), 400, "invalid_grant")
        }
        other => other.into(),
    }
}
