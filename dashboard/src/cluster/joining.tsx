// Nodes waiting to join the cluster, and the form that admits them.

import { Button, Code, NumberInput, Radio, Stack, Text, TextInput } from "@mantine/core";
import { useForm } from "@mantine/form";
import type { Schema } from "../api/client";
import { ActionMenu, confirm } from "../ui/actions";
import { Id } from "../ui/copy";
import { Untrusted } from "../ui/untrusted";
import { ApiForm, closeDialog, openDialog, notify } from "../ui/form";
import { Panel, Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import type { Cluster } from "./actions";

type Candidate = Schema<"ClusterAdmitted">;

/** Admits a waiting node or, without `node`, one that will join later. */
export const admitNode = (node?: Candidate) =>
  openDialog(node ? `Admit node ${node.id}` : "Admit a node", <AdmitForm node={node} />, { size: "lg" });

function AdmitForm({ node }: { node?: Candidate }) {
  const form = useForm({
    initialValues: {
      node_id: node?.id ?? ("" as const),
      fingerprint: node?.fingerprint ?? "",
      directory: node?.directory ?? "",
      role: node?.role ?? "voter",
    },
  });
  const printed = { required: true, readOnly: node !== undefined, spellCheck: false, classNames: { input: "mono" } };
  return (
    <ApiForm
      form={form}
      submit="Admit node"
      action={(values) => (api) =>
        api.POST("/v1/cluster/nodes", { body: { ...values, node_id: Number(values.node_id) } })
      }
      onDone={({ node_id }) => {
        closeDialog();
        notify(`Node ${node_id} was admitted. It takes on its role once it has caught up.`);
      }}
    >
      <Text>
        {node ? "Compare both values with the ones the node printed" : "Enter the values the node printed"}, because
        another machine could present a certificate for the same ID.
      </Text>
      {!node && (
        <NumberInput
          label="Node ID"
          required
          min={1}
          allowDecimal={false}
          hideControls
          {...form.getInputProps("node_id")}
        />
      )}
      <TextInput label="Certificate fingerprint" {...printed} {...form.getInputProps("fingerprint")} />
      <TextInput label="Data directory ID" {...printed} {...form.getInputProps("directory")} />
      <Radio.Group label="Role" description="Must match the certificate." {...form.getInputProps("role")}>
        <Stack gap="xs">
          <Radio value="voter" label="Voter" description="Counts toward quorum and receives the key file." />
          <Radio value="learner" label="Learner" description="Verifies tokens but does not vote." />
        </Stack>
      </Radio.Group>
    </ApiForm>
  );
}

const withdraw = (id: number) =>
  confirm({
    title: `Withdraw the admission of node ${id}?`,
    body: "The node can no longer join. If it is already a member, it is removed permanently.",
    label: "Withdraw",
    action: (api) => api.DELETE("/v1/cluster/nodes/{id}", { params: { path: { id } } }),
    report: () => "Admission withdrawn.",
  });

export function Joining({ cluster: { waiting, admitted, members } }: { cluster: Cluster }) {
  if (!waiting.length && !admitted.length) return null;
  return (
    <Panel title="Joining nodes">
      <Rows>
        {waiting.map((node) => (
          <Row
            key={`${node.id} ${node.directory} ${node.fingerprint}`}
            before={<Status status="waiting" />}
            after={
              !node.replaces && (
                <Button
                  size="compact-sm"
                  variant="default"
                  aria-label={`Admit node ${node.id}`}
                  onClick={() => admitNode(node)}
                >
                  Admit…
                </Button>
              )
            }
          >
            <b>Node {node.id}</b> at <Untrusted text={node.address} most={80} />{" "}
            {node.replaces ? (
              <>
                has a new, empty data directory. If it lost its disk, run <Code>authrai cluster replace {node.id}</Code>
                {!node.listed && " with the --fingerprint from that node's log"}
              </>
            ) : members.some(({ id }) => id === node.id) ? (
              "is a learner that asks for a vote and the key file. Admit it only if you mean to promote it"
            ) : (
              <>
                wants to join as a {node.role}, with certificate <Id id={node.fingerprint} />
              </>
            )}
          </Row>
        ))}
        {admitted.map((node) => (
          <Row
            key={node.id}
            before={<Status status="admitted" />}
            after={
              <ActionMenu
                of={`the admission of node ${node.id}`}
                inRow
                json={node}
                items={[{ label: "Withdraw…", danger: true, onClick: () => withdraw(node.id) }]}
              />
            }
          >
            <b>Node {node.id}</b> becomes a {node.role} once it has joined and caught up
          </Row>
        ))}
      </Rows>
    </Panel>
  );
}
