// Sends approvals and denials, and describes what came of them.

import { sendEach } from "../api/bulk";
import { cache } from "../api/cache";
import type { Action } from "../api/client";
import type { Tone } from "../ui/status";
import type { Approval } from "./request";

/** `note` is an approval's comment or a denial's reason, and may be empty. */
export type Decision = { verb: "approve" | "deny"; note: string };

export type Outcome =
  | { state: "sending" }
  | { state: "done"; approval: Approval }
  | { state: "failed"; verb: Decision["verb"]; error: Error };

/** A run of quick decisions refetches the approvals once, after the last. */
const REFETCH_DELAY_MS = 400;

let refetchTimer: number | undefined;

export function decisionRequest(id: string, { verb, note }: Decision): Action<Approval> {
  const params = { path: { id } };
  if (verb === "deny") return (api) => api.POST("/v1/approvals/{id}/deny", { params, body: { reason: note || null } });
  return (api) => api.POST("/v1/approvals/{id}/approve", { params, body: note ? { comment: note } : undefined });
}

function refetchSoon() {
  clearTimeout(refetchTimer);
  refetchTimer = window.setTimeout(() => {
    void cache.invalidateQueries({
      predicate: ({ queryKey }) => /^\/v1\/(approvals|me\/activity|audit)/.test(String(queryKey[0])),
    });
  }, REFETCH_DELAY_MS);
}

/** Sends one request per ID, and reports each outcome. Closing the tab meanwhile needs confirmation. */
export async function sendDecisions(
  ids: string[],
  decision: Decision,
  onOutcome: (id: string, outcome: Outcome) => void,
) {
  const sending = new AbortController();
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal: sending.signal });

  await sendEach(ids, {
    signal: sending.signal,
    request: (id) => async (api) => {
      const result = await decisionRequest(id, decision)(api);
      if (result.data) onOutcome(id, { state: "done", approval: result.data });
      return result;
    },
    onOutcome(id, error) {
      if (error) onOutcome(id, { state: "failed", verb: decision.verb, error });
    },
  });

  sending.abort();
  refetchSoon();
}

export const isOverBudget = ({ budgets }: Approval) => budgets.some(({ exceeded }) => exceeded);

export type Report = {
  label: string;
  tone: Tone;
  sentence: string;
  /** Whether the reviewer would be misled by assuming that their decision simply took effect. */
  needsAttention: boolean;
};

const plain = (label: string, tone: Tone, sentence: string): Report => ({
  label,
  tone,
  sentence,
  needsAttention: false,
});

const caveat = (label: string, tone: Tone, sentence: string): Report => ({
  label,
  tone,
  sentence,
  needsAttention: true,
});

/** Describes the state of a request that someone has reviewed, or that can no longer be reviewed. */
export function reportOf(approval: Approval): Report {
  const { status, tool, waiting_for, obstacle } = approval;
  switch (status) {
    case "pending":
      return caveat("needs others", "waiting", `Your review is recorded. It is still waiting for ${waiting_for}.`);
    case "approved":
      if (obstacle)
        return caveat(isOverBudget(approval) ? "over budget" : "may not run", "waiting", `Approved. ${obstacle}`);
      return plain("approved", "good", `Approved. The agent can now retry its ${tool ? "call" : "request"}.`);
    case "stale":
      return caveat("stale", "neutral", `This request is stale. ${obstacle}`);
    case "consumed":
      return plain(
        "approved",
        "good",
        tool ? "Approved, and the call was allowed." : "Approved, and the token was issued.",
      );
    case "denied":
      return plain("denied", "bad", "Denied.");
    case "canceled":
      return plain("canceled", "neutral", "This request was canceled.");
    case "expired":
      return plain("expired", "neutral", "This request has expired.");
  }
}

export function reportOfOutcome(outcome: Outcome): Report {
  switch (outcome.state) {
    case "sending":
      return plain("sending", "neutral", "Sending…");
    case "done":
      return reportOf(outcome.approval);
    case "failed":
      return caveat("failed", "bad", `Could not ${outcome.verb} it: ${outcome.error.message}`);
  }
}
