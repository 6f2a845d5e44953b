// How an agent proves who it is: its own keys, and the workloads that can act as it.

import { Button, Text } from "@mantine/core";
import { useForm } from "@mantine/form";
import type { Schema } from "../api/client";
import { word } from "../ui/format";
import { useCan, useIdentity } from "../api/session";
import { ActionMenu, confirm } from "../ui/actions";
import { Id, Snippet } from "../ui/copy";
import { Nothing } from "../ui/empty";
import { type Pairs, PairsField } from "../ui/fields";
import { ApiForm, closeDialog, openDialog } from "../ui/form";
import { count } from "../ui/format";
import { List } from "../ui/list";
import { Name } from "../ui/name";
import { Facts, Panel } from "../ui/page";
import { Picker } from "../ui/picker";
import { Scopes } from "../ui/status";
import { Time } from "../ui/time";
import { showSecretKey } from "./create";
import type { Agent } from "./fields";

export function Credentials({ agent }: { agent: Agent }) {
  const { id, jwks, redirect_uris, client_metadata_url } = agent;
  const { issuer } = useIdentity();
  const mayChange = useCan()("agents:write") && agent.status !== "revoked";
  const button = (label: string, onClick: () => void) =>
    mayChange && (
      <Button variant="default" size="xs" onClick={onClick}>
        {label}
      </Button>
    );
  const scope = agent.allowed_scope?.[0]?.replace("*", "read") ?? "files.read";
  return (
    <>
      <Panel title="Keys" action={button("Replace the secret key…", () => rotateKey(agent))}>
        <Facts
          facts={{
            "Client id": <Id id={id} />,
            "Public key": <Id id={agent.public_key} />,
            "Further keys": jwks && count(jwks.keys.length, "public key"),
            Signature: agent.require_signature ? "It must sign its token requests." : "Not required",
            "Public client": agent.public_client && "It uses its codes and refresh tokens without a credential.",
            "Redirect addresses": redirect_uris.length > 0 && <Scopes scopes={redirect_uris} />,
            "Metadata document": client_metadata_url && <Scopes scopes={[client_metadata_url]} />,
          }}
        />
      </Panel>
      <Panel
        title="Workloads"
        description="A workload whose platform vouches for it gets tokens as this agent, without any secret."
        action={button("Add a workload…", () => addWorkload({ agent_id: id }))}
      >
        <List
          path="/v1/agents/{id}/identities"
          params={{ path: { id } }}
          what="workloads"
          empty={<Nothing>No workload can act as this agent.</Nothing>}
          columns={[
            { title: "Trusted issuer", cell: (it) => <Name id={it.trusted_issuer_id} /> },
            { title: "Claims", cell: (it) => <Scopes scopes={claimsOf(it)} /> },
            { title: "Added", end: true, cell: (it) => <Time at={it.created_at} /> },
            {
              title: "",
              cell: (it) => (
                <ActionMenu
                  of="the workload"
                  inRow
                  json={it}
                  items={[mayChange && { label: "Remove…", danger: true, onClick: () => remove(it) }]}
                />
              ),
            },
          ]}
        />
      </Panel>
      {!agent.public_client && (
        <Panel title="Get a token as this agent">
          <Snippet
            label="the token request"
            code={`curl ${word(`${issuer}/oauth/token`)} -u "${id}:$AGENT_SECRET" \\\n  -d grant_type=client_credentials --data-urlencode ${word(`scope=${scope}`)}`}
          />
        </Panel>
      )}
    </>
  );
}

const claimsOf = ({ claims }: Schema<"AgentIdentity">) => Object.entries(claims).map((pair) => pair.join(" = "));

const rotateKey = ({ id }: Agent) =>
  confirm({
    title: "Replace the secret key?",
    body: (
      <Text>
        The present key stops working at once, so the agent gets no token until it has the new one. Its tokens stay
        valid.
      </Text>
    ),
    label: "Replace the key",
    action: (api) => api.POST("/v1/agents/{id}/rotate-key", { params: { path: { id } } }),
    report: () => "The key is replaced.",
    onDone: showSecretKey,
  });

const remove = (identity: Schema<"AgentIdentity">) =>
  confirm({
    title: "Remove this workload?",
    body: (
      <Text>
        Workloads with <Scopes scopes={claimsOf(identity)} /> no longer get tokens as this agent. Those that they have
        stay valid.
      </Text>
    ),
    label: "Remove workload",
    action: (api) =>
      api.DELETE("/v1/agents/{id}/identities/{identity_id}", {
        params: { path: { id: identity.agent_id, identity_id: identity.id } },
      }),
    report: () => "The workload is removed.",
  });

type Known = { agent_id?: string; trusted_issuer_id?: string };

/** Opens the form for a workload, which asks only for what is not `known`. */
export const addWorkload = (known: Known) =>
  openDialog("Add a workload", <IdentityForm known={known} />, { size: "lg" });

function IdentityForm({ known }: { known: Known }) {
  const form = useForm({
    initialValues: { agent_id: "", trusted_issuer_id: "", claims: [["sub", ""]] as Pairs, ...known },
    validate: {
      agent_id: (id) => (id ? null : "Choose an agent."),
      trusted_issuer_id: (id) => (id ? null : "Choose a trusted issuer. Add one first if there is none."),
    },
  });
  return (
    <ApiForm
      form={form}
      submit="Add workload"
      onDone={closeDialog}
      action={({ agent_id: id, trusted_issuer_id, claims }) =>
        (api) =>
          api.POST("/v1/agents/{id}/identities", {
            params: { path: { id } },
            body: { trusted_issuer_id, claims: Object.fromEntries(claims) },
          })
        }
    >
      {!known.agent_id && <Picker kind="agent" label="Agent" {...form.getInputProps("agent_id")} />}
      {!known.trusted_issuer_id && (
        <Picker kind="trusted_issuer" label="Trusted issuer" {...form.getInputProps("trusted_issuer_id")} />
      )}
      <PairsField
        label="Claims"
        description="The workload's token must have all of them, such as sub = system:serviceaccount:prod:mailer."
        {...form.getInputProps("claims")}
      />
    </ApiForm>
  );
}
