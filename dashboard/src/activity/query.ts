// Loads calls, and describes the filters that select them.

import { useQuery } from "@tanstack/react-query";
import type { Schema } from "../api/client";
import { type GetOptions, get, type Params } from "../api/hooks";
import { useCan } from "../api/session";
import { type Period, startOf } from "../stats/stats";

export type Calls = Schema<"CallList">;
export type Call = Schema<"Call">;
export type Decision = Call["decision"];

type Query = NonNullable<Params<"/v1/activity">["query"]>;

/** Selects calls, and the budgets that they are charged to. */
export type CallFilter = Pick<Query, "agent_id" | "person_id" | "resource" | "tool" | "policy_id">;

/** A request for calls. A `period` becomes `from` with each poll, so the cache key stays the same as time passes. */
export type CallQuery = Query & { period?: Period };

/** Each decision's label, and what it means if the label does not say. */
export const DECISIONS: Record<Decision, { label: string; hint?: string }> = {
  allowed: { label: "Allowed" },
  denied: { label: "Denied" },
  throttled: { label: "Throttled", hint: "by a budget" },
  pending: { label: "Pending", hint: "approval" },
};

export const isDecision = (text = ""): text is Decision => Object.hasOwn(DECISIONS, text);

/** Loads a page of calls and their totals, if the caller can read them. */
export function useCalls({ period, ...query }: CallQuery, { enabled = true, every, extra }: GetOptions = {}) {
  const mayRead = useCan()("audit:read");
  return useQuery({
    queryKey: ["/v1/activity", query, period],
    queryFn: () => get("/v1/activity", { query: period ? { ...query, from: startOf(period) } : query }),
    refetchInterval: every,
    enabled: enabled && mayRead,
    meta: { extra },
  });
}
