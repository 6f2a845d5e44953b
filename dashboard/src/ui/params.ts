// Filters and tabs live in the URL, so that a link shows another person the same.

import { useNavigate, useSearch } from "@tanstack/react-router";

/** The query of every page: text by name. */
export type Search = Record<string, string | undefined>;

/**
 * Returns a parameter of the URL, and a function that changes or removes it. One that `replacesOthers` removes the other
 * parameters, and makes a step in the browser's history.
 */
export function useParam<Value extends string = string>(name: string, { replacesOthers = false } = {}) {
  const value = useSearch({ from: "__root__", select: (search) => search[name] }) as Value | undefined;
  const navigate = useNavigate();
  const set = (next: string | null | undefined) => {
    const search = (old: Search) => ({ ...(replacesOthers ? {} : old), [name]: next || undefined });
    void navigate({ to: ".", search, replace: !replacesOthers, resetScroll: false });
  };
  return [value, set] as const;
}
