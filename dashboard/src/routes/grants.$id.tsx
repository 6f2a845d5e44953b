// The grant detail page: what the person allowed, and the tokens issued under it.

import { Button } from "@mantine/core";
import { createFileRoute } from "@tanstack/react-router";
import { useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { History } from "../audit/events";
import { UpstreamAccount } from "../grants/account";
import { GrantMenu, revokeGrant, type Grant } from "../grants/actions";
import { TokenList } from "../tokens/list";
import { Nothing } from "../ui/empty";
import { Untrusted } from "../ui/untrusted";
import { Name } from "../ui/name";
import { ObjectPage } from "../ui/object";
import { Columns, Facts, Page, Panel } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Time } from "../ui/time";

export const Route = createFileRoute("/grants/$id")({ component: GrantPage });

const PARENT = { title: "Grants", to: "/grants" } as const;

function GrantPage() {
  const { id } = Route.useParams();
  const can = useCan();
  const query = useGet("/v1/grants/{id}", { path: { id } });
  return (
    <ObjectPage
      query={query}
      id={id}
      parent={PARENT}
      noun="grant"
      gone="The grant expired, was revoked, or belongs to the other environment."
    >
      {(grant) => (
        <Page
          title={grant.client_name}
          parent={PARENT}
          id={id}
          badges={<Status status="active" />}
          description={
            <>
              Acts for <Name id={grant.person_id} name={grant.person_name} /> on{" "}
              <Name id={grant.resource_id} name={grant.resource_name} />
            </>
          }
          actions={
            <>
              {can("grants:write") && (
                <Button variant="default" c="var(--bad)" onClick={() => revokeGrant(grant)}>
                  Revoke…
                </Button>
              )}
              <GrantMenu grant={grant} />
            </>
          }
        >
          <Columns aside={<About grant={grant} />}>
            {can("tokens:read") && (
              <Panel title="Active tokens">
                <TokenList
                  query={{ grant_id: id }}
                  size={10}
                  empty={<Nothing>No active tokens. The host can get one without asking for consent again.</Nothing>}
                />
              </Panel>
            )}
            <History id={id} />
          </Columns>
        </Page>
      )}
    </ObjectPage>
  );
}

function About({ grant }: { grant: Grant }) {
  const isDocument = grant.client_id.startsWith("https://");
  const isRegistered = !isDocument && grant.client_id !== grant.agent_id;
  return (
    <Panel title="About">
      <Facts
        facts={{
          Scopes: <Scopes scopes={grant.scope} />,
          "Requires approval": grant.on_approval.length > 0 && <Scopes scopes={grant.on_approval} />,
          Uses: grant.upstream_account && (
            <>
              Their <UpstreamAccount account={grant.upstream_account} />. To disconnect it, revoke this grant.
            </>
          ),
          Agent: <Name id={grant.agent_id} />,
          "Identified by": isDocument && <Untrusted text={grant.client_id} />,
          "Host name": isRegistered && "Self-reported and unverified",
          Created: <Time at={grant.created_at} />,
          "Last used": <Time at={grant.last_used_at} />,
          Expires: <Time at={grant.expires_at} />,
        }}
      />
    </Panel>
  );
}
