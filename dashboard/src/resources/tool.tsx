// The page of one tool: its calls, budgets and pending approvals, the rules that cover it, and its arguments.

import { Alert, Button } from "@mantine/core";
import { useNavigate } from "@tanstack/react-router";
import { RecentCalls } from "../activity/calls";
import { useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { PendingApprovals } from "../approvals/pending";
import { Budgets } from "../budgets/meters";
import { ActionMenu } from "../ui/actions";
import { Name } from "../ui/name";
import { ObjectPage } from "../ui/object";
import { Columns, Facts, Page, Panel } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Untrusted } from "../ui/untrusted";
import { type Resource, useCanDefineResources } from "./form";
import type { Tool } from "./signature";
import { ToolArguments } from "./tool-arguments";
import { addTool, editTool, hideTool, removeTool } from "./tool-form";
import { CallRules, PreloadCallsAndRules } from "./tools";

/** `id` is the resource's. A tool that it does not list has a page too, because calls can name any tool. */
export function ToolPage({ id, name }: { id: string; name: string }) {
  const query = useGet("/v1/resources/{id}", { path: { id } });
  return (
    <ObjectPage
      query={query}
      id={id}
      parent={{ title: "Resources", to: "/resources" }}
      noun="resource"
      preload={<PreloadCallsAndRules filter={{ resource: id, tool: name }} />}
      gone="The resource was deleted, or belongs to the other environment."
    >
      {(resource) => <LoadedTool resource={resource} name={name} />}
    </ObjectPage>
  );
}

type Props = { resource: Resource; name: string; tool?: Tool };

function LoadedTool({ resource, name }: Props) {
  const tool = resource.tools?.find((candidate) => candidate.name === name);
  const isUnlisted = !tool && resource.tools !== null;
  const filter = { resource: resource.id, tool: name };
  return (
    <Page
      title={name}
      parent={{ title: resource.name, to: "/resources/$id", params: { id: resource.id } }}
      badges={(isUnlisted || tool?.hidden) && <Status status={isUnlisted ? "not listed" : "hidden"} tone="bad" />}
      description={tool?.title && <Untrusted text={tool.title} />}
      actions={<Actions resource={resource} name={name} tool={tool} />}
    >
      {(isUnlisted || tool?.hidden) && (
        <Alert color="yellow" role="note">
          {isUnlisted ? "The resource does not list this tool" : "This tool is hidden"}, so all calls to it are denied.
        </Alert>
      )}
      <Columns
        aside={
          <>
            <Budgets filter={filter} />
            <PendingApprovals filter={filter} />
            <About resource={resource} name={name} tool={tool} />
          </>
        }
      >
        <RecentCalls filter={filter} />
        <CallRules resource={resource} tool={tool ?? { name }} />
        {tool && <ToolArguments tool={tool} />}
      </Columns>
    </Page>
  );
}

function About({ resource, tool }: Props) {
  const audited = tool?.audit_arguments?.length ? <Scopes scopes={tool.audit_arguments} /> : "None";
  return (
    <Panel title="About this tool">
      <Facts
        facts={{
          Resource: <Name id={resource.id} name={resource.name} />,
          "Required scope": tool && <Scopes scopes={[tool.scope]} />,
          "Headline for reviewers": tool?.summary && <Untrusted text={tool.summary} />,
          "Audited arguments": audited,
        }}
      />
    </Panel>
  );
}

function Actions({ resource, name, tool }: Props) {
  const navigate = useNavigate();
  const canHide = useCan()("resources:write");
  const canDefine = useCanDefineResources();
  const { id } = resource;

  const openTool = (saved: string) =>
    navigate({ to: "/resources/$id/tools/$tool", params: { id, tool: saved }, replace: true });
  const openResource = () => navigate({ to: "/resources/$id", params: { id } });

  if (!tool) {
    return (
      canDefine && (
        <Button variant="default" onClick={() => addTool({ resource, tool: { name }, onDone: openTool })}>
          List this tool…
        </Button>
      )
    );
  }

  return (
    <>
      {canDefine && (
        <Button variant="default" onClick={() => editTool({ resource, tool, onDone: openTool })}>
          Edit
        </Button>
      )}
      <ActionMenu
        of={name}
        json={tool}
        items={[
          canHide && !tool.hidden && { label: "Hide…", danger: true, onClick: () => hideTool(resource, name) },
          canDefine && { label: "Remove…", danger: true, onClick: () => removeTool(resource, name, openResource) },
        ]}
      />
    </>
  );
}
