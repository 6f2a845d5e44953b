// Usage against the organization's limits.

import { Stack } from "@mantine/core";
import type { Schema } from "../api/client";
import { bytes } from "../ui/format";
import { Meter } from "../ui/meter";
import { Panel } from "../ui/page";
import { Time } from "../ui/time";

export function Usage({ billing: { usage, limits, period } }: { billing: Schema<"Billing"> }) {
  return (
    <Panel title="Usage" action={<span className="dimmed">Both environments combined</span>}>
      <Stack gap="md" pb={4}>
        <Meter
          label="Tokens and calls this month"
          used={usage.tokens_this_month}
          limit={limits.tokens_per_month}
          note={
            <>
              Resets <Time at={period.ends_at} />
            </>
          }
        />
        <Meter label="Agents" used={usage.agents} limit={limits.agents} note="Active and paused" />
        <Meter label="Webhooks" used={usage.webhooks} limit={limits.webhooks} />
        <Meter label="Stored data" used={usage.state_bytes} limit={limits.state_bytes} show={bytes} />
        <Meter
          label="Audit data today"
          used={usage.event_bytes_today}
          limit={limits.event_bytes_per_day}
          show={bytes}
          note="Resets at midnight UTC"
        />
      </Stack>
    </Panel>
  );
}
