// A webhook's recent deliveries.

import { Text } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { useCan } from "../api/session";
import { ActionMenu, perform } from "../ui/actions";
import { Nothing } from "../ui/empty";
import { count, number, words } from "../ui/format";
import { type Column, List } from "../ui/list";
import { Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Time } from "../ui/time";
import { showAttempt } from "./attempt";
import { CHECKPOINT } from "./events";
import type { Webhook } from "./health";

type Delivery = Schema<"Delivery">;

function Event({ delivery: { event, event_id } }: { delivery: Delivery }) {
  const hasPage = useCan()("audit:read") && event !== CHECKPOINT;
  return hasPage ? (
    <Link to="/audit/$id" params={{ id: event_id }}>
      {event}
    </Link>
  ) : (
    event
  );
}

function Outcome({ delivery: { status, error, attempts, next_attempt_at } }: { delivery: Delivery }) {
  return (
    <>
      {status === "pending" && error ? <Status status="retrying" tone="bad" /> : <Status status={status} />}
      {(next_attempt_at || attempts > 1) && (
        <Text c="dimmed" size="xs">
          {count(attempts, "attempt")}
          {next_attempt_at && (
            <>
              , next <Time at={next_attempt_at} />
            </>
          )}
        </Text>
      )}
    </>
  );
}

function DeliveryMenu({ webhook: { id, enabled }, delivery }: { webhook: Webhook; delivery: Delivery }) {
  const retry = () =>
    perform(
      (api) => api.POST("/v1/webhooks/{id}/deliveries/{dlv}/retry", { params: { path: { id, dlv: delivery.id } } }),
      () => "Retrying the delivery.",
    );
  return (
    <ActionMenu
      of={`the delivery of ${delivery.event}`}
      inRow
      json={delivery}
      items={[
        { label: "Show response", onClick: () => showAttempt(delivery) },
        enabled && { label: "Retry", onClick: retry },
      ]}
    />
  );
}

export function Deliveries({ webhook }: { webhook: Webhook }) {
  const columns: Column<Delivery>[] = [
    { title: "Event", cell: (delivery) => <Event delivery={delivery} /> },
    { title: "Status", cell: (delivery) => <Outcome delivery={delivery} /> },
    {
      title: "Response",
      cell: ({ response_status, error, error_detail, latency_ms }) => (
        <span title={error_detail ?? undefined}>
          {response_status ? (
            <>
              HTTP {response_status} <span className="dimmed">in {number(latency_ms)} ms</span>
            </>
          ) : (
            words(error ?? "none")
          )}
        </span>
      ),
    },
    {
      title: "Last attempt",
      end: true,
      cell: (delivery) => (
        <span className="dimmed">
          <Time at={delivery.last_attempt_at} />
        </span>
      ),
    },
    { title: "", cell: (delivery) => <DeliveryMenu webhook={webhook} delivery={delivery} /> },
  ];
  return (
    <Panel title="Recent deliveries">
      <List
        path="/v1/webhooks/{id}/deliveries"
        params={{ path: { id: webhook.id } }}
        what="deliveries"
        size={10}
        columns={columns}
        empty={<Nothing>No deliveries yet. Tests do not appear here.</Nothing>}
      />
    </Panel>
  );
}
