//! A node's peer endpoint: its credentials, address and server.

use std::net::SocketAddr;
use std::sync::Arc;

use authrai_sys::reload;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::config::Config;
use super::core::Core;
use crate::base::environment::Environment;
use crate::base::environment::network::Network;
use crate::base::environment::tasks::{Task, Tasks};
use crate::base::ids::{DirectoryId, Fingerprint};
use crate::base::machine::Machine;
use crate::base::start_error::StartError;
use crate::node::state::listed::ListedNodes;
use crate::peer::config::PeerConfig;
use crate::peer::link::{Links, Transport};
use crate::peer::server::{self, Server};
use crate::peer::tls::{Credentials, check_role};

/// The source of peer requests.
enum Listener {
    Tls(TcpListener, watch::Receiver<Credentials>),
    /// The environment's network, for tests.
    Custom(Arc<dyn Network>),
}

/// A node's endpoint before it starts serving. The default is for a node without peers.
#[derive(Default)]
pub(crate) struct Endpoint {
    listener: Option<Listener>,
    /// The address that the node advertises to its peers.
    pub address: String,
    /// The fingerprint of the node's certificate at startup.
    pub fingerprint: Fingerprint,
    /// The address that the listener is bound to.
    pub bound_address: Option<SocketAddr>,
    pub listed: ListedNodes,
}

impl Endpoint {
    /// Validates the peer settings in `config` and binds the address.
    pub(crate) async fn new(
        config: &mut Config,
        environment: &Environment,
    ) -> Result<Endpoint, StartError> {
        let Some(peers) = &config.peers else { return Ok(Endpoint::default()) };
        let listed = config.founding.nodes.iter().find(|node| node.id == config.node_id);
        let mut address = match listed {
            Some(listed) if peers.advertise.is_empty() => listed.address.clone(),
            Some(_) | None => peers.advertise.clone(),
        };

        if let Some(network) = &environment.network {
            let listener = Some(Listener::Custom(network.clone()));
            let certificates = config
                .founding
                .nodes
                .iter()
                .map(|node| (node.id, Fingerprint::default()))
                .collect();
            let listed = ListedNodes::new(&config.founding, &certificates);
            return Ok(Endpoint { listener, address, listed, ..Endpoint::default() });
        }

        let in_use = watch_credentials(config.clone(), peers.clone())?;
        let credentials = in_use.borrow().clone();
        if let Some(expected) = config.cluster_id
            && expected != credentials.cluster
        {
            return Err(StartError::foreign_cluster(
                &config.data_dir,
                expected,
                credentials.cluster,
            ));
        }

        let (listener, bound) =
            environment.tasks.run(Box::pin(server::listen(peers.listen))).await?;
        if address.is_empty() {
            address = bound.to_string();
        }
        config.cluster_id = Some(credentials.cluster);

        Ok(Endpoint {
            address,
            fingerprint: credentials.fingerprint,
            bound_address: Some(bound),
            listed: ListedNodes::new(&config.founding, &credentials.listed),
            listener: Some(Listener::Tls(listener, in_use)),
        })
    }

    /// Creates the peer links, if the node has peers. `own` identifies this node's data directory.
    pub(crate) fn links(&self, own: DirectoryId, tasks: &Tasks) -> Option<Links> {
        let transport = match self.listener.as_ref()? {
            Listener::Tls(_, credentials) => Transport::Tls(credentials.clone()),
            Listener::Custom(network) => Transport::Custom(network.clone()),
        };
        Some(Links::new(transport, own, tasks.clone()))
    }

    /// Starts the peer server, if the node has peers.
    pub(crate) fn serve<M: Machine>(self, core: &Arc<Core<M>>) -> Option<Task<()>> {
        let listener = self.listener?;
        let server = Server {
            own: core.identity.directory,
            members: core.peer_roles.clone(),
            service: core.clone(),
            incoming: core.data_dir.join("snapshots").join("incoming"),
            files: core.environment.files.clone(),
            tasks: core.environment.tasks.clone(),
            stopping: core.stopping.subscribe(),
        };

        Some(match listener {
            Listener::Tls(listener, credentials) => server::serve(listener, credentials, server),
            Listener::Custom(network) => server::serve_on(network, server),
        })
    }
}

/// Loads the node's credentials, and reloads them whenever their files change.
fn watch_credentials(
    config: Config,
    peers: PeerConfig,
) -> Result<watch::Receiver<Credentials>, StartError> {
    let files = vec![peers.certificate.clone(), peers.key.clone(), peers.ca.clone()];
    reload::on_change(files, move |in_use| {
        let credentials = Credentials::of_node(&peers, config.node_id)?;
        check_role(&peers.certificate, "peers.voter", config.voter)?;

        match in_use {
            Some(in_use) => credentials.replacing(in_use, &peers.certificate),
            None => credentials.with_listed(&config.founding.nodes),
        }
    })
}
