// How similar requests were decided today. An agent that keeps asking deserves a second look.

import { serverNow } from "../api/clock";
import { type ResponseBody, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { count } from "../ui/format";
import type { Approval } from "./request";

export type Recent = ResponseBody<"/v1/approvals">;

/** Loads the newest approvals, if the caller can read them all. */
export function useRecent(): Recent | undefined {
  const enabled = useCan()("approvals:read");
  return useGet("/v1/approvals", { query: { limit: 100 } }, { enabled, extra: "today's decisions" }).data;
}

function isSimilar({ id, tool, request }: Approval, other: Approval) {
  if (other.id === id || other.request.agent_id !== request.agent_id) return false;
  return tool ? other.tool === tool : other.request.scope.some((scope) => request.scope.includes(scope));
}

/** Summarizes today's decisions, if there are any. The counts are lower bounds if today spans more than one page. */
export function todaysDecisions(approval: Approval, { data, has_more }: Recent): string | undefined {
  const midnight = new Date(serverNow()).setHours(0, 0, 0, 0);
  const today = data.filter(({ created_at }) => Date.parse(created_at) >= midnight);
  const similar = today.filter((other) => isSimilar(approval, other));
  const denials = similar.filter(({ status }) => status === "denied").length;
  const approvals = similar.filter(({ status, decided_at }) => decided_at && status !== "denied").length;
  if (!denials && !approvals) return undefined;

  const bound = has_more && today.length === data.length ? "at least " : "";
  const decisions = [approvals && count(approvals, "approval"), denials && count(denials, "denial")].filter(Boolean);
  const scopes = approval.request.scope.length === 1 ? "this scope" : "these scopes";
  return `This agent had ${bound}${decisions.join(" and ")} for ${approval.tool ? "this tool" : scopes} today.`;
}
