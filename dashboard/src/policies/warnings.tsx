// Warnings about rules that are valid, but may not apply as intended.

import { Alert } from "@mantine/core";
import type { Schema } from "../api/client";
import { Message, Untrusted } from "../ui/untrusted";
import { DRAFT_PATH } from "./queries";
import { ruleName } from "./rules";

type Warning = Schema<"PolicyWarning">;

const TITLE = "Some rules may not apply as intended";

export function WarningText({ warning, namesPolicy }: { warning: Warning; namesPolicy?: boolean }) {
  return (
    <>
      {ruleName(warning.rule)}
      {namesPolicy && (
        <>
          {" of "}
          <b>
            <Untrusted text={warning.policy_name ?? warning.policy_id} />
          </b>
        </>
      )}
      : <Message text={warning.message} />
    </>
  );
}

export function Warnings({ warnings, namesPolicy }: { warnings?: Warning[] | null; namesPolicy?: boolean }) {
  if (!warnings?.length) return null;
  return (
    <Alert color="yellow" role="note" title={TITLE}>
      {[...warnings.entries()].map(([index, warning]) => (
        <div key={index}>
          <WarningText warning={warning} namesPolicy={namesPolicy} />
        </div>
      ))}
    </Alert>
  );
}

function PlanWarningText({ warning: { path, message } }: { warning: Schema<"PlanWarning"> }) {
  const index = path.slice(DRAFT_PATH.length).match(/^rules\[(\d+)\]/)?.[1];
  return (
    <div>
      {index && `${ruleName(Number(index))}: `}
      <Message text={message} />
    </div>
  );
}

const LEVELS = [
  { level: "warning", color: "yellow", title: TITLE },
  { level: "note", color: "gray", title: "Notes" },
] as const;

/** Shows the warnings and notes in a draft's plan. */
export function DraftWarnings({ warnings = [] }: { warnings?: Schema<"PlanWarning">[] }) {
  return LEVELS.map(({ level, color, title }) => {
    const shown = warnings.filter((warning) => warning.level === level);
    if (!shown.length) return null;

    return (
      <Alert key={level} color={color} role="note" title={title}>
        {[...shown.entries()].map(([index, warning]) => (
          <PlanWarningText key={index} warning={warning} />
        ))}
      </Alert>
    );
  });
}
