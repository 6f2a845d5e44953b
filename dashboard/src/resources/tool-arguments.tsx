// The table of a tool's arguments.

import { Button, Code } from "@mantine/core";
import { useState } from "react";
import { Nothing } from "../ui/empty";
import { number } from "../ui/format";
import { type Column, DataTable } from "../ui/list";
import { Panel } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Untrusted } from "../ui/untrusted";
import { type Argument, argumentsOf, dotted, ITEM, isOpen, keyOf, pathText, type Tool } from "./signature";

const ARGUMENTS_SHOWN = 12;
const CHOICES_SHOWN = 8;

const literal = (value: unknown) => (typeof value === "string" && value ? value : JSON.stringify(value));

function TypeOf({ argument: { type, itemType, choices, unit } }: { argument: Argument }) {
  return (
    <div>
      {type === "array" ? "list" : type}
      {itemType && itemType !== "any" && ` of ${itemType === "array" ? "list" : itemType}s`}
      {unit && (
        <>
          , in <Untrusted text={unit} />
        </>
      )}
      {choices && (
        <>
          : <Scopes scopes={choices.map(literal)} most={CHOICES_SHOWN} />
        </>
      )}
    </div>
  );
}

function Presence({ argument }: { argument: Argument }) {
  if (argument.isRequired) return "Required";
  if ((argument.default ?? null) === null) return <span className="dimmed">Optional</span>;

  return (
    <span>
      Defaults to{" "}
      <Code>
        <Untrusted text={literal(argument.default)} most={60} />
      </Code>
    </span>
  );
}

export function ToolArguments({ tool }: { tool: Tool }) {
  const [isAll, showAll] = useState(false);
  const all = [...argumentsOf(tool).values()].filter(({ path }) => path.at(-1) !== ITEM);

  const columns: (Column<Argument> | false)[] = [
    {
      title: "Argument",
      cell: ({ path }) => (
        <span>
          <Code>
            <Untrusted text={pathText(path)} />
          </Code>{" "}
          {tool.audit_arguments?.some((name) => name === dotted(path)) && <Status status="audited" />}
        </span>
      ),
    },
    { title: "Type", cell: (argument) => <TypeOf argument={argument} /> },
    Boolean(tool.input_schema) && { title: "Presence", cell: (argument) => <Presence argument={argument} /> },
  ];

  return (
    <Panel title="Arguments" description={descriptionOf(tool)}>
      {all.length ? (
        <DataTable
          label="Arguments"
          items={isAll ? all : all.slice(0, ARGUMENTS_SHOWN)}
          columns={columns}
          keyOf={({ path }) => keyOf(path)}
        />
      ) : (
        <Nothing>It declares no arguments.</Nothing>
      )}
      {!isAll && all.length > ARGUMENTS_SHOWN && (
        <Button variant="subtle" size="compact-sm" mt="xs" onClick={() => showAll(true)}>
          Show {number(all.length - ARGUMENTS_SHOWN)} more
        </Button>
      )}
    </Panel>
  );
}

function descriptionOf(tool: Tool): string {
  if (!tool.input_schema) return "It has no input schema, so any argument is accepted and rules on them are unchecked.";
  return isOpen(tool) ? "It also accepts other arguments." : "A call with any other argument is denied.";
}
