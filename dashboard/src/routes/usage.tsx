// The organization's usage and operator-controlled settings, and its plan if the cluster has plans.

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

export const Route = createFileRoute("/usage")({ component: UsagePage });

function UsagePage() {
  const can = useCan();
  const query = useGet("/v1/billing");
  return (
    <Page
      title="Usage"
      description="What your organization uses, and its limits."
      actions={<ActionMenu of="the usage" items={[]} json={query.data} read={(api) => api.GET("/v1/billing")} />}
    >
      <Loaded query={query} what="the usage" height={320}>
        {(billing) => (
          <>
            <Columns aside={<Organization billing={billing} />}>
              <Usage billing={billing} />
            </Columns>
            {billing.has_plans && <Plans billing={billing} />}
            {billing.has_plans && can("live") && can("audit:read") && <Changes />}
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

function Organization({ billing }: { billing: Schema<"Billing"> }) {
  const { organization_id, has_plans, plan, price, limits } = billing;
  const can = useCan();
  const enabled = can("policies:read");
  const settings = useGet("/v1/settings", undefined, { enabled });
  return (
    <Panel title="Your organization">
      <Facts
        facts={{
          Name: <Untrusted text={useIdentity().organization_name ?? ""} />,
          ID: <Id id={organization_id} />,
          Plan: has_plans && <b>{plan}</b>,
          Price: has_plans && price,
          "Rate limit": has_plans && `${count(limits.requests_per_second, "request")} per second`,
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
