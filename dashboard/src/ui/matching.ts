// Client-side search, with the same rule as the API's `q`.

import type { ComboboxItem, OptionsFilter } from "@mantine/core";

/** Returns whether `text` contains every word of `query`, in any order and ignoring case. */
export function matches(text: string, query: string) {
  const lowercase = text.toLowerCase();
  return query
    .toLowerCase()
    .split(/\s+/)
    .every((word) => lowercase.includes(word));
}

/** The `filter` for a searchable Mantine field. Matches an option's label or value. */
export const filterOptions: OptionsFilter = ({ options, search, limit }) => {
  const isMatch = ({ label, value }: ComboboxItem) => matches(`${label} ${value}`, search);
  return options
    .map((option) => ("items" in option ? { ...option, items: option.items.filter(isMatch) } : option))
    .filter((option) => ("items" in option ? option.items.length > 0 : isMatch(option)))
    .slice(0, limit);
};
