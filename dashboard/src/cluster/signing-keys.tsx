// The keys with which the nodes sign tokens, and the key that signs the checkpoints of the audit log.

import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { Schema } from "../api/client";
import { logKeys } from "../audit/log";
import { ActionMenu, confirm, Guarantee } from "../ui/actions";
import { Id, Snippet } from "../ui/copy";
import { Nothing } from "../ui/empty";
import { type Column, List } from "../ui/list";
import { Loaded } from "../ui/loaded";
import { Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Time } from "../ui/time";

type SigningKey = Schema<"SigningKey">;

const revoke = ({ kid, node_id }: SigningKey) =>
  confirm({
    title: `Revoke this key of node ${node_id}?`,
    body: "Every token that the key has signed ends, in all organisations. Do this if the key has leaked. Otherwise rotate it, which ends no token.",
    label: "Revoke key",
    action: (api) => api.POST("/v1/cluster/keys/{kid}/revoke", { params: { path: { kid } } }),
    report: () => <Guarantee>The key is revoked, with every token that it has signed.</Guarantee>,
  });

const rotate = () =>
  confirm({
    title: "Rotate the signing key?",
    body: "The node that answers you signs with a new key. The tokens of its old key stay valid until they expire.",
    label: "Rotate",
    isHarmless: true,
    action: (api) => api.POST("/v1/cluster/keys/rotate"),
    report: ({ node_id, kid }) => (
      <>
        Node {node_id} now signs with <Id id={kid} />
      </>
    ),
  });

const COLUMNS: Column<SigningKey>[] = [
  { title: "Key", cell: (it) => <Id id={it.kid} /> },
  { title: "Status", cell: (it) => <Status status={it.status} /> },
  { title: "Node", cell: (it) => it.node_id },
  { title: "Created", end: true, cell: (it) => <Time at={it.created_at} /> },
  {
    title: "Last token ends",
    end: true,
    cell: (it) =>
      (it.revoked_at ?? it.last_token_expires_at) && <Time at={it.revoked_at ?? it.last_token_expires_at} />,
  },
  {
    title: "",
    cell: (it) => (
      <ActionMenu
        of={it.kid}
        inRow
        json={it}
        items={[it.status !== "revoked" && { label: "Revoke…", danger: true, onClick: () => revoke(it) }]}
      />
    ),
  },
];

export function SigningKeys() {
  return (
    <Panel
      title="Signing keys"
      description="Each node signs tokens with a key of its own."
      action={
        <Button size="xs" variant="default" onClick={rotate}>
          Rotate…
        </Button>
      }
    >
      <List
        path="/v1/cluster/keys"
        what="signing keys"
        size={10}
        columns={COLUMNS}
        empty={<Nothing>No node has a signing key yet.</Nothing>}
      />
    </Panel>
  );
}

const rotateLogKey = () =>
  confirm({
    title: "Rotate the key of the audit log?",
    body: "A new key signs the checkpoints. For 90 days the old one signs them too, so that every monitor that runs in this time learns the new key.",
    label: "Rotate",
    isHarmless: true,
    action: (api) => api.POST("/v1/cluster/log-key/rotate"),
    report: ({ keys: [newest] }) => <Snippet label="the new key" code={newest?.verifier_key ?? ""} />,
  });

export function LogKey() {
  return (
    <Panel
      title="Key of the audit log"
      description="Monitors check the checkpoints and receipts of every log with it."
      action={
        <Button size="xs" variant="default" onClick={rotateLogKey}>
          Rotate…
        </Button>
      }
    >
      <Loaded
        query={useQuery({ queryKey: ["log keys"], queryFn: logKeys })}
        what="the key of the audit log"
        height={44}
      >
        {(keys) => <Snippet label="the public key" code={keys.trim()} />}
      </Loaded>
    </Panel>
  );
}
