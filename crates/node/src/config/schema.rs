//! Every configuration key with its type, default, bounds and documentation.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

use authrai_core::{RootOrganization, audit::Retention};
use authrai_net::{outbound::PrivateHosts, server::ForwardedHeader};
use secrecy::SecretString;
use tracing::Level;

use super::{
    addresses::{HostPort, Hosts, Issuer, ProxyUrl, PublicUrl},
    audit::{ArchiveUrl, Period},
    founding::ListedNodes,
    key::{Key, KeyDefault, Values, settings},
    plans::{OfferedPlans, PlanName},
    setting::{DnsServers, LogFormat, Networks, RetrySchedule, Setting},
};

settings! {
    /// A node's validated configuration.
    #[derive(Debug, Clone)]
    pub struct Config {
        top {
            /// The address that the API listens on. `0.0.0.0:8080` listens on all IPv4 interfaces,
            /// and port 0 picks a free port. Keys are sent in plaintext unless you set
            /// `tls.certificate_file` or run a reverse proxy on the same machine.
            listen: SocketAddr = "127.0.0.1:8080";

            /// The URL that clients use to reach the API: scheme, host and port. AuthRAI needs its
            /// own host name and cannot run under a subpath. This URL appears in the OpenAPI
            /// document and is the default for `tokens.issuer`. In both, the host is lowercased and
            /// a default port is omitted.
            public_url: PublicUrl = from "`listen`, with `https://` if there is a certificate";

            /// The directory for the replicated log, snapshots and audit journal. Only one process
            /// can use it at a time. The node sets its mode to 0700 at startup, and does not start
            /// if that fails.
            data_dir: PathBuf = "/var/lib/authrai";

            /// This node's id within its cluster. The id of a removed node is never reused.
            node_id: u64, in (1..=1_000_000) = "1";

            /// A directory of TZif files with newer time zones than the bundled ones, such as
            /// `/usr/share/zoneinfo`. It is read at startup, and its `tzdata.zi` names the release.
            /// If that is older than the bundled release, the node logs a warning and uses the
            /// bundled one. Supply the same release to all nodes, and to `authrai check`.
            time_zones_dir: Option<PathBuf> = "";
        }

        /// TLS 1.2 and 1.3 for the API, with HTTP/2 and HTTP/1.1. Without `tls.certificate_file`,
        /// the API serves plain HTTP. Changed files are reloaded within seconds, without a restart.
        section tls: Tls {
            /// A PEM file containing the node's certificate, followed by any intermediate
            /// certificates.
            certificate_file: Option<PathBuf> = "";

            /// A PEM file containing the certificate's private key. Required with
            /// `tls.certificate_file`.
            key_file: Option<PathBuf> = "";

            /// A PEM file of CA certificates, for mutual TLS. If set, every client must present a
            /// certificate from this CA in addition to its API key.
            client_ca_file: Option<PathBuf> = "";
        }

        /// Tokens.
        section tokens: Tokens {
            /// The prefix of every token's `iss` claim, which is followed by
            /// `/o/ORGANIZATION/ENVIRONMENT`. OAuth clients require the default. Use the same value
            /// on all nodes, and do not change it once resources verify tokens offline.
            issuer: Issuer = from "`public_url`";

            /// How often the node rotates its signing key, in hours. The old public key stays
            /// published until the last token it signed has expired.
            key_rotation_hours: u64, in (1..=8_760) = "720";
        }

        /// Secrets.
        section secrets: Secrets {
            /// The file containing the key that encrypts stored secrets, such as the node's signing
            /// keys. The node creates it with mode 0600 when it bootstraps the cluster. A restore needs
            /// it, so keep a copy, apart from your backups. By default it is in the data directory, so
            /// whoever copies that directory can read the secrets. Other data is not encrypted.
            key_file: PathBuf = from "`secrets.key` in `data_dir`";
        }

        /// Connections to the cluster's other nodes. Without `peers.listen`, this node is a
        /// single-node cluster. With it, all three files are required.
        section peers: Peers {
            /// The address to listen on for connections from other nodes, which use mutual TLS. If
            /// unset, the node is a single-node cluster. If set, `peers.ca_file`,
            /// `peers.certificate_file` and `peers.key_file` are required.
            listen: Option<SocketAddr> = "";

            /// The address that other nodes use to reach this one, as `host:port`, if it differs
            /// from `peers.listen`. For a node in `founding.members`, the default is its `address`.
            advertise: Option<HostPort> = "";

            /// The source address for connections to other nodes. Set it if the machine has several
            /// addresses and your firewalls allow only one. By default, the operating system
            /// chooses.
            connect_from: Option<IpAddr> = "";

            /// A PEM file containing the cluster's CA certificates. `authrai cluster certs` creates
            /// one.
            ca_file: Option<PathBuf> = "";

            /// A PEM file containing this node's certificate, followed by any intermediate
            /// certificates. The certificate must be issued for `node-ID.CLUSTER.authrai.internal`,
            /// and for either `voter.CLUSTER.authrai.internal` or
            /// `learner.CLUSTER.authrai.internal`.
            certificate_file: Option<PathBuf> = "";

            /// A PEM file containing the certificate's private key.
            key_file: Option<PathBuf> = "";

            /// Whether this node asks to become a voter, which an operator then approves. A
            /// non-voter (a Raft learner) verifies tokens like any other node and forwards writes,
            /// but only revocations wait for it. This must match the role in the node's certificate.
            voter: bool = "true";

            /// The maximum round-trip time between voters, in milliseconds. Heartbeat, vote and
            /// election timeouts are derived from it. A smaller value replaces a failed leader
            /// sooner, but a value below the real round-trip time halts the cluster.
            /// `authrai cluster doctor` reports the measured times.
            round_trip_max_ms: u64, in (1..=300) = "200";
        }

        /// A cluster that forms by itself: `authrai serve` on an empty data directory founds it or
        /// joins it. See docs/cluster.md.
        section founding: Founding {
            /// The cluster's nodes: one `[[founding.members]]` table per node in the file, or an
            /// inline TOML array in the environment or `--set`. Use the same list on all nodes.
            ///
            /// The voters found the cluster once all of them are running and empty. Later, a listed
            /// node whose id is new to the cluster is admitted once, without an operator. A node
            /// that lost its disk waits for `authrai cluster replace`.
            members: ListedNodes = "[]";

            /// The cluster's first key file, which `authrai cluster certs` creates as
            /// `secrets.key`. Each founder copies it to `secrets.key_file`, so it may be read-only.
            /// Required on listed voters. Never give it to a learner.
            key_file: Option<PathBuf> = "";

            /// The hash of the first operator key, which `authrai cluster certs` creates as
            /// `operator.hash`. Required on listed voters. It has no effect once the cluster has an
            /// operator key.
            operator_key_hash_file: Option<PathBuf> = "";
        }

        /// Leases: how long a node may serve requests without contacting the leader.
        section lease: Lease {
            /// The lease duration in milliseconds. A node that cannot reach the leader stops
            /// serving when its lease expires. Nodes may use different durations: a revocation
            /// waits up to 2.1 seconds for a node that has just failed, which covers the longest
            /// possible lease.
            length_ms: u64, in (100..=2_000) = "2000";

            /// How often the lease is renewed, in milliseconds. Must be at most half the lease
            /// duration.
            renew_ms: u64, in (10..=1_000) = "250";
        }

        /// Audit log archiving and retention. See docs/audit-siem.md.
        section audit: Audit {
            /// Where the leader archives all audit events: `s3://BUCKET/PREFIX` for S3 and
            /// compatible stores, or `file:///DIRECTORY` for a single node or a mount shared by all
            /// voters. The bucket or directory must already exist. The endpoint, region and
            /// credentials come from the `AWS_…` environment variables or the machine's role.
            /// Applies only when a cluster is created; to change it later, use
            /// `authrai cluster update-settings --archive-url`.
            archive_url: Option<ArchiveUrl> = "";

            /// The maximum time an event waits to be archived, capped at half the retention period.
            /// An upload also starts as soon as an environment has 50,000 unarchived events.
            archive_every: Period = "1h";

            /// How long nodes keep audit events. An event is kept longer if it has not been
            /// archived yet or an active webhook still needs it. Without an archive, expired events
            /// are permanently deleted. An operator can override this per organization. Applies
            /// only when a cluster is created; to change it later, use
            /// `authrai cluster update-settings --audit-retention`.
            retention: Retention = "forever";
        }

        /// Webhooks.
        section webhooks: WebhooksConfig {
            /// A comma-separated list of delays, in seconds, before each retry of a failed
            /// delivery. Random jitter shortens each delay by up to 20% to spread retries out. If
            /// the last retry fails, the delivery is marked as failed.
            retry_schedule: RetrySchedule = "5,300,1800,7200,18000,36000,50400,72000,86400";

            /// How often `audit.checkpoint` messages are sent to subscribed webhooks, in seconds.
            /// None is sent unless the audit log has grown.
            checkpoint_interval_s: u64, in (1..=86_400) = "3600";

            /// The private hosts that webhooks may reach, over HTTPS. Anyone with an API key can
            /// make the node send requests to them, so list only what you need. `*` allows every
            /// address, and plain HTTP. It is the default for `authrai dev`, and unsafe in
            /// production.
            private_hosts: PrivateHosts = "";
        }

        /// OAuth for agents, their platforms and the resources they use.
        section oauth: OAuth {
            /// The organization whose live environment uses `tokens.issuer` itself as its issuer,
            /// with endpoints at `/oauth/…`. Set it to an organization id, or to `first` for the
            /// oldest organization. Every other environment has its own issuer under `/o/`. Use the
            /// same value on all nodes. `authrai dev` defaults to `first`.
            root_organization: RootOrganization = "";

            /// The private hosts at which the node may reach identity providers, trusted issuers
            /// and client metadata documents, over HTTPS. Anyone with an API key can make the node
            /// send requests to them, so list only what you need. `*` allows every address, and
            /// plain HTTP. It is the default for `authrai dev`, and unsafe in production.
            private_hosts: PrivateHosts = "";

            /// Whether people may connect any client that has a metadata document, in environments
            /// that do not set their own `clients.documents` list. If off, those environments allow
            /// only known MCP hosts. `authrai dev` enables this. In production, it would let any
            /// member make this node fetch a URL.
            any_client_document: bool = "false";

            /// How many days a grant lasts before the person must consent again. Changes apply only
            /// to new grants.
            grant_ttl_days: u64, in (1..=365) = "30";
        }

        /// Outbound requests, such as webhook deliveries and fetches of trusted issuers' keys.
        section outbound: Outbound {
            /// The HTTP proxy for webhooks, trusted issuers' keys and HTTPS archives, such as
            /// `http://user:password@proxy.example.com:3128`. The proxy must allow `CONNECT`. If
            /// unset, the node connects directly and ignores `HTTPS_PROXY`. See docs/production.md.
            proxy: Option<ProxyUrl> = "";

            /// A comma-separated list of hosts that bypass `outbound.proxy`. A name also matches
            /// its subdomains. An IP address or network matches only URLs whose host is an IP
            /// address.
            no_proxy: Hosts = "";

            /// A PEM file of private CA certificates to trust, in addition to the system CAs, for
            /// webhooks, the archive and trusted issuers' keys. Read at startup.
            ca_file: Option<PathBuf> = "";
        }

        /// Metrics.
        section metrics: Metrics {
            /// The address that serves Prometheus metrics at `/metrics`. If it equals `listen`,
            /// `/metrics` is served alongside the API, which is the default for `authrai dev`. An
            /// empty value disables it.
            listen: Option<SocketAddr> = "127.0.0.1:9464";
        }

        /// Logging to standard error.
        section log: Log {
            /// `text` for human-readable logs, or `json` for one object per line.
            format: LogFormat = "text";

            /// The minimum severity to log.
            level: Level = "info";
        }

        /// Storage.
        section storage: Storage {
            /// The minimum number of log entries between snapshots under load. A smaller value
            /// speeds up crash recovery but causes more writes. The interval grows with the
            /// snapshot size. A node takes a snapshot sooner when it is idle or shutting down. A
            /// batch of token requests counts as one entry per request.
            snapshot_every_entries: u64, in (100..=100_000_000) = "100000";

            /// How many log entries to keep before the latest snapshot. A larger value lets a node
            /// be offline longer and still catch up without a full snapshot, but uses more disk
            /// space. A batch of token requests counts as one entry per request.
            log_keep_entries: u64, in (100..=100_000_000) = "10000";

            /// The storage cache size in MiB.
            cache_mib: u64, in (16..=1_048_576) = "16";
        }

        /// Client connections and graceful shutdown.
        section server: Server {
            /// How long a node keeps accepting requests after shutdown begins, in milliseconds.
            /// During this time, `/readyz` and `/readyz/verify` return 503 and every response
            /// closes its connection, so load balancers and clients move to other nodes. Set it
            /// higher than your load balancer's health check interval. `authrai dev` defaults to
            /// 300.
            drain_ms: u64, in (0..=600_000) = "1000";

            /// How long the node waits for in-flight requests after draining, in seconds. It does
            /// not wait for clients that have stopped sending or reading.
            shutdown_grace_s: u64, in (0..=600) = "20";

            /// The maximum number of connections to the API. The node raises its open file limit as
            /// far as it can and reserves 4096 descriptors (or half, if the limit is below 8192)
            /// for storage and peers. Connections get at most three quarters of the rest. At the
            /// maximum, it closes the connection that has been waiting on its client the longest.
            connections_max: u64, in (1..=1_000_000) = "16384";

            /// The maximum number of connections per IP address or IPv6 /64 network. Raise it
            /// behind a reverse proxy, which uses one address for all its clients.
            connections_per_address_max: u64, in (1..=1_000_000) = "4096";

            /// A comma-separated list of the networks of reverse proxies in front of this node,
            /// such as `10.0.0.0/8,192.0.2.7`. Per-client limits then apply to the address that
            /// these proxies report in `server.forwarded_header`. The header is ignored from any
            /// other source.
            trusted_proxies: Networks = "";

            /// The header to which every trusted proxy appends its client's address. The node
            /// ignores the other header, because proxies pass it through from the client unchanged.
            forwarded_header: ForwardedHeader = "x-forwarded-for";
        }

        /// DNS lookups for domain verification.
        section dns: Dns {
            /// A comma-separated list of DNS servers, as `host:port`. The node tries them in order
            /// until one responds. If unset, it uses the servers in `/etc/resolv.conf`.
            servers: DnsServers = "";

            /// How long to wait for each server's response, in milliseconds.
            timeout_ms: u64, in (100..=10_000) = "3000";

            /// How often a verified domain is rechecked, in seconds. A domain whose record is gone
            /// is no longer verified.
            recheck_interval_s: u64, in (1..=2_592_000) = "86400";
        }

        /// Plans.
        section plans: Plans {
            /// The available plans, smallest first: one `[[plans.offered]]` table per plan in the
            /// file, or an inline TOML array in the environment or `--set`.
            ///
            /// Limits apply to an organization's two environments combined, and an omitted limit
            /// means unlimited. `requests_per_second` applies per node: to each API key, to all of an
            /// environment's keys combined, and separately to its agents in the same way. The limits
            /// also determine how many bytes an organization can store, and write to its audit log
            /// per day: see docs/plans.md.
            ///
            /// Organizations can switch to a `self_service` plan themselves; only an operator can
            /// assign the others. An organization keeps its plan even if it is no longer offered.
            /// Only seeds a new cluster; later, use `authrai cluster update-settings --plans`.
            offered: OfferedPlans = "[{ name = 'unlimited', price = 'Self-hosted', requests_per_second = 1000000 }]";

            /// The plan for new organizations that do not specify one. `authrai dev` defaults to
            /// `dev.plan`, if that is set. Applies only when a cluster is created; to change it
            /// later, use `authrai cluster update-settings --default-plan`.
            default: PlanName = "unlimited";
        }

        /// Rate limits.
        section rate_limits: RateLimits {
            /// The maximum number of verifications per second from one IP address or IPv6 /64
            /// network, per node. 0 means no limit. Introspection counts as verification. Behind a
            /// reverse proxy, all clients share the proxy's address unless it is listed in
            /// `server.trusted_proxies`.
            verify_per_address: u64, in (0..=1_000_000) = "0";

            /// The number of failed authentications per second after which this node's OAuth
            /// endpoints respond to further failures from an IP address or IPv6 /64 network with 429.
            /// That many wrong signatures also stop its signature checks for up to a second. 0 means
            /// no limit. Failures are counted per tenant. They never block a correct secret, or a
            /// revocation with valid credentials.
            oauth_per_address: u64, in (0..=1_000_000) = "20";
        }

        /// Settings for `authrai dev` only. Setting them for any other command is an error.
        section dev: Dev {
            /// A fixed API key for CI. The `--api-key` flag does the same, but exposes the key in
            /// the process list. Create a key with `authrai key generate`.
            api_key: Option<SecretString> = "";

            /// Whether to serve the API over TLS with a self-signed certificate, which the node
            /// creates under `tls` in the data directory. Equivalent to the `--tls` flag.
            tls: Option<bool> = "";

            /// The development organization's plan, applied at every startup. If unset, a new
            /// organization gets `plans.default` and an existing one keeps its plan.
            /// Unless you set `plans.offered`, this also offers the sample plans in docs/plans.md.
            plan: Option<PlanName> = "";
        }
    }
}
