//! Determines client addresses behind reverse proxies, from `X-Forwarded-For` or `Forwarded` (RFC
//! 7239).
//!
//! Anyone can send these headers, so they are trusted only from configured proxies. A proxy sets
//! one of them and passes the other through unchanged, so only the configured header is read. Each
//! proxy appends its own client's address to whatever it received. The header is therefore read
//! right to left, up to the first address that is not a trusted proxy. Anything further left is
//! ignored.

use std::net::{IpAddr, SocketAddr};

use axum::http::{HeaderMap, header};
use ipnet::IpNet;
use serde::Deserialize;

/// The header in which reverse proxies report the client address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ForwardedHeader {
    /// `X-Forwarded-For`, which most proxies use.
    #[default]
    XForwardedFor,
    /// `Forwarded` (RFC 7239).
    Forwarded,
}

/// The reverse proxies that an operator trusts.
#[derive(Debug, Clone, Default)]
pub struct TrustedProxies {
    networks: Vec<IpNet>,
    header: ForwardedHeader,
}

impl TrustedProxies {
    /// Trusts `header` on connections from `networks`.
    pub fn new(networks: Vec<IpNet>, header: ForwardedHeader) -> Self {
        Self { networks, header }
    }

    /// Returns the client address for a request received from `peer`, keeping the connection's
    /// port. A hop with no address, such as `unknown`, stops the search at the proxy that recorded
    /// it.
    pub fn client(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        if !self.trusts(peer.ip()) {
            return peer;
        }

        type ReadHop = fn(&[u8]) -> Option<IpAddr>;
        let (values, read): (_, ReadHop) = match self.header {
            ForwardedHeader::XForwardedFor => (headers.get_all("x-forwarded-for"), address),
            ForwardedHeader::Forwarded => (headers.get_all(header::FORWARDED), node),
        };
        let hops = values.iter().rev().flat_map(|value| rsplit_unquoted(value.as_bytes(), b','));

        let mut client = peer.ip();
        for hop in hops.map_while(read) {
            client = hop;
            if !self.trusts(client) {
                break;
            }
        }
        SocketAddr::new(client, peer.port())
    }

    fn trusts(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(&address.to_canonical()))
    }
}

/// Splits `text` in reverse order. Separators inside quoted strings are ignored (RFC 9110, section
/// 5.6.4), since a proxy may quote client input such as `Host`.
fn rsplit_unquoted(text: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let text = rest.take()?;
        let mut is_quoted = false;
        for (at, byte) in text.iter().enumerate().rev() {
            if *byte == b'"' && !is_escaped(text, at) {
                is_quoted = !is_quoted;
            } else if *byte == separator && !is_quoted {
                rest = Some(&text[..at]);
                return Some(text[at + 1..].trim_ascii());
            }
        }
        Some(text.trim_ascii())
    })
}

fn is_escaped(text: &[u8], position: usize) -> bool {
    let backslashes = text[..position].iter().rev().take_while(|byte| **byte == b'\\').count();
    !backslashes.is_multiple_of(2)
}

/// Returns the address in a forwarded element's `for` parameter (RFC 7239, section 4).
fn node(element: &[u8]) -> Option<IpAddr> {
    for pair in rsplit_unquoted(element, b';') {
        if let Some((name, value)) = pair.split_at_checked("for=".len())
            && name.eq_ignore_ascii_case(b"for=")
        {
            return address(value);
        }
    }
    None
}

/// Parses an address with an optional port. IPv6 addresses with a port are in brackets.
fn address(bytes: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(bytes).ok()?.trim_matches('"');
    let address: IpAddr = if let Some(rest) = text.strip_prefix('[')
        && let Some((ip, _)) = rest.split_once(']')
    {
        ip.parse().ok()?
    } else if let Ok(ip) = text.parse() {
        ip
    } else {
        text.parse::<SocketAddr>().ok()?.ip()
    };

    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    const X: &str = "x-forwarded-for";
    const F: &str = "forwarded";

    fn client(header: ForwardedHeader, peer: &str, sent: &[(&'static str, &str)]) -> String {
        let networks = ["10.0.0.0/8", "2001:db8::/32"].map(|network| network.parse().unwrap());
        let mut headers = HeaderMap::new();
        for (name, value) in sent {
            headers.append(*name, HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        let peer = SocketAddr::new(peer.parse().unwrap(), 1);
        let proxies = TrustedProxies { networks: networks.into(), header };
        proxies.client(peer, &headers).ip().to_string()
    }

    #[test]
    fn only_trusted_proxies_can_name_the_client() {
        for (peer, sent, expected) in [
            ("192.0.2.1", &[(X, "198.51.100.9")][..], "192.0.2.1"),
            ("10.0.0.1", &[], "10.0.0.1"),
            ("10.0.0.1", &[(X, "198.51.100.9")], "198.51.100.9"),
            ("::ffff:10.0.0.1", &[(X, "198.51.100.9")], "198.51.100.9"),
            ("10.0.0.1", &[(X, "198.51.100.9, 10.0.0.2")], "198.51.100.9"),
            ("10.0.0.1", &[(X, "198.51.100.9"), (X, "10.0.0.2")], "198.51.100.9"),
            ("10.0.0.1", &[(X, "10.0.0.3, 10.0.0.2")], "10.0.0.3"),
            ("10.0.0.1", &[(X, "198.51.100.9, unknown")], "10.0.0.1"),
            ("10.0.0.1", &[(X, "198.51.100.9:4711")], "198.51.100.9"),
        ] {
            assert_eq!(client(ForwardedHeader::XForwardedFor, peer, sent), expected, "{sent:?}");
        }
    }

    #[test]
    fn the_elements_of_forwarded_can_have_other_parameters() {
        for (sent, expected) in [
            ("for=198.51.100.9;proto=https", "198.51.100.9"),
            ("proto=https; For=\"[2001:db9::7]:4711\"", "2001:db9::7"),
            ("for=198.51.100.9, for=_hidden", "10.0.0.1"),
            (r#"for=198.51.100.9;host="a,for=203.0.113.5;b""#, "198.51.100.9"),
            (r#"for=198.51.100.9;host="é\";for=203.0.113.5;\\""#, "198.51.100.9"),
        ] {
            assert_eq!(client(ForwardedHeader::Forwarded, "10.0.0.1", &[(F, sent)]), expected);
        }
    }

    #[test]
    fn client_cannot_spoof_its_address() {
        for (header, name, other, appended) in [
            (ForwardedHeader::XForwardedFor, X, F, "198.51.100.9"),
            (ForwardedHeader::Forwarded, F, X, "for=198.51.100.9"),
        ] {
            for invented in
                ["", "é", "\"", "for=\"\\", "10.9.9.9", "203.0.113.5", "for=203.0.113.5"]
            {
                let joined = format!("{invented}, {appended}");
                for sent in [
                    &[(name, joined.as_str())][..],
                    &[(name, invented), (name, appended)],
                    &[(other, invented), (name, appended)],
                ] {
                    assert_eq!(client(header, "10.0.0.1", sent), "198.51.100.9", "{sent:?}");
                }
            }
        }
    }
}
