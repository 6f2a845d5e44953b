// The approve and deny buttons.

import { Button, SimpleGrid, Text, Textarea } from "@mantine/core";
import { useForm } from "@mantine/form";
import { type RefObject, useCallback, useEffect, useRef, useState } from "react";
import type { Action } from "../api/client";
import { useChange } from "../api/hooks";
import { useIdentity } from "../api/session";
import { ApiForm, closeDialog, openDialog, orNull } from "../ui/form";
import { Failure } from "../ui/loaded";
import { Scopes } from "../ui/status";
import { type Approval, Requester } from "./request";

/** How long the approve button must stay in place before it accepts a click. */
const STEADY_MS = 700;

export const approval =
  (id: string, comment = ""): Action<Approval> =>
  (api) =>
    api.POST("/v1/approvals/{id}/approve", { params: { path: { id } }, body: comment ? { comment } : undefined });

/**
 * Tracks whether an element has stayed in place for a moment. Incoming requests shift the queue, and a click meant for
 * one request must never approve another.
 */
function useSteady(element: RefObject<HTMLElement | null>) {
  const last = useRef({ place: "", since: 0 });
  const [isSteady, setSteady] = useState(false);
  const measure = useCallback(() => {
    const { x = 0, y = 0 } = element.current?.getBoundingClientRect() ?? {};
    const place = String([x + scrollX, y + scrollY].map((it) => Math.round(it / 8)));
    if (place !== last.current.place) last.current = { place, since: performance.now() };
    const steady = performance.now() - last.current.since >= STEADY_MS;
    setSteady(steady);
    return steady;
  }, [element]);
  useEffect(() => {
    const timer = setInterval(measure, 100);
    return () => clearInterval(timer);
  }, [measure]);
  return { isSteady, measure };
}

/** Returns whether the caller can deny a request and, as far as the client can tell, why they cannot approve it. */
export function useReviewEligibility({ request, requirements, waiting_for, asked_by, reviews, stale }: Approval) {
  const { person, key_id, permissions } = useIdentity();
  const me = person?.id ?? key_id ?? "";
  const isSubject = request.subject === me;
  const isReviewer = permissions.includes("approvals:write");
  const isIn = (groups: string[]) => groups.some((group) => person?.groups.includes(group));

  // Only the node knows whether a person's groups replace the permission, so it has the last word.
  const whyNot = ({ subject, groups }: Approval["requirements"][number]["approvers"]) => {
    if (subject) return !isSubject && "Only the person the agent is acting for can confirm this request.";
    if (!groups && !isReviewer) return "You need the approvals:write permission to approve.";
    if (asked_by.includes(me)) return "You are a party to this request, so someone else must approve it.";
    return !!groups && !isIn(groups) && "You are not in any group that can approve this request.";
  };
  const open = requirements.filter(({ missing, approved_by }) => missing > 0 && !approved_by.includes(me));
  const reasons = open.map(({ approvers }) => whyNot(approvers));
  const canHelp = reasons.includes(false);
  const blockers: [boolean, string][] = [
    [stale, "The agent or its tool changed after this request, so it is stale. The agent must send a new one."],
    [
      !canHelp && reviews.some(({ by }) => by === me),
      `Your review is recorded. It is still waiting for ${waiting_for}.`,
    ],
    [!canHelp, [...new Set(reasons)].join(" ")],
  ];

  const isNamed = isSubject || requirements.some(({ approvers }) => isIn(approvers.groups ?? []));
  return { canDeny: isNamed || isReviewer, blocker: blockers.find(([applies]) => applies)?.[1] };
}

function DenialForm({ of, onDone }: { of: Approval; onDone: (denied: Approval) => void }) {
  const { id, tool, request } = of;
  const form = useForm({ initialValues: { reason: "" } });
  return (
    <ApiForm
      form={form}
      action={({ reason }) =>
        (api) =>
          api.POST("/v1/approvals/{id}/deny", { params: { path: { id } }, body: { reason: orNull(reason.trim()) } })
        }
      submit="Deny request"
      onDone={(denied: Approval) => {
        closeDialog();
        onDone(denied);
      }}
    >
      <Text component="div">
        <Requester of={of} /> {tool ? "cannot make this call to" : "will not get a token with"}{" "}
        <Scopes scopes={tool ? [tool] : request.scope} most={4} />. The denial lasts for an hour.
      </Text>
      <Textarea
        label="Reason"
        description="Optional. The agent sees it, and the audit log records it permanently, so do not include personal data."
        data-autofocus
        {...form.getInputProps("reason")}
      />
    </ApiForm>
  );
}

export const deny = (of: Approval, onDone: (denied: Approval) => void = () => {}) =>
  openDialog("Deny this request?", <DenialForm of={of} onDone={onDone} />);

type Props = { of: Approval; isOpen: boolean; onDecision: (answered: Approval) => void };

/**
 * The buttons stay mounted after a decision and are never `disabled`, so they keep focus and the card keeps its height.
 */
export function ReviewButtons({ of, isOpen, onDecision }: Props) {
  const { canDeny, blocker } = useReviewEligibility(of);
  const button = useRef<HTMLButtonElement>(null);
  const { isSteady, measure } = useSteady(button);
  const change = useChange<Approval>();
  const [comment, setComment] = useState("");
  const canApprove = isOpen && !blocker && !change.isPending;
  const off = (isOff: boolean) => (isOff ? { "aria-disabled": true, "data-disabled": true } : {});
  return (
    <>
      {canDeny && (
        <details>
          <summary className="dimmed">Add a comment</summary>
          <Textarea
            aria-label="Comment"
            description="It is saved if you approve. The audit log records it permanently, so do not include personal data."
            value={comment}
            readOnly={!canApprove}
            onChange={(event) => setComment(event.currentTarget.value)}
            // The queue would take a typed "a" for its shortcut.
            onKeyDown={(event) => event.stopPropagation()}
          />
        </details>
      )}
      {canDeny && (
        <SimpleGrid cols={2} spacing="xs">
          <Button
            variant="default"
            h={42}
            aria-keyshortcuts="d"
            {...off(!isOpen)}
            onClick={() => isOpen && deny(of, onDecision)}
          >
            Deny…
          </Button>
          <Button
            ref={button}
            h={42}
            aria-keyshortcuts="a"
            {...off(!canApprove)}
            aria-disabled={!canApprove || !isSteady}
            onClick={() =>
              canApprove && measure() && change.mutate(approval(of.id, comment.trim()), { onSuccess: onDecision })
            }
          >
            Approve
          </Button>
        </SimpleGrid>
      )}
      {isOpen && blocker && (
        <Text c="dimmed" size="xs" role="status">
          {blocker}
        </Text>
      )}
      {change.error && <Failure error={change.error} title="Could not approve the request." />}
    </>
  );
}
