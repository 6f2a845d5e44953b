// The longest-waiting approval requests.

import { type GetOptions, useGet } from "../api/hooks";
import { useCan } from "../api/session";

/**
 * Loads the `limit` oldest pending requests, oldest first, and the total count. A person without the permission gets
 * those that name them.
 */
export function useOldest(limit: number, every: GetOptions["every"]) {
  const can = useCan();
  const enabled = can("approvals:read") || can("person");
  return useGet("/v1/approvals", { query: { status: "pending", limit, order: "asc" } }, { enabled, every });
}
