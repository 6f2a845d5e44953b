// The steps of the MCP guide. Each derives its status from server data, and shows none if the caller cannot read that
// data.

import { Button, Code, Group, Stack, Text } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { EVERY, type Query, useGet } from "../api/hooks";
import { useCan, useIdentity } from "../api/session";
import { GrantList } from "../grants/list";
import { invite } from "../people/forms";
import { MissingPermissions } from "../people/missing-permissions";
import { IS_PUBLISHED } from "../published";
import type { Resource } from "../resources/form";
import { variables } from "../resources/snippets";
import { useStats } from "../stats/stats";
import { Snippet } from "../ui/copy";
import { count, totalOf } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Variants } from "../ui/variants";
import { EXAMPLE, type Hosts, python, typescript } from "./snippets";

type StepProps = {
  title: string;
  isDone: boolean | undefined;
  done?: string;
  description: ReactNode;
  children: ReactNode;
};

export function Step({ title, isDone, done = "done", description, children }: StepProps) {
  const badge = isDone !== undefined && <Status status={isDone ? done : "to do"} tone={isDone ? "good" : "waiting"} />;
  return (
    <Panel title={title} badge={badge} description={description}>
      <Stack gap="sm">{children}</Stack>
    </Panel>
  );
}

/** Explains a step's status. Renders nothing if the query is disabled. */
export function Evidence<Data>({
  query,
  what,
  children,
}: {
  query: Query<Data>;
  what: string;
  children: (data: Data) => ReactNode;
}) {
  return (
    query.isEnabled && (
      <Loaded query={query} what={what} height={21}>
        {(data) => <Text c="dimmed">{children(data)}</Text>}
      </Loaded>
    )
  );
}

export function Protect({ resource }: { resource?: Resource }) {
  const identity = useIdentity();
  const stats = useStats({ resource: resource?.id }, "30d", { enabled: Boolean(resource) });
  const isDone = resource ? stats.data && stats.data.totals.issued > 0 : false;
  const program = (packages: string, file: string, start: string, code: string) => (
    <>
      <Text>
        Install <Code>{packages}</Code>, save this as <Code>{file}</Code>, and start it with{" "}
        <Code>
          {start} {file}
        </Code>
        .
      </Text>
      <Snippet label="the server" code={code} />
    </>
  );
  return (
    <Step
      title="2. Protect it"
      isDone={isDone}
      done="in use"
      description="The SDK verifies every request, and asks AuthRAI before each tool call. Tools you do not list are blocked. The server needs only these variables, and no secret."
    >
      <Snippet label="the variables" code={variables(identity)} />
      <Variants
        param="language"
        label="Language"
        variants={{
          Python: program("authrai[fastmcp]", "server.py", "python", python(resource ?? EXAMPLE, identity)),
          TypeScript: program(
            "@authrai/sdk @modelcontextprotocol/server zod hono @hono/node-server",
            "server.mjs",
            "node",
            typescript(resource ?? EXAMPLE, identity),
          ),
        }}
      />
      {!IS_PUBLISHED && (
        <Text c="dimmed">
          The SDKs are not published yet. Install them from <Code>sdk/</Code> in an AuthRAI checkout, not from a
          registry.
        </Text>
      )}
      <Evidence query={stats} what="token counts">
        {({ totals: { issued } }) =>
          issued
            ? `Clients got ${count(issued, "token")} for it in the last 30 days. Test the server itself to confirm that it rejects requests without a token.`
            : "This step completes when a client gets a token for the server."
        }
      </Evidence>
    </Step>
  );
}

export function SignIn() {
  const can = useCan();
  const people = useGet("/v1/people", { query: { status: "active", limit: 1 } }, { enabled: can("people:read") });
  const isDone = can("person") || (people.data && people.data.data.length > 0);
  return (
    <Step
      title="3. Let people sign in"
      isDone={isDone}
      description="A host acts on behalf of a person, who signs in here and gives consent. Any role can do this."
    >
      <Evidence query={people} what="the people">
        {({ total }) =>
          total !== 0 ? (
            <>
              <Link to="/people">{totalOf(total, "person", "people")}</Link> can sign in.
            </>
          ) : (
            "No one has an account yet."
          )
        }
      </Evidence>
      {!isDone && !can("everything") && <MissingPermissions />}
      {can("everything") && (
        <Group gap="xs">
          <Button variant="default" onClick={invite}>
            Invite a person
          </Button>
          <Button variant="default" component={Link} to="/sign-in">
            Set up single sign-on
          </Button>
        </Group>
      )}
    </Step>
  );
}

export function Connect({ resource, hosts }: { resource?: Resource; hosts: Hosts }) {
  const can = useCan();
  const query = { resource_id: resource?.id };
  const grants = useGet(
    "/v1/grants",
    { query: { ...query, limit: 1 } },
    { enabled: Boolean(resource) && can("grants:read"), every: EVERY.often },
  );
  const isDone = resource ? grants.data && grants.data.data.length > 0 : false;
  const variants = Object.entries(hosts).map(([host, [text, code]]) => [
    host,
    <>
      <Text>{text}</Text>
      <Snippet label={`the setup for ${host}`} code={code} />
    </>,
  ]);
  return (
    <Step
      title="4. Connect Claude or another host"
      isDone={isDone}
      description="The host opens a consent page in your browser that shows who is requesting what. Click Allow."
    >
      <Variants param="host" label="Host" variants={Object.fromEntries(variants)} />
      {can("identity_providers:read") && can("policies:read") && (
        <Text c="dimmed">
          If that page rejects the host, see{" "}
          <Link to="/sign-in" search={{ tab: "settings" }}>
            which hosts people can connect
          </Link>
          .
        </Text>
      )}
      <Evidence query={grants} what="the grants">
        {({ data, total }) =>
          data.length > 0
            ? `The server has ${totalOf(total, "grant")}. When you revoke one, the server rejects its tokens at once.`
            : "Waiting for the first grant…"
        }
      </Evidence>
      {isDone && <GrantList query={query} size={5} empty={null} />}
    </Step>
  );
}
