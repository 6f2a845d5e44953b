//! Attributes a command to the request that caused it.

use authrai_core::{Actor, id::OrgId};
use authrai_node::actors::RequestContext;
use axum::http::Extensions;

use super::{client, request_id::RequestId};

/// Returns the context for a command by `actor`, with the request's ID and client address.
pub fn context_of(actor: Actor, org: OrgId, extensions: &Extensions) -> RequestContext {
    let context = RequestContext::new(actor, org, RequestId::of(extensions));
    RequestContext { client_address: client::address(extensions), ..context }
}
