//! A server that parses the body of a verification and sends the same answer to all of them: the
//! least work that any verification over HTTP needs.

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc};

use axum::{
    Json, Router,
    extract::State,
    http::{HeaderMap, HeaderName, HeaderValue},
    routing::post,
};
use clap::Args;
use serde::Deserialize;
use tokio::net::TcpListener;

/// The command `noop`.
#[derive(Debug, Args)]
pub struct Noop {
    /// The address to listen on
    #[arg(long)]
    listen: SocketAddr,
    /// A JSON file with the fields `headers`, a list of pairs, and `body`, a text
    #[arg(long)]
    answer: PathBuf,
}

#[derive(Deserialize)]
struct Answer {
    headers: Vec<(String, String)>,
    body: String,
}

/// The body of a verification, as the API reads it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Verification {
    token: String,
    required_scope: Option<Vec<String>>,
    target_service: Option<String>,
    environment: Option<String>,
    organization_id: Option<String>,
}

type Fixed = Arc<(HeaderMap, String)>;

/// Serves until the process is ended.
pub async fn run(noop: &Noop) -> io::Result<()> {
    let answer: Answer = serde_json::from_slice(&std::fs::read(&noop.answer)?)?;
    let mut headers = HeaderMap::new();
    for (name, value) in &answer.headers {
        let name = HeaderName::try_from(name).map_err(io::Error::other)?;
        headers.append(name, HeaderValue::try_from(value).map_err(io::Error::other)?);
    }
    let fixed: Fixed = Arc::new((headers, answer.body));
    let router = Router::new().route("/v1/tokens/verify", post(answer_always)).with_state(fixed);
    axum::serve(TcpListener::bind(noop.listen).await?, router).await
}

async fn answer_always(
    State(fixed): State<Fixed>,
    Json(request): Json<Verification>,
) -> (HeaderMap, String) {
    std::hint::black_box((
        request.token,
        request.required_scope,
        request.target_service,
        request.environment,
        request.organization_id,
    ));
    (fixed.0.clone(), fixed.1.clone())
}
