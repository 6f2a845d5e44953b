// The agent settings form.

import { Box } from "@mantine/core";
import { useState } from "react";
import { ApiForm, changed, notify } from "../ui/form";
import { Panel } from "../ui/page";
import { type Agent, AgentFields, bodyOf, useAgentForm, valuesOf } from "./fields";

export function AgentSettings({ agent }: { agent: Agent }) {
  const [saved, setSaved] = useState(agent);
  const form = useAgentForm(agent);
  const before = bodyOf(valuesOf(saved));
  return (
    <Box maw={720}>
      <Panel title="Settings">
        <ApiForm
          form={form}
          submit="Save"
          action={(values) => (api) => {
            const body = changed(before, bodyOf(values));
            // The API merges metadata and removes keys set to null.
            const removed = Object.fromEntries(Object.keys(before.metadata).map((key) => [key, null]));
            const metadata = body.metadata && { ...removed, ...body.metadata };
            return api.PATCH("/v1/agents/{id}", { params: { path: { id: agent.id } }, body: { ...body, metadata } });
          }}
          onDone={(agent) => {
            setSaved(agent);
            notify("Agent saved.");
          }}
        >
          <AgentFields form={form} />
        </ApiForm>
      </Panel>
    </Box>
  );
}
