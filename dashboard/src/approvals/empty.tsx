// What the inbox and the list of all pending requests show while they are empty.

import { Button } from "@mantine/core";
import { IconCircleCheck } from "@tabler/icons-react";
import { Link } from "@tanstack/react-router";
import { EVERY } from "../api/hooks";
import { useCan } from "../api/session";
import { curl, Empty } from "../ui/empty";
import { totalOf } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { useOldest } from "./waiting";

const EXAMPLE = { name: "Payments", rules: [{ effect: "require_approval", tools: ["refund"] }] };

export function NonePending() {
  const canWrite = useCan()("policies:write");
  const action = canWrite && (
    <Button
      variant="default"
      renderRoot={(props) => <Link {...props} to="/policies/new" search={{ template: "approve-tool" }} />}
    >
      Require approval
    </Button>
  );
  return (
    <Empty
      icon={IconCircleCheck}
      guide="approve-one-action"
      title="Nothing is waiting for you"
      action={action}
      snippet={canWrite ? curl("/v1/policies", EXAMPLE) : undefined}
    >
      When a policy requires approval, a tool call or token request waits until a person reviews it. New requests appear
      here automatically.
    </Empty>
  );
}

/** Points to the requests that wait for other people, so that an empty inbox is not mistaken for an empty queue. */
export function EmptyInbox() {
  const pending = useOldest(1, EVERY.often);
  const tab = useCan()("approvals:read") ? { tab: "pending" } : { tab: "all", status: "pending" };
  const action = (
    <Button variant="default" renderRoot={(props) => <Link {...props} to="/approvals" search={tab} />}>
      Show pending requests
    </Button>
  );
  return (
    <Loaded query={pending} what="the pending requests" height={240}>
      {({ total }) =>
        total === 0 ? (
          <NonePending />
        ) : (
          <Empty icon={IconCircleCheck} title="Nothing is waiting for you" action={action}>
            {totalOf(total, "pending request needs", "pending requests need")} someone else. You cannot approve a
            request that you are behind, or one that is for other reviewers.
          </Empty>
        )
      }
    </Loaded>
  );
}
