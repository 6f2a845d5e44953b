// The resource detail page: usage, tools, scopes, and how to verify tokens.

import { Button, Code, Stack, Text } from "@mantine/core";
import { Link, Navigate, useNavigate } from "@tanstack/react-router";
import { RecentCalls } from "../activity/calls";
import { EVERY, useGet } from "../api/hooks";
import { useCan, useIdentity } from "../api/session";
import { History } from "../audit/events";
import { PendingApprovals } from "../approvals/pending";
import { Budgets } from "../budgets/meters";
import { GrantList } from "../grants/list";
import { Json, Snippet } from "../ui/copy";
import { Variants } from "../ui/variants";
import { Nothing } from "../ui/empty";
import { Untrusted, UntrustedLink } from "../ui/untrusted";
import { duration } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { isId, Name } from "../ui/name";
import { ObjectPage } from "../ui/object";
import { Columns, Facts, Page, PageTabs, Panel, Row, Rows } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Time } from "../ui/time";
import { ResourceMenu } from "./actions";
import { editResource, FORMATS, PERSON_CLAIMS, type Resource } from "./form";
import { AllowedPeople } from "./people";
import { variables, verifying } from "./snippets";
import { CallRules, PreloadCallsAndRules, Tools } from "./tools";
import { Upstream } from "./upstream";
import { BusiestAgents } from "../stats/agents";
import { Requests } from "../stats/chart";

const PARENT = { title: "Resources", to: "/resources" } as const;

/** `id` may also be the resource's URL, which is how tokens refer to it. */
export const ResourcePage = ({ id }: { id: string }) => (isId(id) ? <ById id={id} /> : <ByUrl url={id} />);

function ByUrl({ url }: { url: string }) {
  const found = useGet("/v1/search", { query: { q: url, kind: "resource" } }, { every: EVERY.never });
  return (
    <Page title={url} parent={PARENT}>
      <Loaded query={found} what="the resource">
        {({ data }) => {
          const id = data.find(({ detail }) => detail === url)?.id ?? (data.length === 1 ? data[0]?.id : undefined);
          return id ? (
            <Navigate to="/resources/$id" params={{ id }} replace />
          ) : (
            <Nothing>No resource is registered with this URL.</Nothing>
          );
        }}
      </Loaded>
    </Page>
  );
}

function ById({ id }: { id: string }) {
  const can = useCan();
  const navigate = useNavigate();
  const query = useGet("/v1/resources/{id}", { path: { id } });
  return (
    <ObjectPage
      query={query}
      id={id}
      parent={PARENT}
      noun="resource"
      preload={<PreloadCallsAndRules filter={{ resource: id }} />}
      gone="The resource was deleted, or belongs to the other environment."
    >
      {(resource) => (
        <Page
          title={resource.name}
          parent={PARENT}
          id={id}
          description={<Untrusted text={resource.identifier} />}
          actions={
            <>
              <Button variant="default" renderRoot={(props) => <Link {...props} to="/mcp" search={{ resource: id }} />}>
                Connect a host
              </Button>
              {can("resources:write") && (
                <Button variant="default" onClick={() => editResource(resource)}>
                  Edit
                </Button>
              )}
              <ResourceMenu resource={resource} onDeleted={() => navigate({ to: "/resources" })} />
            </>
          }
        >
          <PageTabs
            tabs={[
              { value: "overview", label: "Overview", content: <Overview resource={resource} /> },
              can("grants:read") && {
                value: "grants",
                label: "Grants",
                content: (
                  <GrantList
                    query={{ resource_id: id }}
                    empty={<Nothing>No one has connected a host to this resource.</Nothing>}
                  />
                ),
              },
              { value: "verify", label: "Verify tokens", content: <Verify resource={resource} /> },
              can("audit:read") && {
                value: "history",
                label: "History",
                content: <History id={id} event="resource.*,grant.*" size={25} />,
              },
            ]}
          />
        </Page>
      )}
    </ObjectPage>
  );
}

function Overview({ resource }: { resource: Resource }) {
  const { agent_id, person_claims, documentation } = resource;
  const about = (
    <Panel title="About">
      <Facts
        facts={{
          "Allowed people": <AllowedPeople allowed={resource.allowed_people} />,
          "Own agent": agent_id && <Name id={agent_id} />,
          "Token lifetime": `${duration(resource.token_ttl)}, for people`,
          "Token format": FORMATS[resource.token_format],
          "Personal data": ["ID", ...person_claims.map((claim) => PERSON_CLAIMS[claim])].join(", "),
          Documentation: documentation && <UntrustedLink url={documentation} />,
          Registered: <Time at={resource.created_at} />,
        }}
      />
    </Panel>
  );
  return (
    <Columns
      aside={
        <>
          <Budgets filter={{ resource: resource.id }} />
          <PendingApprovals filter={{ resource: resource.id }} />
          {about}
          <BusiestAgents filter={{ resource: resource.id }} />
        </>
      }
    >
      <RecentCalls filter={{ resource: resource.id }} />
      <Upstream resource={resource} />
      <Tools resource={resource} />
      <CallRules resource={resource} />
      <Requests filter={{ resource: resource.id }} search={{ resource: resource.id }} />
      <Panel title="Scopes">
        <Rows>
          {resource.scopes.map(({ name, description }) => (
            <Row
              key={name}
              before={<Scopes scopes={[name]} />}
              after={resource.default_scope?.includes(name) && <Status status="default" />}
            >
              {description ? <Untrusted text={description} /> : <span className="dimmed">No description</span>}
            </Row>
          ))}
        </Rows>
      </Panel>
    </Columns>
  );
}

function Verify({ resource }: { resource: Resource }) {
  const identity = useIdentity();
  const metadata = useGet("/v1/resources/{id}/metadata", { path: { id: resource.id } });
  const checks = Object.entries(verifying(resource.identifier, resource.scopes[0]?.name ?? "files.read", identity));
  const path = `/.well-known/oauth-protected-resource${URL.parse(resource.identifier)?.pathname.replace(/^\/$/, "") ?? ""}`;
  const byHand = useCan()("tokens:read") && (
    <Link to="/tokens" search={{ tab: "check", target_service: resource.identifier }}>
      Verify one manually
    </Link>
  );
  return (
    <>
      <Panel
        title="Verify every token"
        description="Your service verifies each token with a node, so revocations take effect immediately. It needs no secret."
        action={byHand}
      >
        <Stack gap="sm">
          <Variants
            param="language"
            label="Language"
            variants={Object.fromEntries(
              checks.map(([language, code]) => [language, <Snippet key={language} label="the code" code={code} />]),
            )}
          />
          <Text c="dimmed">The SDKs use these variables to find this node.</Text>
          <Snippet label="the variables" code={variables(identity)} />
        </Stack>
      </Panel>
      <Panel
        title="Tell clients where to get tokens"
        description={
          <>
            Serve this document at{" "}
            <Code>
              <Untrusted text={path} />
            </Code>
            . For MCP servers, the SDKs do this for you.
          </>
        }
      >
        <Loaded query={metadata} what="the metadata">
          {(document) => <Json value={document} />}
        </Loaded>
      </Panel>
    </>
  );
}
