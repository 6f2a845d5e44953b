//! The nodes listed in this node's configuration, and their certificates.

use std::collections::BTreeMap;

use authrai_codec::Sha256;

use crate::base::environment::runtime::blocking;
use crate::base::ids::Fingerprint;
use crate::base::roster::SettingsDigest;
use crate::peer::config::{Founding, ListedNode};
use crate::peer::tls::Certified;

/// The listed nodes. Empty if an operator creates the cluster and admits each node.
#[derive(Debug, Clone, Default)]
pub(crate) struct ListedNodes {
    /// Each node, with the certificate that its file held at startup.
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

    /// Returns the node `id`, if it is listed with this certificate. Reads its file again, because
    /// the certificate may have been renewed. An unusable file counts as unchanged.
    pub(crate) fn find(&self, id: u64, certificate: Fingerprint) -> Option<&ListedNode> {
        let (node, at_startup) = self.nodes.get(&id)?;
        let in_file = blocking(|| Certified::read(&node.certificate)).ok();
        let in_file = in_file.filter(|certified| certified.voter == node.voter);

        let listed = in_file.map_or(*at_startup, |certified| certified.fingerprint);
        (listed == certificate).then_some(node)
    }

    /// Returns whether `id` was listed as a voter with this certificate at startup.
    pub(crate) fn had_voter(&self, id: u64, certificate: Fingerprint) -> bool {
        self.nodes.get(&id).is_some_and(|(node, listed)| node.voter && *listed == certificate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::tls::certificate_names;

    #[test]
    fn a_listed_certificate_follows_its_file_within_its_role() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("node-2.pem");
        let issue = |voter| {
            let names = certificate_names(&[1; 16], 2, voter);
            let issued = rcgen::generate_simple_self_signed(names).expect("issued");
            std::fs::write(&path, issued.cert.pem()).expect("writes");
            Sha256::digest(issued.cert.der())
        };
        let old = issue(true);
        let node =
            ListedNode { id: 2, address: "a:1".into(), certificate: path.clone(), voter: true };
        let founding = Founding { nodes: vec![node], ..Founding::default() };
        let listed = ListedNodes::new(&founding, &[(2, old)].into());

        let renewed = issue(true);
        assert!(listed.find(2, renewed).is_some() && listed.find(2, old).is_none());
        assert!(listed.had_voter(2, old), "a renewal does not end the founding");

        let of_learner = issue(false);
        assert!(listed.find(2, of_learner).is_none());
    }
}
