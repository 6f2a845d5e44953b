// A guide to protecting an MCP server and connecting a host, filled in with this organization's values.

import { Button, Group, Text } from "@mantine/core";
import { IconCheck } from "@tabler/icons-react";
import { createFileRoute } from "@tanstack/react-router";
import { useGet } from "../api/hooks";
import { GatewaySteps } from "../mcp/gateway";
import { EXAMPLE, hosts } from "../mcp/snippets";
import { Connect, Protect, SignIn, Step } from "../mcp/steps";
import { registerResource, type Resource, useCanDefineResources } from "../resources/form";
import { AllowedPeople } from "../resources/people";
import { Untrusted } from "../ui/untrusted";
import { Loaded } from "../ui/loaded";
import { Name } from "../ui/name";
import { Columns, Facts, Page, Panel, Row, Rows } from "../ui/page";
import { useParam } from "../ui/params";
import { Picker } from "../ui/picker";
import { Scopes } from "../ui/status";
import { Variants } from "../ui/variants";

export const Route = createFileRoute("/mcp")({ component: Guide });

function Guide() {
  return (
    <Page
      title="Connect MCP"
      description="Protect an MCP server and connect Claude to it. The snippets are filled in with your values."
    >
      <Columns aside={<Outcome />}>
        <Variants
          param="server"
          label="Who wrote the server"
          variants={{ "My own server": <OwnServer />, "Third-party server": <GatewaySteps /> }}
        />
      </Columns>
    </Page>
  );
}

function OwnServer() {
  const [id] = useParam("resource");
  const chosen = useGet("/v1/resources/{id}", { path: { id: id ?? "" } }, { enabled: Boolean(id) });
  const newest = useGet("/v1/resources", { query: { limit: 100 } }, { enabled: !id });
  return id ? (
    <Loaded query={chosen} what="the resource" height={320}>
      {(resource) => <Steps resource={resource} />}
    </Loaded>
  ) : (
    <Loaded query={newest} what="the resources" height={320}>
      {({ data }) => <Steps resource={data.find(({ identifier }) => identifier.includes("mcp")) ?? data[0]} />}
    </Loaded>
  );
}

function Steps({ resource }: { resource?: Resource }) {
  return (
    <>
      <Register resource={resource} />
      <Protect resource={resource} />
      <SignIn />
      <Connect resource={resource} hosts={hosts(resource ?? EXAMPLE)} />
    </>
  );
}

const OUTCOMES = [
  "People sign in and give consent in their browser. There are no secrets to copy.",
  "Tokens work only on your server, and only for the scopes the person allowed.",
  "Your policies apply to every token, and the audit log records which host got it and for whom.",
  "You or the person can revoke a grant, and the host's next request fails.",
];

const Outcome = () => (
  <Panel title="What you get">
    <Rows>
      {OUTCOMES.map((text) => (
        <Row key={text} before={<IconCheck size={16} color="var(--good)" aria-hidden />}>
          {text}
        </Row>
      ))}
    </Rows>
  </Panel>
);

function Register({ resource }: { resource?: Resource }) {
  const [, choose] = useParam("resource");
  return (
    <Step
      title="1. Register your server"
      isDone={Boolean(resource)}
      description="This tells hosts and people which scopes it offers."
    >
      <Group gap="xs">
        {resource && (
          <Picker
            kind="resource"
            aria-label="Resource"
            w={260}
            allowDeselect={false}
            value={resource.id}
            onChange={choose}
          />
        )}
        {useCanDefineResources() && (
          <Button variant={resource ? "default" : "filled"} onClick={() => registerResource(({ id }) => choose(id))}>
            Register {resource ? "another" : "a"} server
          </Button>
        )}
      </Group>
      {resource ? (
        <Facts
          facts={{
            Resource: <Name id={resource.id} name={resource.name} />,
            URL: <Untrusted text={resource.identifier} />,
            Scopes: <Scopes scopes={resource.scopes.map(({ name }) => name)} most={8} />,
            "Allowed people": <AllowedPeople allowed={resource.allowed_people} />,
          }}
        />
      ) : (
        <Text c="dimmed">Until you do, the steps below use a local example.</Text>
      )}
      {resource?.allowed_people === null && (
        <Text role="note" className="danger">
          No one can connect a host yet. Edit <Name id={resource.id} name={resource.name} /> and choose its allowed
          people.
        </Text>
      )}
    </Step>
  );
}
