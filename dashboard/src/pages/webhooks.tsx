// Webhooks: endpoints, and the latest deliveries of each.

import { useState } from "react";
import type { Schema } from "../api";
import { ActionForm, words } from "../form";
import { PagedTable } from "../list";
import { ActionButton, Opener, Page, Secret, Status, Time } from "../ui";

type Webhook = Schema<"Webhook">;
type Delivery = Schema<"Delivery">;

export function Webhooks() {
  const [secret, setSecret] = useState<string | null>(null);
  const [told, setTold] = useState<string | null>(null);
  const create = (
    <Opener label="Add endpoint" title="Add an endpoint" primary>
      {(close) => (
        <ActionForm
          fields={[
            { name: "url", label: "URL", required: true, hint: "https://…" },
            {
              name: "events",
              label: "Events",
              required: true,
              initial: "*",
              hint: "* for all, or names such as token.revoked",
            },
          ]}
          submit="Add"
          action={({ url = "", events }) =>
            (api) =>
              api.POST("/v1/webhooks", { body: { url, events: words(events) as Webhook["events"] } })
            }
          done={(webhook: Webhook) => {
            setSecret(webhook.secret ?? null);
            close();
          }}
        />
      )}
    </Opener>
  );
  return (
    <Page title="Webhooks" actions={create}>
      {secret && <Secret label="The signing secret." value={secret} />}
      {told && (
        <p role="status" className="notice">
          {told}
        </p>
      )}
      <PagedTable<Webhook>
        caption="Webhooks"
        queryKey={["webhooks"]}
        page={(query) => (api) => api.GET("/v1/webhooks", { params: { query } })}
        id={(webhook) => webhook.id}
        empty="No endpoint. Add one to receive events."
        columns={[
          ["URL", (webhook) => webhook.url],
          ["Events", (webhook) => webhook.events.join(" ")],
          ["Status", (webhook) => <Status value={webhook.status} />],
          ["Actions", (webhook) => <Actions webhook={webhook} show={setSecret} tell={setTold} />],
        ]}
      />
    </Page>
  );
}

function Actions(props: { webhook: Webhook; show: (secret: string | null) => void; tell: (text: string) => void }) {
  const { webhook } = props;
  const params = { path: { id: webhook.id } };
  const enabled = !webhook.enabled;
  return (
    <div className="actions">
      <Opener label="Deliveries" about={webhook.url} title={`Deliveries to ${webhook.url}`}>
        {() => <Deliveries id={webhook.id} />}
      </Opener>
      <ActionButton<Schema<"TestResult">>
        label="Test"
        about={webhook.url}
        action={(api) => api.POST("/v1/webhooks/{id}/test", { params })}
        done={({ response_status, latency_ms }) =>
          props.tell(`The endpoint answered ${response_status} in ${latency_ms} ms.`)
        }
      />
      <ActionButton
        label={enabled ? "Enable" : "Disable"}
        about={webhook.url}
        action={(api) => api.PATCH("/v1/webhooks/{id}", { params, body: { enabled } })}
      />
      <ActionButton<Webhook>
        label="Rotate secret"
        about={webhook.url}
        confirm="The old secret ends at once."
        action={(api) => api.POST("/v1/webhooks/{id}/rotate-secret", { params, body: { grace_seconds: 0 } })}
        done={({ secret }) => props.show(secret ?? null)}
      />
      <ActionButton
        label="Delete"
        about={webhook.url}
        danger
        confirm="The endpoint receives no further event."
        action={(api) => api.DELETE("/v1/webhooks/{id}", { params })}
      />
    </div>
  );
}

function Deliveries({ id }: { id: string }) {
  return (
    <PagedTable<Delivery>
      caption="Deliveries"
      queryKey={["deliveries", id]}
      page={(query) => (api) => api.GET("/v1/webhooks/{id}/deliveries", { params: { path: { id }, query } })}
      id={(delivery) => delivery.id}
      empty="Nothing was delivered yet."
      columns={[
        ["Event", (delivery) => <code>{delivery.event}</code>],
        ["Status", (delivery) => <Status value={delivery.status} />],
        ["Answer", (delivery) => delivery.response_status ?? delivery.error ?? "–"],
        ["Last attempt", (delivery) => <Time at={delivery.last_attempt_at} />],
        [
          "Actions",
          (delivery) =>
            delivery.status !== "delivered" && (
              <ActionButton
                label="Retry"
                about={delivery.event}
                action={(api) =>
                  api.POST("/v1/webhooks/{id}/deliveries/{dlv}/retry", { params: { path: { id, dlv: delivery.id } } })
                }
              />
            ),
        ],
      ]}
    />
  );
}
