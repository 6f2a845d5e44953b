// Filters and tabs are stored in the URL, so a shared link shows the same view.

import { useNavigate, useSearch } from "@tanstack/react-router";

/** A page's query parameters. */
export type Search = Record<string, string | undefined>;

/** The prefix of the parameters that hold a list's current page. */
export const CURSORS = "after_";

/**
 * Returns a function that sets or removes URL parameters. Changing a filter returns every list to its first page. With
 * `replacesOthers`, it clears the other parameters and pushes a history entry.
 */
export function useSetParams({ replacesOthers = false } = {}) {
  const navigate = useNavigate();
  return (next: Search) => {
    const isCursor = (name: string) => name.startsWith(CURSORS);
    const isKept = ([name]: [string, unknown]) =>
      !replacesOthers && (!isCursor(name) || Object.keys(next).every(isCursor));
    const search = (old: Search) => ({ ...Object.fromEntries(Object.entries(old).filter(isKept)), ...next });
    void navigate({ to: ".", search, replace: !replacesOthers, resetScroll: false });
  };
}

/** Returns a URL parameter and a function that sets or removes it. */
export function useParam<Value extends string = string>(name: string, options?: { replacesOthers: boolean }) {
  const value = useSearch({ from: "__root__", select: (search) => search[name] }) as Value | undefined;
  const set = useSetParams(options);
  return [value, (next: string | null | undefined) => set({ [name]: next || undefined })] as const;
}
