//! Logs the command that an operator must run to admit a new node.

use authrai_cluster::WaitingNode;
use tracing::warn;

/// Logs the command that admits `node`. `is_listed` says whether `founding.members` names it.
pub(super) fn announce(node: &WaitingNode, is_listed: bool) {
    let id = node.id;
    if !node.replaces {
        let command = command(node);
        warn!(
            "this node waits until an operator admits it, and then continues by itself. Run on any \
             member: {command}"
        );
        return;
    }

    let certificate = if is_listed {
        String::new()
    } else {
        format!(" --fingerprint {}", hex::encode(node.fingerprint))
    };
    warn!(
        "this node is empty, but the cluster knows node {id} by another data directory. Check \
         node_id and data_dir. If the disk was lost, this node continues once an operator runs: \
         authrai cluster replace {id}{certificate}"
    );
}

fn command(node: &WaitingNode) -> String {
    let fingerprint = hex::encode(node.fingerprint);
    let role = if node.voter { "voter" } else { "learner" };
    format!(
        "authrai cluster admit {} --fingerprint {fingerprint} --directory {:016x} --role {role}",
        node.id, node.directory
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_names_the_certificate_and_the_directory() {
        let address = "10.0.0.2:7600".to_owned();
        let node = WaitingNode {
            id: 2,
            address,
            directory: 10,
            fingerprint: [0xab; 32],
            voter: true,
            replaces: false,
        };
        let fingerprint = "ab".repeat(32);
        let expected = format!(
            "authrai cluster admit 2 --fingerprint {fingerprint} --directory 000000000000000a \
             --role voter"
        );
        assert_eq!(command(&node), expected);
    }
}
