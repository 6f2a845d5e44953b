// What has been spent of a policy's throttles and budgets, as one meter per counter.

import { Button, Stack, Text } from "@mantine/core";
import { useState } from "react";
import type { Schema } from "../api/client";
import { EVERY, useGet } from "../api/hooks";
import { amount } from "../resources/units";
import { Nothing } from "../ui/empty";
import { count, number } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Meter } from "../ui/meter";
import { Name } from "../ui/name";
import { Panel } from "../ui/page";
import { Time } from "../ui/time";
import { Untrusted, visible } from "../ui/untrusted";
import { type Policy, ruleName } from "./rules";

type Counter = Schema<"Counter">;

const COUNTERS_SHOWN = 5;

function Holder({ counter: { per, holder } }: { counter: Counter }) {
  if (holder === null) return "All agents together";
  // An owner is free text, which could be crafted to look like an ID.
  return per === "owner" ? <Untrusted text={`Agents of ${holder}`} /> : <Name id={holder} />;
}

function CounterMeter({ counter }: { counter: Counter }) {
  const note = (
    <>
      <Untrusted text={counter.name ?? ruleName(counter.rule)} /> · resets <Time at={counter.resets_at} />
    </>
  );
  return (
    <Meter
      label={<Holder counter={counter} />}
      used={counter.spent}
      limit={counter.limit}
      show={(value) => visible(amount(value, counter.unit))}
      note={note}
    />
  );
}

export function Budgets({ policy: { id, rules } }: { policy: Policy }) {
  const enabled = rules.some(({ effect }) => effect === "throttle");
  const usage = useGet("/v1/policies/{id}/usage", { path: { id } }, { enabled, every: EVERY.often });
  const [isAll, showAll] = useState(false);
  if (!enabled) return null;
  return (
    <Panel title="Budgets" action={<span className="dimmed">Closest to the limit first</span>}>
      <Loaded query={usage} what="the budgets" height={64}>
        {({ data, total }) => (
          <Stack gap="md" pb={4}>
            {data.slice(0, isAll ? undefined : COUNTERS_SHOWN).map((it) => (
              <CounterMeter key={`${it.rule} ${it.per} ${it.holder}`} counter={it} />
            ))}
            {total === 0 && <Nothing>Nothing has been spent in the current window.</Nothing>}
            {!isAll && data.length > COUNTERS_SHOWN && (
              <Button variant="subtle" size="compact-sm" mr="auto" onClick={() => showAll(true)}>
                Show {number(data.length - COUNTERS_SHOWN)} more
              </Button>
            )}
            {isAll && total > data.length && <Text c="dimmed">And {count(total - data.length, "more counter")}.</Text>}
          </Stack>
        )}
      </Loaded>
    </Panel>
  );
}
