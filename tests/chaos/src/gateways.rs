//! Starts and stops the gateways, which share one configuration and one HTTP upstream.

use std::{fs, io};

use serde_json::json;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
};

use crate::{
    cluster::{Cluster, create},
    history::{
        Event,
        gateways::{FIRST_GATEWAY, GatewayEvent},
    },
    load::World,
    process::Process,
};

const PUBLIC_URL: &str = "http://gateway.chaos.test";
/// The upstream's name.
pub const UPSTREAM: &str = "shop";
/// The upstream's only operation, which is also its path and its scope.
pub const TOOL: &str = "order";

/// Returns the upstream's resource, which tokens must be for.
pub fn resource() -> String {
    format!("{PUBLIC_URL}/{UPSTREAM}")
}

/// Starts `count` gateways. They reach the nodes until the returned tasks are dropped.
pub async fn start(cluster: &mut Cluster, count: u64) -> io::Result<JoinSet<()>> {
    let (mut forwarders, mut urls) = (JoinSet::new(), Vec::new());
    if count == 0 {
        return Ok(forwarders);
    }
    register(&cluster.world).await?;
    let upstream = cluster.world.network().upstream();
    for place in 0..cluster.nodes.len() {
        let listener = TcpListener::bind((upstream.ip(), 0)).await?;
        urls.push(format!("http://{}", listener.local_addr()?));
        forwarders.spawn(forward(listener, cluster.world.clone(), place));
    }
    let (settings, organization) = (&cluster.settings, &cluster.organization);
    let issuer = format!("http://chaos.test/o/{organization}/live");
    let config = json!({
        "public_url": PUBLIC_URL, "allow_http": true,
        "authrai": {
            "urls": urls, "issuer": issuer, "organization": organization, "environment": "live",
        },
        "upstreams": {UPSTREAM: {"url": format!("http://{upstream}"), "protocol": "http"}},
    });
    fs::write(settings.gateway_config(), config.to_string())?;
    let operation = json!({"route": format!("POST /{TOOL}"), "scope": TOOL, "body": "any"});
    let tools = json!({"operations": {TOOL: operation}});
    fs::write(settings.folder.join(format!("{UPSTREAM}.tools.yaml")), tools.to_string())?;
    for id in FIRST_GATEWAY..FIRST_GATEWAY + count {
        cluster.gateways.push(Process::gateway(&cluster.settings, id)?);
        cluster.start(id)?;
    }
    cluster.ready().await.map_err(io::Error::other)?;
    Ok(forwarders)
}

/// Creates the resource, whose events record each call's body, and the policy for its calls.
async fn register(world: &World) -> io::Result<()> {
    let (api, network) = (world.api(), world.network());
    let body = json!({
        "identifier": resource(), "name": UPSTREAM, "scopes": [{"name": TOOL}],
        "tools": [{"name": TOOL, "scope": TOOL, "audit_arguments": ["body"]}],
    });
    create(api, network, &api.api_key, "/resources", body).await?;
    let rule = json!({
        "effect": "deny", "resources": [UPSTREAM], "tools": [TOOL],
        "condition": "call.arguments.body.forbidden == true",
    });
    let body = json!({"name": UPSTREAM, "rules": [rule]});
    create(api, network, &api.api_key, "/policies", body).await.map(drop)
}

/// Forwards connections to whichever node is in the slot `place`. A gateway reads its nodes' URLs
/// only once, so they must outlive a node's replacement.
async fn forward(listener: TcpListener, world: World, place: usize) {
    while let Ok((mut from, _)) = listener.accept().await {
        let address = world.network().api(world.nodes()[place]);
        tokio::spawn(async move {
            let mut to = TcpStream::connect(address).await?;
            from.set_nodelay(true).and(to.set_nodelay(true))?;
            copy_bidirectional(&mut from, &mut to).await
        });
    }
}

/// Stops the gateways, and records the calls that reached the upstream. Each of them was decided
/// before the final checks begin, so these must find its event.
pub async fn stop(cluster: &mut Cluster) -> io::Result<()> {
    let mut stopped = Ok(());
    for gateway in &mut cluster.gateways {
        stopped = stopped.and(gateway.stop().await);
    }
    for (id, times) in cluster.upstream.arrivals() {
        let what = GatewayEvent::Reached { id, times };
        cluster.world.recorder().record(Event::Gateway { what });
    }
    stopped
}
