// The node API used by the audit checks.

import { hasStatus } from "../../api/client";
import { get } from "../../api/hooks";
import { checkpointOf, type Log, logKeys, receiptOf } from "../log";
import type { Node } from "./context";

/** HTTP statuses that mean the node has no such event. */
const NO_EVENT = [404, 410, 422];

export const nodeOf = (log: Log): Node => ({
  keys: logKeys,
  checkpoint: () => checkpointOf(log),
  receipt: (seq) =>
    receiptOf(log, seq).catch((error) =>
      NO_EVENT.some((status) => hasStatus(error, status)) ? undefined : Promise.reject(error),
    ),
  consistency: async (from, to) => (await get("/v1/audit/consistency", { query: { ...log, from, to } })).hashes,
});
