// The names of ids. Most come with the page that mentions them; the others are looked up together.

import { useQuery } from "@tanstack/react-query";
import { get } from "./hooks";

/** The most ids that one search takes. */
const BATCH_MAX = 100;
const BATCH_WAIT_MS = 20;

let open: { ids: string[]; names: Promise<Record<string, string>> } | undefined;

async function search(ids: string[]): Promise<Record<string, string>> {
  await new Promise((resolve) => setTimeout(resolve, BATCH_WAIT_MS));
  if (open?.ids === ids) open = undefined;
  const { data, names } = await get("/v1/search", { query: { q: ids.join(","), limit: BATCH_MAX } });
  return { ...Object.fromEntries(data.map((found) => [found.id, found.name])), ...names };
}

async function lookUp(id: string): Promise<string | null> {
  if (!open || open.ids.length === BATCH_MAX) {
    const ids: string[] = [];
    open = { ids, names: search(ids) };
  }
  open.ids.push(id);
  return (await open.names)[id] ?? null;
}

/** The query for the name of an id or of a service's URL. */
export const nameQuery = (id: string) => ({
  queryKey: ["name", id],
  queryFn: () => lookUp(id),
  staleTime: 60_000,
  meta: { extra: "some names" },
});

/** Returns that name, as far as it is known. Asks the node only if `mayAsk`. */
export function useName(id: string, mayAsk: boolean): string | undefined {
  return useQuery({ ...nameQuery(id), enabled: mayAsk }).data ?? undefined;
}
