// The resources that the caller may connect an application to.

import { Text } from "@mantine/core";
import type { Schema } from "../api/client";
import { EVERY } from "../api/hooks";
import { Snippet } from "../ui/copy";
import { Nothing } from "../ui/empty";
import { count } from "../ui/format";
import { Pages } from "../ui/list";
import { Panel, Row, Rows } from "../ui/page";
import { Untrusted, UntrustedLink, visible } from "../ui/untrusted";

const RESOURCES_PER_PAGE = 10;

function Resource({ resource }: { resource: Schema<"MyResource"> }) {
  const { name, identifier, documentation, tool_count, needs_account } = resource;
  return (
    <div className="own-resource">
      <div>
        <b>
          <Untrusted text={name} />
        </b>
        {tool_count !== null && <span className="dimmed"> · {count(tool_count, "tool")}</span>}
      </div>
      <Snippet code={identifier} label={`the URL of ${visible(name)}`} />
      {needs_account && (
        <Text c="dimmed" size="xs">
          You will also sign in to your own account there.
        </Text>
      )}
      {documentation && (
        <Text c="dimmed" size="xs">
          Documentation: <UntrustedLink url={documentation} />
        </Text>
      )}
    </div>
  );
}

export function OwnResources() {
  return (
    <Panel
      title="Resources you can connect to"
      description="Add an MCP server's URL to an application such as Claude, then sign in."
    >
      <Pages
        path="/v1/me/resources"
        what="resources"
        size={RESOURCES_PER_PAGE}
        every={EVERY.seldom}
        empty={<Nothing>None yet. An admin can give you access to one.</Nothing>}
      >
        {(resources) => (
          <Rows>
            {resources.map((resource) => (
              <Row key={resource.id}>
                <Resource resource={resource} />
              </Row>
            ))}
          </Rows>
        )}
      </Pages>
    </Panel>
  );
}
