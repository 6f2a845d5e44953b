// The requests that have waited longest.

import { type GetOptions, useGet } from "../api/hooks";
import { useCan } from "../api/session";

/** Loads the `limit` oldest waiting requests, oldest first, with the number of all. */
export function useOldest(limit: number, every: GetOptions["every"]) {
  const enabled = useCan()("approvals:read");
  return useGet("/v1/approvals", { query: { status: "pending", limit, order: "asc" } }, { enabled, every });
}
