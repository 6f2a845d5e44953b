// The inbox's rows.

import { memo, useLayoutEffect, useRef } from "react";
import { Qualifier } from "../ui/name";
import { Status } from "../ui/status";
import { Time } from "../ui/time";
import { Untrusted } from "../ui/untrusted";
import { isOverBudget, reportOfOutcome } from "./decisions";
import { type Entry, isWaiting } from "./entries";
import { requesterOf, Synopsis } from "./request";

function Badge({ entry: { approval, isListed, isNew, outcome } }: { entry: Entry }) {
  if (outcome) {
    const { label, tone } = reportOfOutcome(outcome);
    return <Status status={label} tone={tone} />;
  }
  if (!isListed) return <Status status="closed" tone="neutral" />;
  if (approval.status === "stale") return <Status status="stale" tone="neutral" />;
  if (isOverBudget(approval)) return <Status status="over budget" tone="waiting" />;
  return isNew && <Status status="new" tone="good" />;
}

/** Scrolls only the list. `scrollIntoView` would also move the page, and with it the open request. */
function scrollToRow(row: HTMLElement) {
  const list = row.closest("ul");
  if (!list) return;

  const margin = row.offsetHeight;
  const least = row.offsetTop + row.offsetHeight + margin - list.clientHeight;
  list.scrollTop = Math.min(Math.max(list.scrollTop, least), row.offsetTop - margin);
}

type Props = {
  entry: Entry;
  isCurrent: boolean;
  /** Only one row is in the tab order. The shortcuts move between them. */
  isTabStop: boolean;
  onOpen: (id: string) => void;
};

export const InboxRow = memo(({ entry, isCurrent, isTabStop, onOpen }: Props) => {
  const { id, client, request, created_at } = entry.approval;
  const requester = requesterOf(entry.approval);
  const row = useRef<HTMLLIElement>(null);
  useLayoutEffect(() => {
    if (isCurrent && row.current) scrollToRow(row.current);
  }, [isCurrent]);

  return (
    <li ref={row}>
      <button
        type="button"
        className="inbox-row"
        aria-current={isCurrent || undefined}
        data-closed={!isWaiting(entry) || undefined}
        tabIndex={isTabStop ? 0 : -1}
        onClick={() => onOpen(id)}
      >
        <span className="what">
          <Synopsis of={entry.approval} />
        </span>
        <span className="who">
          <Untrusted text={requester} />
          {!client && <Qualifier id={request.agent_id} name={requester} />}
          {client?.verified === false && " (unverified)"}
          {request.subject_name && (
            <>
              {" "}
              for <Untrusted text={request.subject_name} />
            </>
          )}
        </span>
        <span className="when">
          <Badge entry={entry} />
          <Time at={created_at} form="span" />
        </span>
      </button>
    </li>
  );
});
