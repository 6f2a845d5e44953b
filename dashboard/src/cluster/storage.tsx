// Storage on the node serving this page, the cluster's capacity, and audit log retention and archiving.

import { Stack, Text } from "@mantine/core";
import { Meter } from "../ui/meter";
import { Id } from "../ui/copy";
import { bytes, count, number, retention } from "../ui/format";
import { Name } from "../ui/name";
import { Facts, Panel, Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import { exact, Time } from "../ui/time";
import type { Cluster } from "./actions";
import { CERTIFICATES } from "./attention";

export function ThisNode({ cluster: { node } }: { cluster: Cluster }) {
  const certificates = node.certificates.map(({ of, expires_at }) => [
    CERTIFICATES[of],
    `Valid until ${exact(expires_at)}`,
  ]);
  return (
    <Panel title={`Node ${node.id}`} action={<span className="dimmed">Serving this page</span>}>
      <Stack gap="md">
        <Meter
          label="Disk"
          used={node.disk_total_bytes - node.disk_free_bytes}
          limit={node.disk_total_bytes}
          show={bytes}
        />
        <Facts
          facts={{
            "Log and events": bytes(node.store_bytes),
            Snapshot:
              node.snapshot_index === null
                ? "None yet"
                : `${bytes(node.snapshot_bytes)}, up to entry ${number(node.snapshot_index)}`,
            "Open files": `At most ${number(node.open_files_max)}`,
            ...Object.fromEntries(certificates),
          }}
        />
      </Stack>
    </Panel>
  );
}

export function Capacity({ cluster: { capacity } }: { cluster: Cluster }) {
  return (
    <Panel title="Capacity" badge={capacity.disks_full && <Status status="disks full" tone="bad" />}>
      <Stack gap="md">
        <Meter label="Records in memory" used={capacity.memory_used_bytes} limit={capacity.memory_bytes} show={bytes} />
        {capacity.disk_bytes_per_day !== null && (
          <Meter
            label="Audit data written today"
            used={capacity.disk_bytes_today}
            limit={capacity.disk_bytes_per_day}
            show={bytes}
            note="Limited because a disk is half full"
          />
        )}
      </Stack>
    </Panel>
  );
}

export function Archive({ cluster: { audit } }: { cluster: Cluster }) {
  const { archive_url, backlog_events, backlog_since, held_by, failure } = audit;
  const without =
    audit.retention === "forever"
      ? "None. Enable it with authrai cluster update-settings."
      : "None, so older events are deleted permanently";
  const backlog = (
    <>
      {count(backlog_events, "event")}
      {backlog_since && (
        <>
          , the oldest waiting for <Time at={backlog_since} form="span" />
        </>
      )}
    </>
  );
  return (
    <Panel title="Retention and archive" badge={failure && <Status status="failing" />}>
      <Stack gap="sm">
        <Facts
          facts={{
            Events: `Kept ${retention(audit.retention)} by default`,
            Archive: archive_url ? <span className="mono">{archive_url}</span> : without,
            "Upload backlog": archive_url && backlog,
          }}
        />
        {held_by.length > 0 && (
          <div>
            <Text mb="xs">These webhooks still need events that are past their retention period:</Text>
            <Rows>
              {held_by.map(({ webhook_id, organization_id, environment, oldest_event_at }) => (
                <Row key={webhook_id} after={<Time at={oldest_event_at} />}>
                  <Id id={webhook_id} /> in <Name id={organization_id} />, {environment}
                </Row>
              ))}
            </Rows>
          </div>
        )}
      </Stack>
    </Panel>
  );
}
