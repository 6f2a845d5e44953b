// What the pages of policies ask the node: all policies, and questions about changes that are still being typed.

import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { type Action, send } from "../api/client";
import { EVERY, getAll } from "../api/hooks";
import type { Change } from "./draft";
import { inOrder } from "./rules";

async function allPolicies() {
  const { data, names } = await getAll("/v1/policies");
  return { data: inOrder(data), names };
}

/** Loads the policies in the order of evaluation, which no single page has. An environment has at most 1,000. */
export const usePolicies = () =>
  useQuery({ queryKey: ["policies"], queryFn: allPolicies, refetchInterval: EVERY.seldom });

/**
 * Asks a question once its `body` has been the same for `pause` milliseconds. The answer to another body is never
 * returned, and its request is cancelled, which also ends the node's work on it. Without a body, nothing is asked.
 */
export function useAnswer<Body, Result>(
  name: string,
  body: Body | undefined,
  pause: number,
  action: (request: { body: Body; signal: AbortSignal }) => Action<Result>,
) {
  const text = JSON.stringify(body);
  const [settled] = useDebouncedValue(text, pause);
  return useQuery({
    queryKey: [name, text],
    queryFn: ({ signal }) => send(action({ body: body as Body, signal })),
    enabled: body !== undefined && settled === text,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
}

/** Lets the node check changes without making them. */
export const useDryRun = (changes: Change[] | undefined) =>
  useAnswer(
    "dry run",
    changes && { changes, dry_run: true },
    300,
    (request) => (api) => api.POST("/v1/policies/apply", request),
  );
