//! The OAuth issuer that MCP hosts get their tokens from, which only a node knows.

use std::time::Instant;

use authrai_client::{Request, Transport};
use authrai_sys::log_limit::log_limited;
use axum::http::{Method, StatusCode, header};
use serde_json::json;
use tokio::sync::Mutex;

use crate::{
    config::Cluster,
    limits,
    rejection::{Rejection, UNAVAILABLE},
};

/// Caches the issuer. Anyone can request a resource's metadata, so all requests share one lookup.
#[derive(Default)]
pub struct Issuer(Mutex<Cache>);

#[derive(Default)]
struct Cache {
    url: Option<String>,
    asked_at: Option<Instant>,
}

impl Issuer {
    /// Returns the issuer that a node last reported.
    pub async fn get(&self, cluster: &Cluster, nodes: &Transport) -> Result<String, Rejection> {
        let mut cache = self.0.lock().await;
        if cache.asked_at.is_none_or(|at| at.elapsed() >= limits::RECHECK_INTERVAL) {
            if let Some(url) = fetch(cluster, nodes).await {
                cache.url = Some(url);
            }
            cache.asked_at = Some(Instant::now());
        }

        cache.url.clone().ok_or_else(|| {
            let detail = "Sign-in is unavailable, because no AuthRAI node has reported its issuer. \
                          The gateway's log says why.";
            Rejection::new(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE, detail)
                .with_header(header::RETRY_AFTER, 1)
        })
    }
}

async fn fetch(cluster: &Cluster, nodes: &Transport) -> Option<String> {
    let path = format!(
        "/.well-known/oauth-authorization-server/o/{}/{}",
        cluster.organization,
        json!(cluster.environment).as_str()?
    );

    match nodes.call(Request::new(Method::GET, path)).await {
        Ok(metadata) => metadata["issuer"].as_str().map(str::to_owned),
        Err(error) => {
            let fix = "Check authrai.urls and authrai.organization, and that the nodes' issuer is \
                       their public URL";
            log_limited!(warn, "issuer", "cannot get the issuer from a node", %error, fix);
            None
        }
    }
}
