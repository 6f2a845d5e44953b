// API keys: generate, rotate, disable and delete them.

import { useState } from "react";
import type { Schema } from "../api";
import { ActionForm } from "../form";
import { PagedTable } from "../list";
import { useIdentity } from "../session";
import { ActionButton, Opener, Page, Secret, Status, Time } from "../ui";

type ApiKey = Schema<"ApiKey">;
type Permission = ApiKey["permissions"][number];

export function ApiKeys() {
  const [key, setKey] = useState<string | null>(null);
  return (
    <Page title="API keys" actions={<Generate done={setKey} />}>
      {key && <Secret label="The API key." value={key} />}
      <PagedTable<ApiKey>
        caption="API keys"
        queryKey={["api-keys"]}
        page={(query) => (api) => api.GET("/v1/api-keys", { params: { query } })}
        id={(key) => key.id}
        empty="No API key."
        columns={[
          ["Name", (key) => key.name],
          ["Key", (key) => <code>{key.key}</code>],
          ["Environment", (key) => <Status value={key.environment} />],
          ["Permissions", (key) => <span title={key.permissions.join(" ")}>{key.permissions.length}</span>],
          ["Last used", (key) => <Time at={key.last_used_at} />],
          ["Status", (key) => <Status value={key.enabled ? "enabled" : "disabled"} />],
          ["Actions", (key) => <Actions apiKey={key} done={setKey} />],
        ]}
      />
    </Page>
  );
}

function Actions({ apiKey, done }: { apiKey: ApiKey; done: (secret: string) => void }) {
  const params = { path: { id: apiKey.id } };
  const enabled = !apiKey.enabled;
  return (
    <div className="actions">
      <ActionButton
        label={enabled ? "Enable" : "Disable"}
        about={apiKey.name}
        action={(api) => api.PATCH("/v1/api-keys/{id}", { params, body: { enabled } })}
      />
      <ActionButton<ApiKey>
        label="Rotate"
        about={apiKey.name}
        confirm="The old secret ends at once."
        action={(api) => api.POST("/v1/api-keys/{id}/rotate", { params, body: {} })}
        done={({ key }) => done(key)}
      />
      <ActionButton
        label="Delete"
        about={apiKey.name}
        danger
        confirm="The key and every key that it has created end at once."
        action={(api) => api.DELETE("/v1/api-keys/{id}", { params })}
      />
    </div>
  );
}

function Generate({ done }: { done: (secret: string) => void }) {
  const { permissions: own, environment } = useIdentity();
  const [chosen, setChosen] = useState<readonly Permission[]>(own);
  const toggle = (permission: Permission) =>
    setChosen((old) => (old.includes(permission) ? old.filter((it) => it !== permission) : [...old, permission]));
  return (
    <Opener label="Generate API key" title="Generate an API key" primary>
      {(close) => (
        <ActionForm
          fields={[
            { name: "name", label: "Name", required: true },
            {
              name: "environment",
              label: "Environment",
              options: environment === "test" ? ["test"] : ["live", "test"],
              initial: environment ?? "live",
            },
          ]}
          submit="Generate"
          action={({ name = "", environment }) =>
            (api) =>
              api.POST("/v1/api-keys", {
                body: { name, environment: environment === "test" ? "test" : "live", permissions: [...chosen] },
              })
            }
          done={(key: ApiKey) => {
            done(key.key);
            close();
          }}
        >
          <fieldset>
            <legend>Permissions</legend>
            {own.map((permission) => (
              <label key={permission}>
                <input type="checkbox" checked={chosen.includes(permission)} onChange={() => toggle(permission)} />{" "}
                {permission}
              </label>
            ))}
          </fieldset>
        </ActionForm>
      )}
    </Opener>
  );
}
