//! A running node. [`Server`] starts the replicated store, the actors and the HTTP listeners in
//! that order, and stops them in reverse.

mod admission;
pub mod backup;
pub mod founding;
mod key_file;
mod open;
mod permissions;
mod start_error;

use std::{
    future::pending,
    net::{SocketAddr, TcpListener},
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use authrai_api::Api;
use authrai_api_base::{
    admission::{
        auth_failures::AuthFailures,
        budget::Budgets,
        cpu_queue::CpuQueue,
        page_renderer::PageRenderer,
        rate::{AddressRates, KeyRates},
        signature_checks::SignatureChecks,
        tarpit::Tarpit,
        upstreams::UpstreamRequests,
    },
    app::{App, Parts, rounds::ReadRounds, views::PublishedViews},
    metrics::metrics_router,
    peers::{failure_log::FailureLog, handover::Handover, wrong_secrets::WrongSecrets},
};
use authrai_cluster::{Fatal, Handle, Node, SkipEntry};
use authrai_core::verify::Views;
use authrai_net::{
    dns::Resolver,
    outbound::{Fetcher, Guard, Network},
};
use authrai_net::{
    install_crypto_provider,
    outbound::NetworkOptions,
    server::{ConnectionLimiter, Listener, Tls, TlsFiles, Transport, TrustedProxies},
};
use authrai_node::{
    actors::{
        ArchiveConfig, FetchCache, KeyStore, NodeContext, OnFailure, Proposals, Supervisor,
        TrustedKeys, key_file::distribution::KeyOffers,
    },
    audit::{AuditLog, Signer},
    config::{self, Config},
    delivery::Deliverer,
    host::Host,
    machine::AuthMachine,
    requests::Requests,
};
use authrai_policy::time_zones;
use authrai_scheduling::{Lane, Scheduler};
use authrai_secrets::{KeyFile, KeyHash};
use authrai_sys::{descriptors, variables};
use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::open::Opened;
pub use self::open::{BootstrapMode, SIGNING_KEYS};
pub use self::start_error::StartError;

use crate::limits;

/// A running node.
pub struct Server {
    app: App,
    node: Node<AuthMachine>,
    supervisor: Supervisor,
    address: SocketAddr,
    /// Listeners waiting for [`Server::serve`], with their routers.
    prepared: Vec<(Listener, Api)>,
    listeners: Vec<Listener>,
    drain: Duration,
    grace: Duration,
    /// The operator key that this node creates if it founded the cluster.
    first_operator_key: Option<KeyHash>,
}

impl Server {
    /// Opens the store and starts the actors. Requests fail until [`Server::serve`] is called.
    ///
    /// # Errors
    ///
    /// Returns a [`StartError`] after stopping everything that was started.
    pub async fn start(config: &Config, mode: BootstrapMode) -> Result<Self, StartError> {
        Self::start_skipping(config, mode, Vec::new()).await
    }

    /// Like [`Server::start`], but skips log entries that no node can apply.
    ///
    /// # Errors
    ///
    /// Fails like [`Server::start`], or if the log has a different command at the index to skip.
    pub async fn start_skipping(
        config: &Config,
        mode: BootstrapMode,
        skip_entries: Vec<SkipEntry>,
    ) -> Result<Self, StartError> {
        variables::check(variables::CERTIFICATES)?;
        if let Some(directory) = &config.time_zones_dir
            && let Some(warning) = time_zones::load(directory).map_err(StartError::Config)?
        {
            warn!("{warning}");
        }

        authrai_api_base::metrics::install();
        descriptors::raise_limit();
        permissions::restrict(&config.data_dir)?;
        install_crypto_provider();
        let network = Network::new(&network_options(&config.outbound))?;
        let transport = transport(config)?;
        let tls = transport.tls.clone();
        let (listener, address) = listen(config.listen, "listen", transport)?;

        let views = Views::default();
        let Opened { node, key_file, first_operator_key } =
            Box::pin(open::open(config, &views, mode, skip_entries)).await?;
        let key_file = key_file::attach(key_file, config.peers.voter, views.clone());

        let context = node_context(config, node.handle(), views, key_file, &network, tls)?;
        let supervisor = Supervisor::start(context)
            .await
            .map_err(|error| StartError::Actors(error.to_string()))?;
        let app = app(config, &supervisor, &network);

        let mut server = Self {
            app,
            node,
            supervisor,
            address,
            prepared: Vec::new(),
            listeners: Vec::new(),
            drain: Duration::from_millis(config.server.drain_ms),
            grace: Duration::from_secs(config.server.shutdown_grace_s),
            first_operator_key,
        };
        server.route(config, listener)?;
        Ok(server)
    }

    /// Sets up the API, and `/metrics` on the same or a separate address.
    fn route(&mut self, config: &Config, listener: Listener) -> Result<(), StartError> {
        let api = authrai_api::of(&self.app);
        if self.app.voter {
            let requests =
                authrai_api::ForwardedRequests::new(api.router(), self.app.stopping.clone());
            let keys = Arc::new(key_file::for_peers(&self.app));
            let checkpoints = Arc::new(authrai_api::CheckpointRequests(self.app.clone()));
            let archive = Arc::new(authrai_api::ArchiveQueries(self.app.archive.clone()));
            self.app.handle.set_query_handler(Arc::new(Handover {
                requests,
                checkpoints,
                wrong_secrets: Arc::new(self.app.wrong_secrets.clone()),
                archive,
                provider_failures: Arc::new(self.app.provider_failures.clone()),
                keys,
                key_offers: Arc::new(KeyOffers(Arc::clone(&self.supervisor.actors.node))),
            }));
        }

        match config.metrics.listen {
            Some(address) if address == config.listen => {
                let metrics = metrics_router(&self.app, self.app.budgets.clone());
                self.prepared.push((listener, api.map_router(|router| router.merge(metrics))));
            }
            Some(address) => {
                self.prepared.push((listener, api));
                let total = limits::METRICS_CONNECTIONS_MAX;
                let limiter = ConnectionLimiter::new(total, total);
                let transport = Transport {
                    limiter,
                    tls: None,
                    proxies: TrustedProxies::default(),
                    reject: authrai_api::reject,
                };
                let (metrics_listener, _) = listen(address, "metrics.listen", transport)?;
                // Separate limits, so that a busy API does not block the metrics.
                let metrics = metrics_router(&self.app, Budgets::default());
                self.prepared.push((metrics_listener, Api::from(metrics)));
            }
            None => self.prepared.push((listener, api)),
        }

        Ok(())
    }

    /// On a founder, waits until the cluster has its settings and its first operator key.
    pub async fn finish_founding(&self, config: &Config) {
        if let Some(operator_key) = &self.first_operator_key {
            founding::set_up(&self.app, config, operator_key).await;
        }
    }

    /// Starts serving requests. Later calls have no effect.
    pub fn serve(&mut self) {
        for (listener, api) in self.prepared.drain(..) {
            let api = Arc::new(api);
            listener.open(move |request| Arc::clone(&api).handle(request));
            self.listeners.push(listener);
        }
    }

    /// Returns the API's bound address, including the actual port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the API's shared state, which setup also uses.
    pub fn app(&self) -> &App {
        &self.app
    }

    /// Returns whether the cluster has a voter besides this node.
    pub fn has_other_voters(&self) -> bool {
        self.node.has_other_voters()
    }

    /// Returns the actor supervisor.
    pub fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    /// Resolves when a fatal error stops the node.
    pub async fn fatal(&self) -> StartError {
        self.node.failure(self.node.fatal().await).into()
    }

    /// Stops accepting requests, waits up to the grace period for in-flight ones, and closes the
    /// store.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot be closed cleanly.
    pub async fn stop(self) -> Result<(), Fatal> {
        info!("stopping: finishing in-flight requests first");
        self.app.stopping.cancel();
        for listener in &self.listeners {
            listener.drain();
        }
        if !self.listeners.is_empty() {
            tokio::time::sleep(self.drain).await;
        }

        for listener in &self.listeners {
            listener.close();
        }
        let aborting = &self.app.aborting;
        let listeners = self.listeners.into_iter();
        let mut closed =
            pin!(join_all(listeners.map(|listener| listener.closed(self.grace, aborting.clone()))));
        tokio::select! {
            _ = &mut closed => {}
            () = requests_cannot_succeed(&self.app.handle) => {
                aborting.cancel();
                closed.await;
            }
        }

        finish_refreshes(&self.app, self.grace).await;
        self.supervisor.stop().await;
        drop(self.app);
        self.node.shutdown().await
    }
}

/// Builds the components that the actors and the API share.
fn node_context(
    config: &Config,
    handle: Handle<AuthMachine>,
    views: Views,
    key_file: Arc<KeyFile>,
    network: &Network,
    tls: Option<Tls>,
) -> Result<NodeContext, StartError> {
    let signing_keys = config.data_dir.join(SIGNING_KEYS);
    let key_store = KeyStore::open(signing_keys, config.node_id, Arc::clone(&key_file))?;
    key_store.check()?;

    let scheduler = Scheduler::new().map_err(|error| StartError::Actors(error.to_string()))?;
    let cluster = handle.status().cluster_id;
    let log_signer = Signer::new(cluster, Arc::clone(&key_file));
    let audit = AuditLog::new(Arc::new(handle.journal()), views.clone(), cluster, &config.data_dir);

    handle.report_time_zone_release(time_zones::release());
    let node = handle.clone();
    let certificates = move || {
        let in_use = [tls.as_ref().map(Tls::certificate), node.peer_certificate()];
        let expiries = in_use.each_ref().map(|der| authrai_node::host::expires_at_s(der.as_ref()?));
        node.report_certificate_expiries(expiries);
        in_use
    };
    let host = Host::watch(config, certificates);

    let webhook_guard = Guard::of_system(config.webhooks.private_hosts.clone());
    let dns_timeout = Duration::from_millis(config.dns.timeout_ms);
    Ok(NodeContext {
        id: config.node_id,
        host,
        voter: config.peers.voter,
        proposals: Proposals::new(handle.clone(), views.clone()),
        handle,
        views,
        scheduler,
        key_store,
        rotate_keys_every: Duration::from_secs(config.tokens.key_rotation_hours * 3600),
        audit,
        archive: archive_config(&config.audit, network),
        log_signer,
        key_file,
        deliverer: Deliverer::new(webhook_guard, network),
        retry_schedule: config.webhooks.retry_schedule.0.as_slice().into(),
        send_checkpoints_every: Duration::from_secs(config.webhooks.checkpoint_interval_s),
        resolver: Resolver::new(config.dns.servers.0.clone(), dns_timeout),
        recheck_domains_every: Duration::from_secs(config.dns.recheck_interval_s),
        public_url: config.public_url.0.as_str().into(),
    })
}

fn app(config: &Config, supervisor: &Supervisor, network: &Network) -> App {
    let node = &supervisor.actors.node;
    let fetcher = Fetcher::new(Guard::of_system(config.oauth.private_hosts.clone()), network);
    let actors = supervisor.actors.clone();
    let budgets = Budgets::default();

    App::from(Parts {
        handle: node.handle.clone(),
        voter: config.peers.voter,
        views: PublishedViews::new(node.views.clone()),
        policies: actors.policies.clone(),
        keys: actors.keys.clone(),
        key_use: actors.key_use.clone(),
        archive: actors.archive.clone(),
        requests: Requests::new(actors),
        audit: node.audit.clone(),
        log_signer: node.log_signer.clone(),
        issuer: config.tokens.issuer.0.as_str().into(),
        root: config.oauth.root_organization,
        trusted_keys: TrustedKeys::new(fetcher),
        upstreams: UpstreamRequests::new(
            Guard::of_system(config.oauth.private_hosts.clone()),
            network,
        ),
        provider_failures: FailureLog::default(),
        client_documents: FetchCache::new(OnFailure::Retry),
        any_client_document: config.oauth.any_client_document,
        grant_ttl_days: config.oauth.grant_ttl_days,
        wrong_secrets: WrongSecrets::default(),
        auth_failures: AuthFailures::new(config.rate_limits.oauth_per_address),
        public_url: config.public_url.0.as_str().into(),
        rounds: Arc::new(ReadRounds::default()),
        signature_checks: SignatureChecks::default(),
        input_queue: CpuQueue::for_input(&node.scheduler),
        plan_queue: CpuQueue::for_configurations(&node.scheduler, Lane::Plan),
        apply_queue: CpuQueue::for_configurations(&node.scheduler, Lane::Apply),
        scheduler: node.scheduler.clone(),
        tarpit: Tarpit::new(config.server.connections_per_address_max),
        stopping: CancellationToken::new(),
        aborting: CancellationToken::new(),
        key_rates: Arc::new(KeyRates::default()),
        address_rates: AddressRates::new(config.rate_limits.verify_per_address),
        pages: PageRenderer::new(budgets.responses.clone()),
        budgets,
        backups: Arc::new(tokio::sync::Semaphore::new(limits::BACKUPS_MAX)),
        key_file: Arc::clone(&node.key_file),
        host: node.host.clone(),
    })
}

fn transport(config: &Config) -> Result<Transport, StartError> {
    let config::Tls { certificate_file, key_file, client_ca_file } = config.tls.clone();
    let server = &config.server;
    Ok(Transport {
        limiter: ConnectionLimiter::within_descriptors(
            server.connections_max,
            server.connections_per_address_max,
        ),
        tls: Tls::start(&TlsFiles { certificate_file, key_file, client_ca_file })?,
        proxies: TrustedProxies::new(server.trusted_proxies.0.clone(), server.forwarded_header),
        reject: authrai_api::reject,
    })
}

fn network_options(outbound: &config::Outbound) -> NetworkOptions {
    NetworkOptions {
        ca_file: outbound.ca_file.clone(),
        proxy: outbound.proxy.clone().map(|proxy| proxy.0),
        no_proxy: outbound.no_proxy.0.clone(),
    }
}

fn archive_config(audit: &config::Audit, network: &Network) -> ArchiveConfig {
    let connect_within = Duration::from_secs(limits::ARCHIVE_CONNECT_MAX_S);
    ArchiveConfig {
        every: Duration::from_secs(audit.archive_every.0),
        client: network.unguarded_client(connect_within),
    }
}

/// Waits for running refreshes, each of which may hold an account's only valid refresh token.
async fn finish_refreshes(app: &App, grace: Duration) {
    let refreshes = &app.upstreams.refreshes;
    refreshes.close();

    if tokio::time::timeout(grace, refreshes.wait()).await.is_err() {
        let count = refreshes.len();
        warn!(count, "stopping with unfinished upstream refreshes: people may have to reconnect");
    }
}

/// Resolves during shutdown once in-flight requests can no longer succeed, because there is no
/// quorum or the other voters are also stopping. A sole voter always completes its requests.
async fn requests_cannot_succeed(handle: &Handle<AuthMachine>) {
    let other_voters_stop = async {
        match handle.members().await.iter().filter(|member| member.voter).count() {
            0 | 1 => pending().await,
            _ => authrai_api::other_voters_stop(handle).await,
        }
    };

    tokio::select! {
        () = without_quorum(handle) => {}
        () = other_voters_stop => {}
    }
}

/// Resolves once this node has had no quorum for [`limits::STOP_WITHOUT_QUORUM_MS`].
async fn without_quorum(handle: &Handle<AuthMachine>) {
    let wait_max = Duration::from_millis(limits::STOP_WITHOUT_QUORUM_MS);
    let mut last_quorum = Instant::now();

    while last_quorum.elapsed() < wait_max {
        tokio::time::sleep(Duration::from_millis(authrai_api::limits::STOP_POLL_MS)).await;
        if handle.may_serve() && handle.status().leader.is_some() {
            last_quorum = Instant::now();
        }
    }
}

/// Binds an address, and returns the listener and the bound address.
fn listen(
    address: SocketAddr,
    key: &'static str,
    transport: Transport,
) -> Result<(Listener, SocketAddr), StartError> {
    let listener = TcpListener::bind(address).and_then(|listener| {
        listener.set_nonblocking(true)?;
        let bound = listener.local_addr()?;
        Ok((Listener::start(listener, transport)?, bound))
    });
    listener.map_err(|source| StartError::Listen { address, key, source })
}
