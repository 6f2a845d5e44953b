// The organization's plan, usage and operator-controlled settings.

import { createFileRoute, Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { useCan, useIdentity } from "../api/session";
import { Events } from "../audit/events";
import { Plans } from "../plan/plans";
import { Usage } from "../plan/usage";
import { ActionMenu } from "../ui/actions";
import { Id } from "../ui/copy";
import { Nothing } from "../ui/empty";
import { Untrusted } from "../ui/untrusted";
import { count, retention } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Columns, Facts, Page, Panel } from "../ui/page";

export const Route = createFileRoute("/plan")({ component: Plan });

function Plan() {
  const can = useCan();
  const query = useGet("/v1/billing");
  return (
    <Page
      title="Plan"
      description="Your organization's usage and plan limits."
      actions={<ActionMenu of="the plan" items={[]} json={query.data} read={(api) => api.GET("/v1/billing")} />}
    >
      <Loaded query={query} what="the plan" height={320}>
        {(billing) => (
          <>
            <Columns aside={<Organization billing={billing} />}>
              <Usage billing={billing} />
            </Columns>
            <Plans billing={billing} />
            {can("live") && can("audit:read") && <Changes />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Plan changes are recorded in the live log. */
const Changes = () => (
  <Panel title="History">
    <Events filter={{ event: "billing.*" }} size={5} empty={<Nothing>The audit log has no plan changes.</Nothing>} />
  </Panel>
);

function Organization({ billing: { organization_id, plan, price, limits } }: { billing: Schema<"Billing"> }) {
  const can = useCan();
  const enabled = can("policies:read");
  const settings = useGet("/v1/settings", undefined, { enabled });
  return (
    <Panel title="Your organization">
      <Facts
        facts={{
          Name: <Untrusted text={useIdentity().organization_name ?? ""} />,
          ID: <Id id={organization_id} />,
          Plan: <b>{plan}</b>,
          Price: price,
          "Rate limit": `${count(limits.requests_per_second, "request")} per second`,
          "Audit log": enabled && (
            <Loaded query={settings} what="the retention period" height={20}>
              {({ audit_retention }) => `Kept ${retention(audit_retention)}`}
            </Loaded>
          ),
          Settings: enabled && (
            <>
              <Link to="/policies">Defaults</Link>
              {can("identity_providers:read") && (
                <>
                  ,{" "}
                  <Link to="/sign-in" search={{ tab: "settings" }}>
                    hosts, tokens and addresses
                  </Link>
                </>
              )}
            </>
          ),
        }}
      />
    </Panel>
  );
}
