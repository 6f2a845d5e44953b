// The shared response cache. It also stores the object names that responses mention.

import { QueryCache, QueryClient } from "@tanstack/react-query";
import { abbreviated } from "../ui/format";
import { hasStatus } from "./client";

/** Maximum retries for a rate-limited request. Other failures are not retried. */
const RETRIES_MAX = 3;

/** The cache key for the IDs of all objects of `id`'s kind that this tab has seen with a name that looks the same. */
export const namesakesKey = (id: string, name: string) => [
  "name",
  /^[a-z]+_/.exec(id)?.[0] ?? "url",
  abbreviated(name).toLowerCase(),
];

/** Caches the names in a response: its `names` map and the names of the returned objects. */
export function cacheNames(response: unknown) {
  type Named = { id?: unknown; name?: unknown; kind?: unknown };
  const body = (response instanceof Object ? response : {}) as { names?: object; data?: unknown };
  const { names = {}, data, ...own } = body;
  const returned: Named[] = Array.isArray(data) ? data : [own];

  // A search returns a tool with its resource's ID.
  const objects = returned.filter(({ kind }) => kind !== "tool");
  const entries = [...Object.entries(names), ...objects.map(({ id, name }) => [id, name])];

  for (const [id, name] of entries) {
    if (typeof id !== "string" || typeof name !== "string") continue;
    cache.setQueryData(["name", id], name);
    cache.setQueryData<string[]>(namesakesKey(id, name), (ids = []) => (ids.includes(id) ? undefined : [...ids, id]));
  }
}

export const cache: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    onSuccess: cacheNames,
    onError(error, { queryKey }) {
      // The session is gone. Refetching it brings up the sign-in page.
      if (hasStatus(error, 401) && queryKey[0] !== "session") void cache.refetchQueries({ queryKey: ["session"] });
    },
  }),
  defaultOptions: {
    queries: {
      staleTime: 2_000,
      retry: (count, error) => hasStatus(error, 429) && count < RETRIES_MAX,
      // When offline, fail the request instead of silently pausing it.
      networkMode: "always",
    },
    mutations: { networkMode: "always" },
  },
});

/** Refetches the data on screen after a change. */
export const refresh = () => cache.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== "name" });
