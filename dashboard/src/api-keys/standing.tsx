// Whether an API key works. That also depends on the key or the person above it, which only the search evaluates.

import type { Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { Failure } from "../ui/loaded";
import { Status } from "../ui/status";

export type ApiKey = Schema<"ApiKey">;

export const isExpired = ({ expires_at }: ApiKey) => expires_at !== null && Date.parse(expires_at) <= Date.now();

/** Returns the state of each key, and the failure of the request for it. Without an answer, a key is only "enabled". */
export function useStanding(keys: ApiKey[]) {
  const query = useGet(
    "/v1/search",
    { query: { q: keys.map(({ id }) => id).join(","), limit: 100 } },
    { enabled: keys.length > 0 },
  );
  const stateOf = (key: ApiKey): string => {
    if (isExpired(key)) return "expired";
    if (!key.enabled) return "disabled";
    const found = query.isSuccess ? query.data.data.find(({ id }) => id === key.id)?.status : undefined;
    return found === "disabled" ? "blocked" : (found ?? "enabled");
  };
  const failure = query.error && (
    <Failure error={query.error} title="Could not check which keys work." retry={() => query.refetch()} />
  );
  return { stateOf, failure };
}

export const Environment = ({ of }: { of: { environment: Schema<"Environment"> } }) => (
  <Status status={of.environment} tone={of.environment === "test" ? "waiting" : "neutral"} />
);
