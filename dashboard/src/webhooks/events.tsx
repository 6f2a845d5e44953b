// A webhook's subscribed events: the summary and the form field.

import { Checkbox, Group, Input, MultiSelect, Radio, Stack } from "@mantine/core";
import type { ReactNode } from "react";
import { eventKinds } from "../audit/kinds";
import { filterOptions } from "../ui/matching";
import { Scopes } from "../ui/status";
import type { Webhook } from "./health";

type Events = Webhook["events"];

const ALL = "*";
/** Checkpoints are not log events, so `ALL` does not include them. */
export const CHECKPOINT = "audit.checkpoint";

export function Subscribed({ events, most }: { events: Events; most?: number }) {
  if (events.includes(ALL)) return events.includes(CHECKPOINT) ? "All events and checkpoints" : "All events";
  return <Scopes scopes={events} most={most} />;
}

type Props = { value?: Events; onChange: (events: Events) => void; error?: ReactNode };

/** A channel gets only what a person should read, so this offers no checkpoints and does not suggest all events. */
export function ChatEventsField({ value, onChange, error }: Props) {
  return (
    <MultiSelect
      label="Events"
      description="Each approval request is followed by its outcome. Bursts are combined into one message."
      placeholder="Add events"
      searchable
      filter={filterOptions}
      nothingFoundMessage="No matching event types."
      data={[...eventKinds(), { group: "Everything", items: [{ value: ALL, label: "All events" }] }]}
      value={value}
      onChange={(chosen) => onChange(chosen as Events)}
      error={error}
    />
  );
}

export function EventsField({ value = [], onChange, error }: Props) {
  const events = value.filter((event) => event !== CHECKPOINT);
  const hasCheckpoints = value.includes(CHECKPOINT);
  const isAll = events.includes(ALL);

  const set = (events: string[], withCheckpoints = hasCheckpoints) =>
    onChange([...events, ...(withCheckpoints ? [CHECKPOINT] : [])] as Events);

  return (
    <Stack gap="sm">
      <Radio.Group
        label="Events"
        value={isAll ? "all" : "some"}
        onChange={(choice) => set(choice === "all" ? [ALL] : [])}
      >
        <Group>
          <Radio value="all" label="All events" />
          <Radio value="some" label="Selected events" />
        </Group>
      </Radio.Group>
      {!isAll && (
        <MultiSelect
          aria-label="Selected event types"
          placeholder="Search events"
          searchable
          filter={filterOptions}
          nothingFoundMessage="No matching event types."
          data={eventKinds()}
          value={events}
          onChange={(chosen) => set(chosen)}
        />
      )}
      <Checkbox
        label="Also send signed audit log checkpoints"
        description="Store them elsewhere to prove later that the log was not changed."
        checked={hasCheckpoints}
        onChange={({ target }) => set(events, target.checked)}
      />
      {error && <Input.Error>{error}</Input.Error>}
    </Stack>
  );
}
