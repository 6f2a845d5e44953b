//! The extractor for routes that need no key. If a request has a valid key anyway, it counts toward
//! that organization's limits, and an `AuthRAI-Min-Index` error may reveal the log's length.

use axum::{extract::FromRequestParts, http::request::Parts};

use crate::{
    admission::notes::Notes,
    app::App,
    auth::caller::client_of,
    freshness::catch_up::{catch_up_for_min_index, wait_for_min_index},
    problem::Problem,
    request::client::Client,
};

/// A client with or without a key. Extraction waits until this node has applied the requested log
/// index.
#[derive(Debug, Clone, Copy)]
pub struct Anyone(pub Client);

impl FromRequestParts<App> for Anyone {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let client = client_of(app, &parts.headers, &parts.extensions);
        match client {
            Client::Organization(_)
            | Client::Urgent(_)
            | Client::Calls(_)
            | Client::Plans(_)
            | Client::Applies(_) => {
                let _ = Notes::of(&parts.extensions).client.set(client);
                wait_for_min_index(app, client, &parts.headers).await?;
            }
            Client::Anonymous(_) | Client::Node(_) => {
                catch_up_for_min_index(app, client, &parts.headers).await?;
            }
        }
        Ok(Self(client))
    }
}
