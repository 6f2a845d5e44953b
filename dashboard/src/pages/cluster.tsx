// The cluster, for operators: its members, the nodes that wait to join, and its keys.

import { useQuery } from "@tanstack/react-query";
import { type Schema, send } from "../api";
import { PagedTable } from "../list";
import { ActionButton, Page, Result, Status, Table, Time } from "../ui";

type Member = Schema<"ClusterMember">;
type SigningKey = Schema<"SigningKey">;

export function Cluster() {
  const query = useQuery({
    queryKey: ["cluster"],
    queryFn: () => send((api) => api.GET("/v1/cluster")),
    refetchInterval: 2_000,
  });
  return (
    <Page title="Cluster">
      <Result of={query}>
        {(cluster) => (
          <>
            <p>
              Term {cluster.term}, leader {cluster.leader ?? "none"}, version {cluster.version}
            </p>
            {cluster.node.not_ready_detail && <p className="notice">{cluster.node.not_ready_detail}</p>}
            <Table<Member>
              caption="Members"
              rows={cluster.members}
              id={(member) => String(member.id)}
              empty="No member."
              columns={[
                ["Node", (member) => member.id],
                ["Role", (member) => <Status value={member.role ?? "unreachable"} />],
                ["Vote", (member) => (member.voter ? "yes" : "no")],
                ["Applied", (member) => member.applied_index?.toLocaleString() ?? "–"],
                ["Lag", (member) => member.lag ?? "–"],
                ["Lease", (member) => (member.lease_left_ms === null ? "–" : `${member.lease_left_ms} ms`)],
                ["Address", (member) => member.address || "–"],
                ["State", (member) => member.not_ready ?? member.lease_refused ?? "ready"],
                ["Actions", (member) => <MemberActions member={member} isLeader={member.id === cluster.leader} />],
              ]}
            />
            <h2>Nodes that wait to join</h2>
            <Waiting nodes={cluster.waiting} />
          </>
        )}
      </Result>
      <h2>Signing keys</h2>
      <PagedTable<SigningKey>
        caption="Signing keys"
        queryKey={["signing-keys"]}
        page={(query) => (api) => api.GET("/v1/cluster/keys", { params: { query } })}
        id={(key) => key.kid}
        empty="No signing key."
        columns={[
          ["Key", (key) => <code>{key.kid}</code>],
          ["Node", (key) => key.node_id],
          ["Status", (key) => <Status value={key.status} />],
          ["Created", (key) => <Time at={key.created_at} />],
          [
            "Actions",
            (key) =>
              key.status !== "revoked" && (
                <ActionButton
                  label="Revoke"
                  about={key.kid}
                  danger
                  confirm="Every token that this key has signed ends at once."
                  action={(api) => api.POST("/v1/cluster/keys/{kid}/revoke", { params: { path: { kid: key.kid } } })}
                />
              ),
          ],
        ]}
      />
    </Page>
  );
}

function MemberActions({ member, isLeader }: { member: Member; isLeader: boolean }) {
  if (isLeader) return <>leader</>;
  return (
    <div className="actions">
      {member.voter && (
        <ActionButton
          label="Make leader"
          about={`node ${member.id}`}
          action={(api) => api.POST("/v1/cluster/leader", { body: { node_id: member.id } })}
        />
      )}
      <ActionButton
        label="Remove"
        about={`node ${member.id}`}
        danger
        confirm="The node leaves the cluster. Its id cannot be used again."
        action={(api) => api.DELETE("/v1/cluster/nodes/{id}", { params: { path: { id: member.id } } })}
      />
    </div>
  );
}

function Waiting({ nodes }: { nodes: Schema<"Cluster">["waiting"] }) {
  return (
    <Table
      caption="Nodes that wait to join"
      rows={nodes}
      id={(node) => `${node.id} ${node.directory}`}
      empty="No node waits."
      columns={[
        ["Node", (node) => node.id],
        ["Address", (node) => node.address],
        ["Fingerprint", (node) => <code>{node.fingerprint}</code>],
        [
          "Actions",
          (node) => (
            <ActionButton
              label="Admit"
              about={`node ${node.id}`}
              confirm="Compare the fingerprint with the one that the node has printed."
              action={(api) =>
                api.POST("/v1/cluster/nodes", {
                  body: { node_id: node.id, fingerprint: node.fingerprint, directory: node.directory, role: node.role },
                })
              }
            />
          ),
        ],
      ]}
    />
  );
}
