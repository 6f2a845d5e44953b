// Organisations, for operators: create, suspend and delete tenants, and give them their first key.

import { useState } from "react";
import type { Schema } from "../api";
import { ActionForm } from "../form";
import { PagedTable } from "../list";
import { ActionButton, Opener, Page, Secret, Status, Time } from "../ui";

type Organization = Schema<"Organization">;

export function Organizations() {
  const [key, setKey] = useState<string | null>(null);
  const create = (
    <Opener label="Create organisation" title="Create an organisation" primary>
      {(close) => (
        <ActionForm
          fields={[
            { name: "name", label: "Name", required: true },
            { name: "plan", label: "Plan", hint: "The configured default if empty" },
          ]}
          submit="Create"
          action={({ name = "", plan }) =>
            (api) =>
              api.POST("/v1/organizations", { body: { name, plan } })
            }
          done={close}
        />
      )}
    </Opener>
  );
  return (
    <Page title="Organisations" actions={create}>
      {key && <Secret label="The API key." value={key} />}
      <PagedTable<Organization>
        caption="Organisations"
        queryKey={["organizations"]}
        page={(query) => (api) => api.GET("/v1/organizations", { params: { query } })}
        id={(organization) => organization.id}
        empty="No organisation."
        columns={[
          ["Name", (organization) => organization.name],
          ["Plan", (organization) => organization.plan],
          ["Status", (organization) => <Status value={organization.status} />],
          ["Created", (organization) => <Time at={organization.created_at} />],
          ["Id", (organization) => <code>{organization.id}</code>],
          ["Actions", (organization) => organization.status !== "deleted" && <Actions {...{ organization, setKey }} />],
        ]}
      />
    </Page>
  );
}

function Actions(props: { organization: Organization; setKey: (key: string) => void }) {
  const { organization } = props;
  const params = { path: { id: organization.id } };
  const status = organization.status === "active" ? "suspended" : "active";
  return (
    <div className="actions">
      <Opener label="Create API key" about={organization.name} title={`Create an API key for ${organization.name}`}>
        {(close) => (
          <ActionForm
            fields={[
              { name: "name", label: "Name", required: true, initial: "first" },
              { name: "environment", label: "Environment", options: ["live", "test"], initial: "live" },
            ]}
            submit="Create"
            action={({ name = "", environment }) =>
              (api) =>
                api.POST("/v1/organizations/{id}/api-keys", {
                  params,
                  body: { name, environment: environment === "test" ? "test" : "live" },
                })
              }
            done={(key: Schema<"ApiKey">) => {
              props.setKey(key.key);
              close();
            }}
          />
        )}
      </Opener>
      <Opener label="Change plan" about={organization.name} title={`Change the plan of ${organization.name}`}>
        {(close) => (
          <ActionForm
            fields={[{ name: "plan", label: "Plan", required: true, initial: organization.plan }]}
            submit="Change"
            action={({ plan }) =>
              (api) =>
                api.PATCH("/v1/organizations/{id}", { params, body: { plan } })
              }
            done={close}
          />
        )}
      </Opener>
      <ActionButton
        label={status === "suspended" ? "Suspend" : "Activate"}
        about={organization.name}
        danger={status === "suspended"}
        confirm={
          status === "suspended"
            ? "Every node refuses its API keys and tokens until you activate it again."
            : "Its API keys and tokens are accepted again."
        }
        action={(api) => api.PATCH("/v1/organizations/{id}", { params, body: { status } })}
      />
      <ActionButton
        label="Delete"
        about={organization.name}
        danger
        confirm="Its API keys and tokens end for ever. Only its audit log remains."
        action={(api) => api.DELETE("/v1/organizations/{id}", { params })}
      />
    </div>
  );
}
