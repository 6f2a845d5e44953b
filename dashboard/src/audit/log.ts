// Selects the log a page shows, and fetches individual items from it.

import { useQuery } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import { type Schema, send } from "../api/client";
import { get } from "../api/hooks";
import { useCan } from "../api/session";

/** The organization log an operator selected. An empty object means the caller's own log. */
export type Log = { organization_id?: string; environment?: Schema<"Environment"> };

export function useLog(): Log {
  const { organization_id, environment } = useSearch({ from: "__root__" });
  const isOperator = useCan()("operator_key");
  return isOperator && organization_id ? { organization_id, environment: environment as Log["environment"] } : {};
}

/** Loads an event by `seq` or ID. `event` is undefined if the log has no such event. */
export function useEvent(id: string, log: Log) {
  const queryFn = async () => {
    const seq = /^\d+$/.test(id)
      ? Number(id)
      : (await get("/v1/search", { query: { q: id, kind: "event" } })).data.find((result) => result.id === id)?.seq;
    if (!seq) return {};
    const { data, names } = await get("/v1/audit", { query: { ...log, after_seq: seq - 1, limit: 1 } });
    return { event: data.find((event) => event.seq === seq), names };
  };
  return useQuery({ queryKey: ["event", id, log], queryFn });
}

export const checkpointOf = (query: Log) =>
  send((api) => api.GET("/v1/audit/checkpoint", { params: { query }, parseAs: "text" }));

export const receiptOf = (log: Log, seq: number) =>
  send((api) => api.GET("/v1/audit/proof", { params: { query: { ...log, seq } }, parseAs: "text" }));

export const logKeys = () => send((api) => api.GET("/.well-known/audit-keys", { parseAs: "text" }));
