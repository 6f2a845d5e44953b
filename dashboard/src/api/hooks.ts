// Reading from the API and changing through it, in components.

import { type UseQueryResult, useMutation, useQuery } from "@tanstack/react-query";
import type { paths } from "../schema";
import { refresh } from "./cache";
import { type Action, send } from "./client";

type Get<Path extends keyof paths> = NonNullable<paths[Path]["get"]>;
type Json<Body> = { responses: { 200: { content: { "application/json": Body } } } };

/** The paths that answer a GET with JSON. */
export type GetPath = { [Path in keyof paths]: paths[Path] extends { get: Json<unknown> } ? Path : never }[keyof paths];
export type Answer<Path extends GetPath> = Get<Path> extends Json<infer Body> ? Body : never;
export type Params<Path extends GetPath> = Get<Path> extends { parameters: infer All } ? Partial<All> : never;
export type Query<Data> = UseQueryResult<Data, Error>;

/** Pauses between two loads, in milliseconds. A page must stay far below the 20 requests a second of the plan `free`. */
export const EVERY = { live: 2_000, often: 5_000, seldom: 15_000, never: false } as const;

export type GetOptions = {
  enabled?: boolean;
  every?: (typeof EVERY)[keyof typeof EVERY];
  /** Names an answer that is read outside `<Loaded>`, as in "the suggestions". `<Omissions>` then shows its failure. */
  extra?: string;
};

export const get = <Path extends GetPath>(path: Path, params?: Params<Path>) =>
  send((api) => api.GET(path as never, { params } as never)) as Promise<Answer<Path>>;

/** Loads an answer, and keeps it current while the tab is visible. An answer never outlasts its parameters. */
export function useGet<Path extends GetPath>(
  path: Path,
  params?: Params<Path>,
  { enabled, every = EVERY.seldom, extra }: GetOptions = {},
): Query<Answer<Path>> {
  const queryFn = () => get(path, params);
  return useQuery({ queryKey: [path, params], queryFn, enabled, refetchInterval: every, meta: { extra } });
}

/** The most items of one page of a list. */
export const PAGE_MAX = 100;

/** The lists of which an organisation has at most 1,000 items. */
type ShortList = "/v1/api-keys" | "/v1/domains" | "/v1/policies" | "/v1/resources" | "/v1/webhooks";

/** The pause between two pages of a list that only adds to a page, which leaves most of the rate to the page itself. */
const PAUSE_MS = 250;

/** Loads every page of a short list, with `pause` milliseconds between two. */
export async function getAll<Path extends ShortList>(path: Path, pause = 0) {
  const [data, names]: [unknown[], Record<string, string>] = [[], {}];
  let starting_after: string | undefined;
  do {
    if (starting_after) await new Promise((resolve) => setTimeout(resolve, pause));
    const page = await get<ShortList>(path, { query: { limit: PAGE_MAX, starting_after } });
    data.push(...page.data);
    Object.assign(names, page.names);
    starting_after = page.next_starting_after ?? undefined;
  } while (starting_after);
  return { data, names } as Answer<Path> extends { data: infer Items } ? { data: Items; names: typeof names } : never;
}

/** Loads a whole short list at a gentle rate, and keeps it current. */
export function useAll<Path extends ShortList>(path: Path, { enabled, every = EVERY.seldom, extra }: GetOptions = {}) {
  const queryFn = () => getAll(path, PAUSE_MS);
  return useQuery({ queryKey: [path, "all"], queryFn, enabled, refetchInterval: every, meta: { extra } });
}

/** Searches for a text that can be a secret. It travels in the body, and is forgotten with the component. */
export function useFound(q: string) {
  const queryFn = () => send((api) => api.POST("/v1/search", { body: { q } }));
  return useQuery({ queryKey: ["search", q], queryFn, enabled: q !== "", gcTime: 0 });
}

/** Sends changes. Afterwards everything is loaded again, also after a failure, whose outcome can be unknown. */
export function useChange<Result>() {
  return useMutation({ mutationFn: (action: Action<Result>) => send(action), onSettled: () => void refresh() });
}
