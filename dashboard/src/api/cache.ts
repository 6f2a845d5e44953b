// The one cache of all answers. It also keeps the names that answers mention.

import { QueryCache, QueryClient } from "@tanstack/react-query";
import { hasStatus } from "./client";

/** How often a request is repeated that was beyond the rate of the plan. No other failure is repeated at once. */
const RETRIES_MAX = 3;

/** Remembers the names in an answer: its map `names`, and the names of its own objects. */
function learnNames(answer: unknown) {
  type Named = { id?: unknown; name?: unknown };
  const { names = {}, data, ...own } = (answer instanceof Object ? answer : {}) as { names?: object; data?: unknown };
  const objects: Named[] = Array.isArray(data) ? data : [own];
  for (const [id, name] of [...Object.entries(names), ...objects.map((it) => [it.id, it.name])]) {
    if (typeof id === "string" && typeof name === "string") cache.setQueryData(["name", id], name);
  }
}

export const cache: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    onSuccess: learnNames,
    onError(error, { queryKey }) {
      // The session has ended, which leads to the page for signing in.
      if (hasStatus(error, 401) && queryKey[0] !== "session") void cache.refetchQueries({ queryKey: ["session"] });
    },
  }),
  defaultOptions: {
    queries: {
      staleTime: 2_000,
      retry: (count, error) => hasStatus(error, 429) && count < RETRIES_MAX,
      // Without a network, a request must fail rather than wait unnoticed.
      networkMode: "always",
    },
    mutations: { networkMode: "always" },
  },
});

/** Loads again what is shown, because something has changed. */
export const refresh = () => cache.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== "name" });
