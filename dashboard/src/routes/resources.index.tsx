// The resource list.

import { Button } from "@mantine/core";
import { IconServer } from "@tabler/icons-react";
import { createFileRoute, useNavigate } from "@tanstack/react-router";
import { ResourceMenu } from "../resources/actions";
import { registerResource, type Resource, useCanDefineResources } from "../resources/form";
import { useCounts } from "../stats/stats";
import { curl, Empty } from "../ui/empty";
import { Untrusted } from "../ui/untrusted";
import { type Column, Lead, List } from "../ui/list";
import { Name } from "../ui/name";
import { Page } from "../ui/page";
import { Scopes } from "../ui/status";
import { Time } from "../ui/time";

export const Route = createFileRoute("/resources/")({ component: Resources });

const FIRST = { name: "Files", identifier: "https://files.example.com/mcp", scopes: [{ name: "files.read" }] };

function Resources() {
  const navigate = useNavigate();
  const register = () => registerResource(({ id }) => navigate({ to: "/resources/$id", params: { id } }));

  const issued = useCounts("resource", "issued");
  const columns: (Column<Resource> | false)[] = [
    {
      title: "Resource",
      cell: (resource) => (
        <Lead mark={<IconServer />} detail={<Untrusted text={resource.identifier} most={80} />}>
          <Name id={resource.id} name={resource.name} />
        </Lead>
      ),
    },
    { title: "Scopes", cell: (resource) => <Scopes scopes={resource.scopes.map(({ name }) => name)} most={4} /> },
    issued && { title: "Tokens, 7 days", end: true, cell: (resource) => issued.of(resource.id) },
    { title: "Registered", end: true, cell: (resource) => <Time at={resource.created_at} /> },
    { title: "", cell: (resource) => <ResourceMenu resource={resource} inRow /> },
  ];

  const action = useCanDefineResources() && <Button onClick={register}>Register a resource</Button>;
  return (
    <Page
      title="Resources"
      description="The APIs and MCP servers that accept tokens, and their scopes."
      actions={action}
    >
      <List
        path="/v1/resources"
        what="resources"
        columns={columns}
        empty={
          <Empty
            icon={IconServer}
            guide="gateway-mcp"
            title="No resources yet"
            action={action}
            snippet={curl("/v1/resources", FIRST)}
          >
            Register a resource to show its name in logs, limit clients to its scopes, and let people connect hosts to
            it.
          </Empty>
        }
      />
    </Page>
  );
}
