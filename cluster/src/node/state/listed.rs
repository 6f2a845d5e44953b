//! The nodes listed in this node's configuration, and their certificates.

use std::collections::BTreeMap;

use authrai_codec::Sha256;

use crate::base::ids::Fingerprint;
use crate::base::roster::SettingsDigest;
use crate::peer::config::{Founding, ListedNode};

/// The listed nodes. Empty if an operator creates the cluster and admits each node.
#[derive(Debug, Clone, Default)]
pub(crate) struct ListedNodes {
    nodes: BTreeMap<u64, (ListedNode, Fingerprint)>,
    /// A digest of the voters' ids, addresses and certificates, and the application's secrets.
    pub settings: SettingsDigest,
}

impl ListedNodes {
    pub(crate) fn new(founding: &Founding, certificates: &BTreeMap<u64, Fingerprint>) -> Self {
        let mut nodes = BTreeMap::new();
        for node in &founding.nodes {
            if let Some(certificate) = certificates.get(&node.id) {
                nodes.insert(node.id, (node.clone(), *certificate));
            }
        }

        let mut digest = Sha256::new().chain_update(founding.secrets);
        for (node, certificate) in nodes.values().filter(|(node, _)| node.voter) {
            digest.update(certificate);
            digest.update(Sha256::digest(&node.address));
        }
        ListedNodes { nodes, settings: digest.finalize() }
    }

    /// Returns all listed nodes, ordered by id.
    pub(crate) fn all(&self) -> impl Iterator<Item = &ListedNode> {
        self.nodes.values().map(|(node, _)| node)
    }

    /// Returns the node `id`, if it is listed with this certificate.
    pub(crate) fn find(&self, id: u64, certificate: Fingerprint) -> Option<&ListedNode> {
        let (node, listed_certificate) = self.nodes.get(&id)?;
        (*listed_certificate == certificate).then_some(node)
    }
}
