//! Formats the output of `authrai cluster status`.

use authrai_cli::{
    model::{
        AuditGap, Cluster, ClusterCapacity, ClusterMember, ClusterNode, ClusterWaiting, NodeRole,
        Restored,
    },
    output::counted,
    remote::or_dash,
};
use authrai_text::untrusted::word;

/// Returns a table of the members, followed by anything that needs the operator's attention.
pub fn render(cluster: &Cluster) -> String {
    let Cluster { term, version, node, .. } = cluster;
    let cluster_id = word(&cluster.cluster_id);
    let leader = number_or_dash(cluster.leader);
    let mut out =
        format!("cluster {cluster_id}, term {term}, leader {leader}, version {version}\n\n");
    if !node.may_serve {
        out.push_str(
            "This node has no lease, so no quorum confirms this status. It may be out of date.\n\n",
        );
    }

    out += &members_table(&cluster.members);
    out += &capacity_line(&cluster.capacity);

    if let Some(version) = cluster.version_available {
        out += &format!(
            "\nevery member supports version {version}; run `authrai cluster raise-version` to \
             activate its rules and limits\n"
        );
    }
    out += &node_warnings(node);
    for waiting in &cluster.waiting {
        out += &admission_hint(waiting, &cluster.members);
    }
    if let Some(restored) = &cluster.restored {
        out += &restore_line(restored);
    }

    out
}

/// Formats counts as in `1 API key, 2 agents, 0 trust anchors`.
pub fn credential_counts(api_keys: u64, agents: u64, trust_anchors: u64) -> String {
    let api_keys = counted(api_keys, "API key");
    let agents = counted(agents, "agent");
    let trust_anchors = counted(trust_anchors, "trust anchor");
    format!("{api_keys}, {agents}, {trust_anchors}")
}

fn restore_line(restored: &Restored) -> String {
    let restored_at = word(&restored.restored_at);
    let backup_made_at = word(&restored.backup_made_at);
    let suspended = credential_counts(
        restored.suspended_api_keys,
        restored.suspended_agents,
        restored.suspended_trust_anchors,
    );

    format!("\nrestored {restored_at} from a backup of {backup_made_at}; suspended: {suspended}\n")
}

fn number_or_dash(number: Option<u64>) -> String {
    match number {
        Some(number) => number.to_string(),
        None => "-".to_owned(),
    }
}

fn members_table(members: &[ClusterMember]) -> String {
    let mut table = row(["node", "role", "vote", "applied", "lag", "lease ms", "address"]);
    for member in members {
        table += &row([
            &member.id.to_string(),
            &or_dash(member.role.as_ref().map(NodeRole::as_str)),
            if member.voter { "yes" } else { "no" },
            &number_or_dash(member.applied_index),
            &number_or_dash(member.lag),
            &number_or_dash(member.lease_left_ms),
            &word(&member.address),
        ]);

        if let Some(reason) = &member.not_ready {
            table += &format!("{:>5}  not ready: {}\n", "", reason.as_str());
        }
        if let Some(reason) = &member.lease_rejected {
            table += &format!("{:>5}  no lease: {}\n", "", reason.as_str());
        }
    }
    table
}

fn row([id, role, vote, applied, lag, lease, address]: [&str; 7]) -> String {
    format!("{id:>5}  {role:<10} {vote:<6} {applied:>10} {lag:>8} {lease:>9}  {address}\n")
}

fn capacity_line(capacity: &ClusterCapacity) -> String {
    let used = capacity.memory_used_bytes >> 20;
    let mut line = format!("\ncapacity: records use {used} of {} MiB", capacity.memory_bytes >> 20);

    if capacity.disks_full {
        line += "; the disks are almost full";
    } else if let Some(limit) = capacity.disk_bytes_per_day {
        let used = capacity.disk_bytes_today >> 20;
        line += &format!(", and today's events {used} of {} MiB", limit >> 20);
    }
    line + "\n"
}

fn node_warnings(node: &ClusterNode) -> String {
    let id = node.id;
    let mut out = String::new();
    if let Some(detail) = &node.not_ready_detail {
        out += &format!("\nnode {id}: {detail}\n");
    }

    if !node.audit_gaps.is_empty() {
        out += &format!(
            "\nnode {id} has gaps in its audit log; see docs/runbooks/damaged-store.md:\n"
        );
    }
    for AuditGap { organization_id, environment, first_seq, last_seq } in &node.audit_gaps {
        let organization_id = word(organization_id);
        let environment = word(environment.as_str());
        out +=
            &format!("  events {first_seq} to {last_seq} of {organization_id} ({environment})\n");
    }

    for member in &node.set_back {
        out += &format!(
            "\nnode {member} has lost log entries that it had acknowledged. Unless it reports \
             `being_filled`, it is running on an old copy of its data directory: restart it with \
             an empty one, and run `authrai cluster replace`.\n"
        );
    }
    out
}

/// Describes a waiting node, and gives the command that lets it in.
fn admission_hint(node: &ClusterWaiting, members: &[ClusterMember]) -> String {
    let id = node.id;
    let address = word(&node.address);
    let fingerprint = word(&node.fingerprint);
    let directory = word(&node.directory);
    let role = word(node.role.as_str());

    if node.replaces {
        let (check, flag) = if node.listed {
            ("", String::new())
        } else {
            (" and printed the same command", format!(" --fingerprint {fingerprint}"))
        };
        return format!(
            "\nnode {id} at {address} has a new, empty data directory. If it lost its \
             disk{check}, run:\n  authrai cluster replace {id}{flag}\n"
        );
    }

    let request = if members.iter().any(|member| member.id == node.id) {
        "is a learner that asks for a vote and the key file. If you mean to promote it"
    } else {
        "is waiting to be admitted. If the node printed the same values"
    };
    format!(
        "\nnode {id} at {address} {request}, run:\n  authrai cluster admit {id} --fingerprint \
         {fingerprint} --directory {directory} --role {role}\n"
    )
}
