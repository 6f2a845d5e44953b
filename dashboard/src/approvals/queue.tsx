// Pending requests, oldest first. While the user is working in the queue, cards stay put and new ones are appended.

import { Button, Group, Kbd, Text } from "@mantine/core";
import { IconCircleCheck } from "@tabler/icons-react";
import { Link } from "@tanstack/react-router";
import { type KeyboardEvent, type ReactNode, useEffect, useRef, useState } from "react";
import { EVERY } from "../api/hooks";
import { useCan } from "../api/session";
import { curl, Empty, Nothing } from "../ui/empty";
import { totalOf } from "../ui/format";
import { type Paged, usePage } from "../ui/list";
import { Loaded } from "../ui/loaded";
import { ReviewButtons } from "./review";
import { Card, useRecent } from "./card";
import { ApprovalFilters, useApprovalFilter } from "./filters";
import { ApprovalMenu } from "./menu";
import type { Approval } from "./request";

const CARDS_PER_PAGE = 24;

export function Queue() {
  const { filter, isFiltered } = useApprovalFilter();
  const { page, pager, list, cursor } = usePage({
    path: "/v1/approvals",
    params: { query: { status: "pending", order: "asc", ...filter } },
    what: "requests",
    size: CARDS_PER_PAGE,
    every: EVERY.live,
  });
  const none = pager ? "No pending requests on this page." : isFiltered && "No pending requests match these filters.";
  return (
    <>
      <ApprovalFilters />
      <Loaded query={page} what="the pending requests" height={320}>
        {(waiting) => (
          <div className="paged">
            <Cards
              key={list + cursor}
              page={waiting}
              loadedAt={page.dataUpdatedAt}
              empty={none ? <Nothing>{none}</Nothing> : <EmptyQueue />}
            />
            {pager}
          </div>
        )}
      </Loaded>
    </>
  );
}

/** Moves focus between cards on `j` and `k`. Other shortcuts click the matching button in the focused card. */
function onKey({ key, target, currentTarget, repeat, ctrlKey, metaKey, altKey }: KeyboardEvent<HTMLElement>) {
  const cards = [...currentTarget.querySelectorAll("article")];
  const at = cards.findIndex((card) => card.contains(target as Node));
  if (at < 0 || ctrlKey || metaKey || altKey) return;
  if (key === "j" || key === "k") cards[at + (key === "j" ? 1 : -1)]?.focus();
  // Deferred, so the keystroke is not typed into the dialog it opens.
  else if (/^[ad]$/.test(key) && !repeat)
    setTimeout(() => cards[at]?.querySelector<HTMLElement>(`[aria-keyshortcuts=${key}]`)?.click());
}

type CardsProps = { page: Paged<Approval> & { total: number }; loadedAt: number; empty: ReactNode };

function Cards({ page, loadedAt, empty }: CardsProps) {
  const waiting = page.data;
  const place = useRef<HTMLElement>(null);
  const recent = useRecent();
  const [shown, setShown] = useState(waiting);
  const canReview = useCan()("approvals:write");
  const current = (id: string) => waiting.find((it) => it.id === id);

  // biome-ignore lint/correctness/useExhaustiveDependencies: an unchanged response must also remove stale cards.
  useEffect(() => {
    const isInUse =
      place.current?.matches(":hover, :focus-within") || document.querySelector("[role=dialog], [role=menu]");
    setShown((old) => {
      // A response fetched before the user's decision must not undo it.
      const kept = old.flatMap((it) =>
        current(it.id) || isInUse ? [it.status === "pending" ? (current(it.id) ?? it) : it] : [],
      );
      return [...kept, ...waiting.filter(({ id }) => !old.some((it) => it.id === id))];
    });
  }, [waiting, loadedAt]);

  const onDecision = (decided: Approval) => setShown((old) => old.map((it) => (it.id === decided.id ? decided : it)));
  const clear = () => {
    setShown(waiting);
    place.current?.focus();
  };
  const isOpen = ({ id, status }: Approval) => status === "pending" && current(id) !== undefined;
  return (
    <section ref={place} aria-label="Pending requests" tabIndex={-1} className="queue" onKeyDown={onKey}>
      {shown.length === 0 ? (
        empty
      ) : (
        <>
          <Group justify="space-between" h={30} mb="xs" wrap="nowrap">
            <Text c="dimmed" role="status">
              {totalOf(page, "pending request")}, oldest first.
            </Text>
            {shown.every(isOpen) ? (
              canReview && (
                <Text c="dimmed" size="xs" visibleFrom="md">
                  In a card, <Kbd>j</Kbd> and <Kbd>k</Kbd> move, <Kbd>a</Kbd> approves, <Kbd>d</Kbd> denies
                </Text>
              )
            ) : (
              <Button variant="default" size="xs" flex="none" onClick={clear}>
                Hide resolved
              </Button>
            )}
          </Group>
          <div className="cards">
            {shown.map((it) => (
              <Card
                key={it.id}
                approval={it}
                hasLeft={!isOpen(it)}
                recent={recent}
                menu={<ApprovalMenu of={it} inRow />}
              >
                <ReviewButtons of={it} isOpen={isOpen(it)} onDecision={onDecision} />
              </Card>
            ))}
          </div>
        </>
      )}
    </section>
  );
}

function EmptyQueue() {
  const canWrite = useCan()("policies:write");
  const policy = { name: "Payments", rules: [{ effect: "require_approval", tools: ["refund"] }] };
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
      title="No pending requests"
      action={action}
      snippet={canWrite ? curl("/v1/policies", policy) : undefined}
    >
      When a policy requires approval, a tool call or token request waits until a person reviews it. New requests appear
      here automatically.
    </Empty>
  );
}
