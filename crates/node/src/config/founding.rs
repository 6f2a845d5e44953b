//! Parses `founding.members`, the list of nodes that bootstrap a cluster automatically.

use std::{collections::BTreeSet, path::PathBuf};

use authrai_cluster::ListedNode;
use serde::Deserialize;
use toml::de::ValueDeserializer;

use super::{addresses::HostPort, setting::Setting};
use crate::limits::{LISTED_NODES_MAX, LISTED_VOTERS_MAX};

/// The nodes in `founding.members`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedNodes(pub Vec<ListedNode>);

impl Setting for ListedNodes {
    const EXPECTED: &'static str = "a TOML array of 1 to 9 voters and up to 256 nodes in all, each \
        a table with a unique `id`, a unique `address` (host:port), a `certificate_file`, and \
        optionally `voter`, such as \
        `[{ id = 1, address = 'node-1:7600', certificate_file = 'node-1.pem' }]`";
    const QUOTED: bool = false;

    fn parse(text: &str) -> Option<Self> {
        let tables =
            ValueDeserializer::parse(text.trim()).and_then(Vec::<NodeTable>::deserialize).ok()?;
        let nodes: Vec<_> = tables.into_iter().map(NodeTable::check).collect::<Option<_>>()?;
        if nodes.is_empty() {
            return Some(Self(nodes));
        }

        let ids: BTreeSet<_> = nodes.iter().map(|node| node.id).collect();
        let addresses: BTreeSet<_> = nodes.iter().map(|node| &node.address).collect();
        if ids.len() < nodes.len() || addresses.len() < nodes.len() {
            return None;
        }

        let voters = nodes.iter().filter(|node| node.voter).count();
        let fits = (1..=LISTED_VOTERS_MAX).contains(&voters) && nodes.len() <= LISTED_NODES_MAX;
        fits.then_some(Self(nodes))
    }
}

/// One `[[founding.members]]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeTable {
    id: u64,
    address: String,
    certificate_file: String,
    voter: Option<bool>,
}

impl NodeTable {
    fn check(self) -> Option<ListedNode> {
        if self.id == 0 {
            return None;
        }

        let HostPort(address) = HostPort::parse(&self.address)?;
        Some(ListedNode {
            id: self.id,
            address,
            certificate: PathBuf::parse(&self.certificate_file)?,
            voter: self.voter.unwrap_or(true),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_nodes_are_unique_and_include_a_voter() {
        let valid = "[{ id = 1, address = 'a:1', certificate_file = 'a' },
            { id = 2, address = 'b:1', certificate_file = 'b', voter = false }]";
        let roles =
            ListedNodes::parse(valid).map(|it| Vec::from_iter(it.0.iter().map(|n| n.voter)));
        assert_eq!(roles, Some(vec![true, false]));
        assert_eq!(ListedNodes::parse("[]"), Some(ListedNodes(Vec::new())));
        for (from, to) in [
            ("id = 2", "id = 1"),
            ("id = 2", "id = 0"),
            ("b:1", "a:1"),
            ("b:1", "b"),
            ("b:1", "0.0.0.0:1"),
            ("'b',", "'',"),
            ("'a' }", "'a', voter = false }"),
            ("voter", "votes"),
        ] {
            assert_eq!(ListedNodes::parse(&valid.replace(from, to)), None, "{to}");
        }
    }
}
