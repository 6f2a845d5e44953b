// Filters by scope and by tool.

import { Select } from "@mantine/core";
import { useState } from "react";
import { EVERY, useAll } from "../api/hooks";
import { useCan } from "../api/session";
import { filterOptions } from "../ui/matching";
import { useParam } from "../ui/params";
import { visible } from "../ui/untrusted";

const OPTIONS_SHOWN = 50;

/** Offers what resources list, narrowed by the resource filter. Accepts any text, since neither must be registered. */
function ListedFilter({ param, label }: { param: "scope" | "tool"; label: string }) {
  const [value = null, setValue] = useParam(param);
  const [chosen] = useParam("resource");
  const [typed, setTyped] = useState("");
  const [isOpen, setOpen] = useState(false);
  const enabled = useCan()("resources:read") && isOpen;
  const all = useAll("/v1/resources", { enabled, every: EVERY.never, extra: `the suggested ${param}s` }).data?.data;
  const listedBy = new Map<string, string>();
  for (const resource of all?.filter(({ id }) => !chosen || id === chosen) ?? []) {
    for (const { name } of resource[`${param}s`] ?? [])
      listedBy.set(name, listedBy.has(name) ? "several resources" : resource.name);
  }
  const names = new Set([typed.trim(), value ?? "", ...[...listedBy.keys()].sort()].filter(Boolean));
  return (
    <Select
      aria-label={label}
      placeholder={label}
      searchable
      filter={filterOptions}
      clearable
      selectFirstOptionOnChange
      allowDeselect={false}
      limit={OPTIONS_SHOWN}
      comboboxProps={{ width: 320, position: "bottom-start" }}
      data={[...names]}
      renderOption={({ option }) => (
        <span>
          <bdi>{visible(option.value)}</bdi> <bdi className="dimmed">{visible(listedBy.get(option.value) ?? "")}</bdi>
        </span>
      )}
      nothingFoundMessage={`Type a ${param}.`}
      value={value}
      onChange={setValue}
      onSearchChange={setTyped}
      onDropdownOpen={() => setOpen(true)}
      onDropdownClose={() => setOpen(false)}
    />
  );
}

export const ScopeFilter = () => <ListedFilter param="scope" label="Scope" />;
export const ToolFilter = () => <ListedFilter param="tool" label="Tool" />;
