// The active token list, and the form for verifying a pasted token.

import { Button, Pill } from "@mantine/core";
import { IconTicket } from "@tabler/icons-react";
import { createFileRoute } from "@tanstack/react-router";
import { useCan } from "../api/session";
import { ScopeFilter } from "../resources/filters";
import { issueToken } from "../tokens/actions";
import { TokenCheck } from "../tokens/check";
import { TokenList } from "../tokens/list";
import { curl, Empty, Nothing } from "../ui/empty";
import { Filters, ObjectFilter } from "../ui/filters";
import { Name } from "../ui/name";
import { Page, PageTabs } from "../ui/page";
import { useParam } from "../ui/params";

export const Route = createFileRoute("/tokens/")({ component: Tokens });

function IssueButton() {
  return useCan()("tokens:issue") && <Button onClick={() => issueToken()}>Issue token</Button>;
}

function Tokens() {
  return (
    <Page
      title="Tokens"
      description="What agents can do right now. Expired and revoked tokens are in the audit log."
      actions={<IssueButton />}
    >
      <PageTabs
        tabs={[
          { value: "live", label: "Active tokens", content: <LiveTokens /> },
          { value: "check", label: "Verify a token", content: <TokenCheck /> },
        ]}
      />
    </Page>
  );
}

function LiveTokens() {
  const can = useCan();
  const { agent_id, subject, grant_id, parent_id, root_id, resource, scope } = Route.useSearch();
  const query = { agent_id, subject, grant_id, parent_id, root_id, resource, scope };
  const first = (
    <Empty
      icon={IconTicket}
      guide="getting-started"
      title="No active tokens"
      action={<IssueButton />}
      snippet={curl("/v1/tokens", { agent_id: "agent_…", scope: ["db.read"], ttl: 300 })}
    >
      A token gives one agent limited access for a short time. It is listed here until it expires or is revoked.
    </Empty>
  );
  return (
    <>
      <Filters>
        {can("agents:read") && <ObjectFilter param="agent_id" label="Agent" kind="agent" />}
        {(can("resources:read") || resource) && <ObjectFilter param="resource" label="Resource" kind="resource" />}
        <ScopeFilter />
        {can("people:read") && <ObjectFilter param="subject" label="On behalf of" kind="person" />}
        {can("grants:read") && <ObjectFilter param="grant_id" label="Grant" kind="grant" />}
        <AncestorFilter param="parent_id" label="Children of" />
        <AncestorFilter param="root_id" label="Descendants of" />
      </Filters>
      <TokenList
        query={query}
        empty={Object.values(query).some(Boolean) ? <Nothing>No active tokens match these filters.</Nothing> : first}
      />
    </>
  );
}

/** A filter set by a link on the token detail page. */
function AncestorFilter({ param, label }: { param: string; label: string }) {
  const [id, setId] = useParam(param);
  if (!id) return null;
  return (
    <Pill
      size="lg"
      flex="none"
      my="auto"
      withRemoveButton
      onRemove={() => setId(null)}
      removeButtonProps={{ "aria-label": "Remove this filter", "aria-hidden": false, tabIndex: 0 }}
    >
      {label} <Name id={id} />
    </Pill>
  );
}
