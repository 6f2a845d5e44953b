// The organization detail page for operators: status and activity.

import { Alert, Button } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { createKeyFor } from "../api-keys/form";
import { Events, History } from "../audit/events";
import { retention } from "../ui/format";
import { ObjectPage } from "../ui/object";
import { Columns, Facts, Page, Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Time } from "../ui/time";
import { activate, OrganizationMenu } from "./actions";
import { editOrganization, type Organization } from "./forms";

const PARENT = { title: "Organizations", to: "/organizations" } as const;

export function OrganizationPage({ id }: { id: string }) {
  const query = useGet("/v1/organizations/{id}", { path: { id } });
  return (
    <ObjectPage
      query={query}
      id={id}
      parent={PARENT}
      noun="organization"
      gone="This cluster has never had an organization with this ID."
    >
      {(organization) => (
        <Page
          title={organization.name}
          parent={PARENT}
          id={id}
          badges={<Status status={organization.status} />}
          actions={
            <>
              {organization.status === "suspended" && (
                <Button variant="default" onClick={() => activate(organization)}>
                  Activate
                </Button>
              )}
              {organization.status !== "deleted" && (
                <Button variant="default" onClick={() => createKeyFor(organization)}>
                  New API key
                </Button>
              )}
              <Button variant="default" onClick={() => editOrganization(organization)}>
                Edit
              </Button>
              <OrganizationMenu organization={organization} />
            </>
          }
        >
          {organization.status === "suspended" && (
            <Alert color="red" role="note">
              Every node rejects its API keys and tokens until you activate it.
            </Alert>
          )}
          {organization.status === "deleted" && (
            <Alert color="gray" role="note">
              Its API keys and tokens are permanently revoked. It will be removed when its audit retention period ends.
            </Alert>
          )}
          <Columns aside={<About organization={organization} />}>
            <History id={id} size={5} />
            <Log id={id} environment="live" />
            <Log id={id} environment="test" />
          </Columns>
        </Page>
      )}
    </ObjectPage>
  );
}

function Log({ id, environment }: { id: string; environment: Schema<"Environment"> }) {
  const log = { organization_id: id, environment };
  return (
    <Panel
      title={`Activity in ${environment}`}
      action={
        <Link to="/audit" search={log}>
          Audit log
        </Link>
      }
    >
      <Events filter={log} size={5} />
    </Panel>
  );
}

function About({ organization: { plan, audit_retention, created_at, updated_at } }: { organization: Organization }) {
  return (
    <Panel title="About">
      <Facts
        facts={{
          Plan: plan,
          "Audit log": `Kept ${retention(audit_retention)}`,
          Created: <Time at={created_at} />,
          Updated: updated_at !== created_at && <Time at={updated_at} />,
        }}
      />
    </Panel>
  );
}
