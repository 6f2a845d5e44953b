// The calls that agents made on the caller's behalf.

import { SegmentedControl } from "@mantine/core";
import { CallList } from "../activity/calls";
import { DECISIONS, isDecision } from "../activity/query";
import { Nothing } from "../ui/empty";
import { Pages } from "../ui/list";
import { Panel } from "../ui/page";
import { useParam } from "../ui/params";
import { useIdentity } from "../api/session";

const CALLS_PER_PAGE = 10;

const CHOICES = [
  { value: "all", label: "All" },
  { value: "denied", label: DECISIONS.denied.label },
  { value: "throttled", label: DECISIONS.throttled.label },
];

export function OwnCalls() {
  const person_id = useIdentity().person?.id;
  const [chosen, choose] = useParam("decision");
  const decision = isDecision(chosen) ? chosen : undefined;
  const filter = (
    <SegmentedControl
      aria-label="Decision"
      size="xs"
      data={CHOICES}
      value={decision ?? "all"}
      onChange={(value) => choose(isDecision(value) ? value : null)}
    />
  );
  const none = decision
    ? `None of your recent calls were ${decision}.`
    : "When an application calls a tool on your behalf, the call appears here.";
  return (
    <Panel title="Your calls" action={filter}>
      <Pages
        path="/v1/me/activity"
        params={{ query: { decision } }}
        what="calls"
        size={CALLS_PER_PAGE}
        empty={<Nothing>{none}</Nothing>}
      >
        {(calls) => <CallList calls={calls} known={{ person_id }} />}
      </Pages>
    </Panel>
  );
}
