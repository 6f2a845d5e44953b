// An approval request card: the agent's stated intent first, then the facts, then the buttons.

import { serverNow } from "../api/clock";
import { Group, Paper, Text, Title } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { type ResponseBody, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { Quote, visible } from "../ui/untrusted";
import { count } from "../ui/format";
import { Name } from "../ui/name";
import { Status, type Tone } from "../ui/status";
import { Time } from "../ui/time";
import "./approvals.css";
import { type Approval, Headline, Requested, Requester, requesterLabelOf } from "./request";
import { Requirements } from "./requirements";

const STATUSES: Record<Approval["status"], [string, Tone]> = {
  pending: ["pending", "waiting"],
  approved: ["approved", "good"],
  consumed: ["consumed", "good"],
  denied: ["denied", "bad"],
  canceled: ["canceled", "neutral"],
  expired: ["expired", "neutral"],
};

export function ApprovalStatus({ of: { status, stale } }: { of: Approval }) {
  const [label, tone] =
    stale && (status === "pending" || status === "approved") ? (["stale", "neutral"] as const) : STATUSES[status];
  return <Status status={label} tone={tone} />;
}

/** Loads the newest approvals, which cards use to count today's decisions. */
export const useRecent = () =>
  useGet(
    "/v1/approvals",
    { query: { limit: 100 } },
    { enabled: useCan()("approvals:read"), extra: "today's decisions" },
  );

/**
 * Summarizes today's decisions on similar requests from this agent. The counts are lower bounds if today spans more
 * than one page.
 */
function todaysDecisions({ id, tool, request }: Approval, { data, has_more }: ResponseBody<"/v1/approvals">): string {
  const midnight = new Date(serverNow()).setHours(0, 0, 0, 0);
  const today = data.filter(({ created_at }) => Date.parse(created_at) >= midnight);
  const isPartial = has_more && today.length === data.length;
  const isAlike = (it: Approval) =>
    it.id !== id &&
    it.request.agent_id === request.agent_id &&
    (tool ? it.tool === tool : it.request.scope.some((one) => request.scope.includes(one)));
  const alike = today.filter(isAlike);
  const denials = alike.filter(({ status }) => status === "denied").length;
  const approvals = alike.filter(({ status, answered_at }) => answered_at && status !== "denied").length;
  const what = tool ? "this tool" : request.scope.length === 1 ? "this scope" : "these scopes";
  if (!denials && !approvals) return isPartial ? "" : `This agent had no other decisions for ${what} today.`;
  const decisions = [approvals && count(approvals, "approval"), denials && count(denials, "denial")].filter(Boolean);
  return `This agent had ${isPartial ? "at least " : ""}${decisions.join(" and ")} for ${what} today.`;
}

type Props = {
  approval: Approval;
  /** Whether the request has left the queue since `approval` was fetched. */
  hasLeft?: boolean;
  recent: ReturnType<typeof useRecent>;
  menu?: ReactNode;
  children?: ReactNode;
};

export function Card({ approval, hasLeft = false, recent, menu, children }: Props) {
  const { id, status, summary, request, created_at, expires_at } = approval;
  const isOpen = status === "pending" && !hasLeft;
  const offer = summary || request.single_use ? "You are allowing exactly this, once" : "You are allowing";
  const asks = summary
    ? `${isOpen ? "asks" : "asked"} to make this call`
    : `${isOpen ? "is requesting" : "requested"} a token`;
  return (
    <Paper
      component="article"
      className="panel approval"
      data-open={isOpen || undefined}
      tabIndex={-1}
      aria-label={`Request from ${visible(requesterLabelOf(approval))}`}
    >
      <Group justify="space-between" gap="xs" wrap="nowrap" className="dimmed" h={24}>
        <Link className="quiet" to="/approvals/$id" params={{ id }}>
          <span>
            Requested <Time at={created_at} />
          </span>
        </Link>
        <Group gap={6} wrap="nowrap">
          {isOpen && (
            <span>
              expires <Time at={expires_at} />
            </span>
          )}
          <span role="status">
            {status === "pending" ? hasLeft && "No longer pending" : <ApprovalStatus of={approval} />}
          </span>
          {menu}
        </Group>
      </Group>
      <div>
        <Title order={2} fz="xl" mb={2}>
          {summary ? <Headline parts={summary} /> : isOpen ? "Approve this request?" : "Request"}
        </Title>
        <Requester of={approval} /> {asks}
        {request.subject && (
          <>
            , on behalf of <Name id={request.subject} name={request.subject_name} />
          </>
        )}
        .
      </div>
      {request.intent && <Quote text={request.intent} />}
      <Requested of={approval} title={isOpen ? offer : "What it requested"} />
      <Text c="dimmed" component="div" className="grounds">
        <Requirements of={approval} />
        {approval.reviews.map(
          ({ by, name, comment }) =>
            comment && (
              <div key={by}>
                <Name id={by} name={name} /> commented: “<bdi>{visible(comment)}</bdi>”
              </div>
            ),
        )}
        {approval.evaluation_error && (
          <div>
            <b>A rule applies only because it could not be evaluated:</b> {approval.evaluation_error.detail}.
          </div>
        )}
        {(status === "pending" || children) && recent.isSuccess && todaysDecisions(approval, recent.data)}
      </Text>
      {children}
    </Paper>
  );
}
