//! Limits on connections and on their memory.

/// Longest time from the first byte of a later HTTP/1.1 request until its headers have arrived.
pub const HEADER_READ_TIMEOUT_S: u64 = 10;
/// Longest time until the first request of a connection has begun: its first byte, the preface of
/// HTTP/2 and the headers.
pub const FIRST_REQUEST_TIMEOUT_S: u64 = 10;
/// How often the files of the TLS certificate are checked for changes.
pub const TLS_FILES_LOOK_EVERY_S: u64 = 2;
/// Most networks of trusted proxies.
pub const TRUSTED_PROXIES_MAX: usize = 100;
/// Longest idle time between two requests. It exceeds that of load balancers (60 s at AWS, 600 s at
/// Google), which return a 502 if a node closes a connection just as they reuse it.
pub const CONNECTION_IDLE_MAX_S: u64 = 620;
/// How often a connection is checked for a client that reads nothing.
pub const CONNECTION_LOOK_EVERY_S: u64 = 5;
/// How long a client can read nothing of a response.
pub const READ_PROGRESS_TIMEOUT_S: u64 = 30;
/// How long a client can pause while it reads a response or writes to its socket, before its
/// connection counts as waiting for the client and can be closed in favour of another one.
pub const CLIENT_PAUSE_MAX_MS: u64 = 1_000;
/// How long a stopping node that accepts no connections waits for slow clients.
pub const STOP_FOR_CLIENTS_MS: u64 = 1_500;
/// How long requests that were cancelled because the cluster stops have for their answers.
pub const ABORTED_ANSWERS_MS: u64 = 500;
/// Connections that the operating system keeps until the node accepts them. Linux also limits this
/// number by `net.core.somaxconn`.
pub const LISTEN_BACKLOG_CONNECTIONS: i32 = 4_096;
/// Send buffer of a socket. The operating system can use twice as much.
pub const SEND_BUFFER_BYTES: usize = 128 * 1024;
/// How long a connection can take to close when another one needs its place.
pub const EVICTION_MS: u64 = 1_000;
/// Connections that are closed at once when no file descriptor is left.
pub const EVICTED_AT_ONCE: usize = 16;
/// How long no connection is accepted after the system had no file descriptor left.
pub const ACCEPT_PAUSE_MS: u64 = 20;
/// How long a client can keep its half of a connection open after this node has closed the other.
pub const LINGER_MS: u64 = 500;
/// File descriptors that are reserved for the store, for peers, for webhooks and for the DNS. Half
/// of all descriptors if there are fewer than twice as many.
pub const DESCRIPTORS_RESERVED_MAX: usize = 4_096;
/// Connections to the metrics address, if it differs from the address of the API.
pub const METRICS_CONNECTIONS_MAX: usize = 64;
/// Buffer of an HTTP/1.1 connection for the headers of a request, and for a response.
pub const HTTP1_BUFFER_MAX_BYTES: usize = 64 * 1024;
/// How often an HTTP/2 connection is pinged, and how long the reply can take.
pub const HTTP2_PROBE_S: u64 = 20;
/// Concurrent requests on one connection.
pub const HTTP2_STREAMS_MAX: u32 = 128;
/// Largest headers of an HTTP/2 request: as much as cloud load balancers pass on.
pub const HTTP2_HEADERS_MAX_BYTES: u32 = 64 * 1024;
/// Most header fields of a request. For HTTP/1.1, the HTTP library has the same limit.
pub const HEADER_FIELDS_MAX: usize = 100;
/// Concurrent requests of each connection that do not count towards the limit of its address, so
/// that other clients cannot displace them.
pub const REQUESTS_OF_A_CONNECTION: usize = 4;
/// Further concurrent requests of one address on a node. Beyond that, requests get a 503. The limit
/// is at least the number of connections that one address can have.
pub const REQUESTS_UNDER_WAY_PER_ADDRESS_MAX: usize = 4_096;
/// Refusals of such requests that clients have not read yet. Beyond that, none is sent.
pub const REFUSALS_UNREAD_MAX: usize = 1_024;
/// Send buffer of one stream.
pub const HTTP2_SEND_BUFFER_MAX_BYTES: usize = 64 * 1024;
/// How much of a body a client can send on one stream before the node has read it.
pub const HTTP2_STREAM_WINDOW_BYTES: u32 = 64 * 1024;
/// How much of all bodies a client can send on one connection before the node has read it.
pub const HTTP2_CONNECTION_WINDOW_BYTES: u32 = 128 * 1024;
/// Largest body of a request or response that does not count towards the memory limits below.
pub const UNCOUNTED_MAX_BYTES: usize = 16 * 1024;
/// Request bodies that a node holds in memory while it processes them. The limit for requests
/// without a key is the same and separate.
pub const REQUESTS_HELD_MAX_BYTES: usize = 128 * 1024 * 1024;
/// The same for one organisation or address.
pub const REQUESTS_HELD_PER_CLIENT_MAX_BYTES: usize = 32 * 1024 * 1024;
/// Responses that a node holds in memory until they are sent.
pub const ANSWERS_HELD_MAX_BYTES: usize = 256 * 1024 * 1024;
/// The same for one organisation.
pub const ANSWERS_HELD_PER_CLIENT_MAX_BYTES: usize = 32 * 1024 * 1024;
/// Responses to requests without a key that a node holds in memory until they are sent.
pub const ANONYMOUS_ANSWERS_HELD_MAX_BYTES: usize = 64 * 1024 * 1024;
/// The same for one address.
pub const ANONYMOUS_ANSWERS_HELD_PER_ADDRESS_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Memory charged for an event stream.
pub const EVENT_STREAM_HELD_BYTES: usize = 128 * 1024;
/// Memory charged for another response of unknown length.
pub const STREAM_HELD_BYTES: usize = 2 * 1024 * 1024;
/// Bytes of events that an event stream holds in memory, unless a single event is larger.
pub const AUDIT_STREAM_MAX_BYTES: usize = 64 * 1024;
/// Largest chunk of a response that is passed to a connection.
pub const PIECE_MAX_BYTES: usize = 16 * 1024;
/// Longest session of the dashboard: 12 hours.
pub const SESSION_MAX_S: u64 = 12 * 3_600;
