//! Platform-specific code for Linux and other systems, such as macOS.

#![cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux uses them"))]

use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;

/// Limits how long sent data may stay unacknowledged, during which no keepalive is sent (RFC 5482).
/// Other systems keep their default.
pub fn set_user_timeout(tcp: &mut HttpConnector, timeout: Duration) {
    #[cfg(target_os = "linux")]
    tcp.set_tcp_user_timeout(Some(timeout));
}
