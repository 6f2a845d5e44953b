// The form field for a resource's tools. One tool is open at a time, since a resource can have hundreds.

import { Button, Paper, Select, SimpleGrid, Stack, Switch, TagsInput, TextInput } from "@mantine/core";
import { IconChevronRight } from "@tabler/icons-react";
import { type ReactNode, useState } from "react";
import type { Schema } from "../api/client";
import { RowsField } from "../ui/fields";

export type Tool = Schema<"Tool">;

type ToolProps = { tool: Tool; set: (tool: Tool) => void; scopes: string[]; error: (field: string) => ReactNode };

function ToolFields({ tool, set, scopes, error }: ToolProps) {
  return (
    <Stack gap="xs">
      <SimpleGrid cols={{ base: 1, xs: 2 }} verticalSpacing="xs">
        <TextInput
          label="Tool name"
          placeholder="refund"
          value={tool.name}
          onChange={({ target }) => set({ ...tool, name: target.value })}
          error={error("name")}
        />
        <Select
          label="Required scope"
          data={scopes}
          allowDeselect={false}
          value={tool.scope || null}
          onChange={(scope) => set({ ...tool, scope: scope ?? "" })}
          error={error("scope")}
        />
      </SimpleGrid>
      <TextInput
        label="Headline for reviewers"
        placeholder="Refund {cents} of order {order}"
        description="A path in braces, such as {body.amount}, stands for that argument in its unit."
        value={tool.summary ?? ""}
        onChange={({ target }) => set({ ...tool, summary: target.value || undefined })}
        error={error("summary")}
      />
      <TagsInput
        label="Arguments to record"
        placeholder="None"
        description="Up to eight. The audit log cannot be erased, so leave out personal data."
        splitChars={[",", " "]}
        value={tool.audit_arguments ?? []}
        onChange={(audit_arguments) => set({ ...tool, audit_arguments })}
        error={error("audit_arguments")}
      />
      <Switch
        label="Hidden"
        description="A hidden tool cannot be called, but rules can still name it."
        checked={tool.hidden ?? false}
        onChange={({ target }) => set({ ...tool, hidden: target.checked || undefined })}
        error={error("units") || error("input_schema")}
      />
    </Stack>
  );
}

type Props = {
  /** The resource's scopes. */
  scopes: string[];
  value?: Tool[] | null;
  onChange: (tools: Tool[] | null) => void;
  /** The list's error, and all errors of the form by path. Editing the list clears only the former. */
  error?: ReactNode;
  errors: Record<string, ReactNode>;
};

export function ToolListField({ scopes, value = null, onChange, error, errors }: Props) {
  const [opened, open] = useState(-1);
  const blank = { name: "", scope: scopes[0] ?? "" };
  const errorAt = (path: string) => error && Object.entries(errors).find(([it]) => it.startsWith(path))?.[1];
  const change = (tools: Tool[] | null, edited?: number) => {
    open(edited ?? (tools && tools.length > (value?.length ?? 0) ? tools.length - 1 : -1));
    onChange(tools);
  };
  const row = (tool: Tool, index: number) =>
    index === opened || errorAt(`tools[${index}]`) ? (
      <Paper withBorder p="sm" flex={1} miw={0} role="group" aria-label={`Tool ${index + 1}`}>
        <ToolFields
          tool={tool}
          set={(next) => change(value?.with(index, next) ?? null, index)}
          scopes={scopes}
          error={(field) => errorAt(`tools[${index}].${field}`)}
        />
      </Paper>
    ) : (
      <Button
        variant="default"
        flex={1}
        justify="start"
        aria-expanded={false}
        leftSection={<IconChevronRight size={14} />}
        rightSection={<span className="dimmed mono">{tool.hidden ? "hidden" : tool.scope}</span>}
        onClick={() => open(index)}
      >
        {tool.name || "Unnamed tool"}
      </Button>
    );
  return (
    <>
      <Switch
        label="List its tools"
        description="Calls to any other tool are then denied."
        checked={value !== null}
        onChange={({ target }) => change(target.checked ? [blank] : null)}
        error={value === null && error}
      />
      {value && (
        <RowsField label="Tools" value={value} onChange={change} blank={blank} error={!errorAt("tools[") && error}>
          {(tool, _, position) => row(tool, position - 1)}
        </RowsField>
      )}
    </>
  );
}
