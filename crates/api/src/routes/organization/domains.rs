//! Routes for verified domains: DNS names that an organization has proven it controls.

use std::sync::Arc;

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{Id, Json, List, Page, PathId, Query, Reply, WriteResult},
    problem::{ApiResult, Code, Problem},
};
use authrai_api_types::{
    Deleted,
    organization::domain::{CreateDomain, Domain},
};
use authrai_core::{collections::Span, dns_domain, id::DomainId};
use authrai_node::actors::LookupError;
use axum::response::Response;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(create), Endpoint::write(Urgency::Ordinary, Retry::WithKey))
        .route(routes!(list), Endpoint::READ)
        .route(routes!(get), Endpoint::READ)
        .route(routes!(delete), Endpoint::write(Urgency::Urgent, Retry::Safe))
        .route(
            routes!(verify),
            Endpoint::write(Urgency::Ordinary, Retry::Safe).with_extra_errors(&[502]),
        )
}

/// Add a domain
///
/// Adds a domain to the organization and returns the TXT record that proves you control it. Create
/// that DNS record, then verify the domain. Domains are shared by both environments, and changing
/// them requires a live API key.
///
/// Fails with 409 `domain_exists` if the organization already has the domain, or with 422
/// `validation_failed` for a public suffix such as `co.uk`.
#[utoipa::path(
    post, path = "/v1/domains", tag = "Verified Domains", operation_id = "createDomain",
    responses((status = 201, description = "The new domain with its TXT record.", body = Domain)),
    security(("api_key" = ["domains:write"])),
)]
async fn create(
    caller: Caller<perm::DomainsWrite>,
    Json(CreateDomain { domain }): Json<CreateDomain>,
) -> WriteResult<Domain> {
    let completed = caller.app.requests.create_domain(caller.idempotent_context(), domain).await?;
    Ok(Reply::created(completed.map(|domain| domain.as_ref().into())))
}

/// List domains
///
/// Returns the organization's domains, newest first.
#[utoipa::path(
    get, path = "/v1/domains", tag = "Verified Domains", operation_id = "listDomains",
    params(Page),
    responses((status = 200, description = "A page of domains.", body = List<Domain>)),
    security(("api_key" = ["domains:read"])),
)]
async fn list(
    caller: Caller<perm::DomainsRead>,
    Query(span): Query<Span<DomainId>>,
) -> ApiResult<Response> {
    let org = caller.org();
    caller.page::<Domain, _, _>(span, move |state| state.domains.page(&[org], span)).await
}

/// Get a domain
///
/// Returns a domain with the result of its latest check. Fails with 404 `not_found` if the
/// organization has no such domain.
#[utoipa::path(
    get, path = "/v1/domains/{id}", tag = "Verified Domains", operation_id = "getDomain",
    responses((status = 200, description = "The domain.", body = Domain)),
    security(("api_key" = ["domains:read"])),
)]
async fn get(caller: Caller<perm::DomainsRead>, Id(id): Id<DomainId>) -> ApiResult<Json<Domain>> {
    Ok(Json(find_domain(&caller, id).await?.as_ref().into()))
}

/// Looks up a domain in the caller's organization.
async fn find_domain<P>(caller: &Caller<P>, id: DomainId) -> ApiResult<Arc<dns_domain::DnsDomain>> {
    caller.find(DomainId::KIND, |state| state.domains.find(caller.org(), id).cloned()).await
}

/// Delete a domain
///
/// Deletes a domain from the organization. It no longer appears in token verifications, and another
/// organization can verify it.
#[utoipa::path(
    delete, path = "/v1/domains/{id}", tag = "Verified Domains", operation_id = "deleteDomain",
    responses((status = 200, description = "The domain was deleted.", body = Deleted)),
    security(("api_key" = ["domains:write"])),
)]
async fn delete(caller: Caller<perm::DomainsWrite>, Id(id): Id<DomainId>) -> WriteResult<Deleted> {
    Ok(Deleted::reply(caller.propose(dns_domain::DeleteDomain(id)).await?, id))
}

/// Verify a domain
///
/// Looks up the TXT record and returns the domain with its new status. A missing or wrong record is
/// not an error: `status` is `failed`, and `seen` holds the DNS response. AuthRAI rechecks verified
/// domains daily.
///
/// Fails with 409 `domain_taken` if another organization has verified the domain, or with 502
/// `dns_failed` if the DNS query fails. Neither changes the status.
#[utoipa::path(
    post, path = "/v1/domains/{id}/verify", tag = "Verified Domains", operation_id = "verifyDomain",
    responses((status = 200, description = "The domain with its new status.", body = Domain)),
    security(("api_key" = ["domains:write"])),
)]
async fn verify(caller: Caller<perm::DomainsWrite>, Id(id): Id<DomainId>) -> WriteResult<Domain> {
    find_domain(&caller, id).await?;
    let _permit = caller.app.requests.domain_checks.enter(caller.org()).map_err(|full| {
        Problem::limit_reached(
            full,
            "This node has reached its limit of concurrent domain checks. No changes were made. \
             Retry shortly.",
            "Your organization has reached its limit of concurrent domain checks on this node. \
             Wait for one to finish.",
        )
    })?;

    let checked = caller.app.requests.check_domain(caller.context(), id).await;
    let completed = checked.map_err(|error| match error {
        LookupError::Command(error) => error.into(),
        LookupError::NoResponse(why) => Code::DNS_FAILED.problem(format!(
            "The DNS query failed, so the record's state is unknown and no changes were made: \
             {why}. Retry. If this persists, check the domain's name servers and dns.servers in \
             this node's configuration."
        )),
    })?;
    Ok(Reply::ok(completed.map(|domain| domain.as_ref().into())))
}
