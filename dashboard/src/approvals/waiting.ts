// The longest-waiting approval requests.

import { EVERY, type GetOptions, useGet } from "../api/hooks";
import { useCan } from "../api/session";

/** Every person can list the approvals that name them. */
function useCanList() {
  const can = useCan();
  return can("approvals:read") || can("person");
}

/** Loads the `limit` oldest pending requests, oldest first, and the total count. */
export function useOldest(limit: number, every: GetOptions["every"]) {
  const query = { status: "pending", limit, order: "asc" } as const;
  return useGet("/v1/approvals", { query }, { enabled: useCanList(), every });
}

/** Loads the oldest request in the caller's inbox, and how many it holds. */
export function useWaiting() {
  const query = { decidable: true, limit: 1, order: "asc" } as const;
  return useGet("/v1/approvals", { query }, { enabled: useCanList(), every: EVERY.often });
}
