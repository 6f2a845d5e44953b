// The grant list.

import { Button } from "@mantine/core";
import { IconLink } from "@tabler/icons-react";
import { createFileRoute, Link } from "@tanstack/react-router";
import { useCan } from "../api/session";
import { GrantList } from "../grants/list";
import { Empty, Nothing } from "../ui/empty";
import { Filters, ObjectFilter } from "../ui/filters";
import { Page } from "../ui/page";

export const Route = createFileRoute("/grants/")({ component: Grants });

function Grants() {
  const { person_id, agent_id, resource_id } = Route.useSearch();
  const can = useCan();
  const first = (
    <Empty
      icon={IconLink}
      guide="connect-mcp-hosts"
      title="No grants yet"
      action={
        can("resources:read") && (
          <Button component={Link} to="/mcp">
            Connect a host
          </Button>
        )
      }
      snippet={`claude mcp add --transport http files https://files.example.com/mcp\n# People sign in at ${location.origin}`}
    >
      A person adds your MCP server to a host such as Claude, signs in and clicks Allow. There are no secrets to copy.
    </Empty>
  );
  return (
    <Page
      title="Grants"
      description="A grant is a person's consent for a host, such as Claude, to use one resource on their behalf."
    >
      <Filters>
        {can("people:read") && <ObjectFilter param="person_id" label="Person" kind="person" />}
        {can("agents:read") && <ObjectFilter param="agent_id" label="Host agent" kind="agent" />}
        {can("resources:read") && <ObjectFilter param="resource_id" label="Resource" kind="resource" />}
      </Filters>
      <GrantList
        query={{ person_id, agent_id, resource_id }}
        empty={person_id || agent_id || resource_id ? <Nothing>No grants match these filters.</Nothing> : first}
      />
    </Page>
  );
}
