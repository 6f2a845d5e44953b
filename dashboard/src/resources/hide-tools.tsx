// The form field that hides tools, which is the only change to them that does not require `policies:write`.

import { MultiSelect } from "@mantine/core";
import type { ReactNode } from "react";
import { filterOptions } from "../ui/matching";
import type { Tool } from "./tool-list";

type Props = { saved: Tool[]; value?: Tool[]; onChange: (tools: Tool[]) => void; error?: ReactNode };

export function HideToolsField({ saved, value = saved, onChange, error }: Props) {
  const callable = saved.filter(({ hidden }) => !hidden).map(({ name }) => name);
  const chosen = value.filter(({ name, hidden }) => hidden && callable.includes(name)).map(({ name }) => name);
  return (
    <MultiSelect
      label="Hide tools"
      description="A hidden tool cannot be called. Unhiding it requires policies:write."
      searchable
      filter={filterOptions}
      data={callable}
      value={chosen}
      onChange={(names) =>
        onChange(saved.map((tool) => (names.includes(tool.name) ? { ...tool, hidden: true } : tool)))
      }
      error={error}
    />
  );
}
