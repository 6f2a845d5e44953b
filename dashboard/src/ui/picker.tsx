// Fields that select an ID by searching for a name.

import { Autocomplete, MultiSelect, Select } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQueries } from "@tanstack/react-query";
import { useState } from "react";
import type { Schema } from "../api/client";
import { EVERY, useGet } from "../api/hooks";
import { detailQuery, isAmbiguous, nameQuery } from "../api/names";
import { useCan } from "../api/session";
import { shortened } from "./copy";
import { abbreviated } from "./format";
import { Mention, Qualifier, qualifierOf } from "./name";
import { visible } from "./untrusted";

export type Kind = Schema<"SearchResult">["kind"];

const labelOf = (id: string, name: string, detail?: string | null) =>
  visible(abbreviated(name)) + (isAmbiguous(id, name) ? ` (${qualifierOf(id, detail)})` : "");

const Option = ({ of }: { of?: Schema<"SearchResult"> }) =>
  of && (
    <span>
      <Mention name={of.name} /> <bdi className="dimmed">{visible(abbreviated(of.detail ?? ""))}</bdi>
      <Qualifier id={of.id} name={of.name} owner={null} />
    </span>
  );

/** Returns select props that offer the search results, and always include the `chosen` IDs. */
function useSearchOptions(kinds: Kind | Kind[], chosen: string[]) {
  const [typed, setTyped] = useState("");
  const [isOpen, setOpen] = useState(false);

  const names = useQueries({ queries: chosen.map(nameQuery) });
  const nameAt = (id: string, index: number) => names[index]?.data ?? shortened(id);
  const owners = useQueries({
    queries: chosen.map((id, index) => ({ ...detailQuery(id), enabled: isAmbiguous(id, nameAt(id, index)) })),
  });
  const labels = new Map(chosen.map((id, index) => [id, labelOf(id, nameAt(id, index), owners[index]?.data)]));

  const [q] = useDebouncedValue([...labels.values()].includes(typed) ? "" : typed.trim(), 200);
  // Search accepts one kind or all kinds. Given several, list the first until the user types.
  const all = [kinds].flat();
  const kind = q && all.length > 1 ? undefined : all[0];
  const found = useGet("/v1/search", { query: { kind, q: q || undefined } }, { enabled: isOpen, every: EVERY.never });

  const offered = found.data?.data.filter((result) => all.includes(result.kind)) ?? [];
  const results = new Map(offered.map((result) => [result.id, result]));
  for (const { id, name, detail } of offered) labels.set(id, labelOf(id, name, detail));

  const none = found.data?.truncated ? "Type more of the name." : "No matches.";
  return {
    searchable: true,
    data: [...labels].map(([value, label]) => ({ value, label })),
    filter: ({ options }) => options.filter((option) => "value" in option && results.has(option.value)),
    renderOption: ({ option }) => <Option of={results.get(option.value)} />,
    nothingFoundMessage: found.error?.message ?? (found.data ? none : "Searching…"),
    onSearchChange: setTyped,
    onDropdownOpen: () => setOpen(true),
    onDropdownClose: () => setOpen(false),
  } satisfies Select.Props;
}

export function Picker({ kind, ...props }: { kind: Kind | Kind[] } & Select.Props) {
  return (
    <Select {...useSearchOptions(kind, props.value ? [props.value] : [])} {...props} value={props.value || null} />
  );
}

type MultiProps = MultiSelect.Props & {
  kind: Kind;
  /** Receives text that was typed but not picked. Dropping it would leave the list empty, which can mean "all". */
  onUnpicked?: (text: string) => void;
};

export function MultiPicker({ kind, onUnpicked, ...props }: MultiProps) {
  return (
    <MultiSelect
      {...useSearchOptions(kind, props.value ?? [])}
      onBlur={({ target }) => target.value.trim() && onUnpicked?.(target.value.trim())}
      {...props}
    />
  );
}

/** A token target field. Accepts any text, or a resource URL picked by name. */
export function TargetField(props: Autocomplete.Props) {
  const [q] = useDebouncedValue(props.value?.trim() || undefined, 200);
  const options = { enabled: useCan()("resources:read"), every: EVERY.never, extra: "the suggested resources" };
  const found = useGet("/v1/search", { query: { kind: "resource", q } }, options).data?.data ?? [];
  const names = new Map(found.map(({ detail, name }) => [detail ?? "", name]));
  return (
    <Autocomplete
      data={[...names.keys()]}
      filter={({ options }) => options}
      renderOption={({ option }) => (
        <span>
          <bdi>{visible(names.get(option.value) ?? "")}</bdi> <bdi className="dimmed">{visible(option.value)}</bdi>
        </span>
      )}
      {...props}
    />
  );
}
