// Agents: register, find, pause and revoke them.

import { useState } from "react";
import type { Action, Schema } from "../api";
import { ActionForm } from "../form";
import { PagedTable } from "../list";
import { ActionButton, Opener, Page, Secret, Status, Time } from "../ui";
import { visible } from "../untrusted";

type Agent = Schema<"Agent">;
type Found = "active" | "paused" | "revoked";

export function Agents() {
  const [name, setName] = useState("");
  const [status, setStatus] = useState<Found | "">("");
  const [secret, setSecret] = useState<string | null>(null);
  const [revoked, setRevoked] = useState<string | null>(null);
  const filters = { name: name || undefined, status: status || undefined };
  return (
    <Page title="Agents" actions={<Register done={setSecret} />}>
      {secret && <Secret label="The agent's secret key, with which it signs requests." value={secret} />}
      {revoked && (
        <p role="status" className="notice">
          {revoked}
        </p>
      )}
      <search className="filters">
        <label>
          Name begins with <input type="search" value={name} onChange={(event) => setName(event.target.value)} />
        </label>
        <label>
          Status{" "}
          <select value={status} onChange={(event) => setStatus(event.target.value as Found | "")}>
            <option value="">any</option>
            <option>active</option>
            <option>paused</option>
            <option>revoked</option>
          </select>
        </label>
      </search>
      <PagedTable<Agent>
        caption="Agents"
        queryKey={["agents", filters]}
        page={(page) => (api) => api.GET("/v1/agents", { params: { query: { ...filters, ...page } } })}
        id={(agent) => agent.id}
        empty="No agent. Register one to issue tokens to it."
        columns={[
          ["Name", (agent) => agent.name],
          ["Owner", (agent) => agent.owner],
          ["Status", (agent) => <Status value={agent.status} />],
          ["Registered", (agent) => <Time at={agent.created_at} />],
          ["Id", (agent) => <code>{agent.id}</code>],
          ["Actions", (agent) => agent.status !== "revoked" && <Actions agent={agent} told={setRevoked} />],
        ]}
      />
    </Page>
  );
}

function Register({ done }: { done: (secret: string | null) => void }) {
  return (
    <Opener label="Register agent" title="Register an agent" primary>
      {(close) => (
        <ActionForm
          fields={[
            { name: "name", label: "Name", required: true },
            { name: "owner", label: "Owner", required: true, hint: "The person or team that answers for the agent." },
            { name: "description", label: "Description", kind: "lines" },
          ]}
          submit="Register"
          action={({ name = "", owner = "", description }) =>
            (api) =>
              api.POST("/v1/agents", { body: { name, owner, description } })
            }
          done={(agent) => {
            done("secret_key" in agent ? String(agent.secret_key) : null);
            close();
          }}
        />
      )}
    </Opener>
  );
}

function Actions({ agent, told }: { agent: Agent; told: (message: string) => void }) {
  const params = { path: { id: agent.id } };
  const status = agent.status === "active" ? "paused" : "active";
  // The API answers once no node accepts the agent's tokens, so the answer ends the measurement.
  const revoke: Action<{ tokens: number; ms: number }> = async (api) => {
    const start = performance.now();
    const { data, error, response } = await api.DELETE("/v1/agents/{id}", { params });
    const ms = Math.round(performance.now() - start);
    return { data: data && { tokens: data.tokens_invalidated, ms }, error, response };
  };
  return (
    <div className="actions">
      <ActionButton
        label={status === "paused" ? "Pause" : "Activate"}
        about={agent.name}
        action={(api) => api.PATCH("/v1/agents/{id}", { params, body: { status } })}
      />
      <ActionButton
        label="Revoke"
        about={agent.name}
        danger
        confirm="All its tokens end at once, on every node. This cannot be undone."
        action={revoke}
        done={({ tokens, ms }) =>
          told(
            `${visible(agent.name)} is revoked, with ${tokens} tokens. No node has accepted them since ${ms} ms after the click.`,
          )
        }
      />
    </div>
  );
}
