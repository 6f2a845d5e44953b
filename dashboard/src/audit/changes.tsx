// Before-and-after values for a change.

import { Stack } from "@mantine/core";
import type { ReactNode } from "react";
import { textOf } from "../policies/draft";
import type { Rule } from "../policies/rules";
import { RuleLine } from "../policies/sentence";
import { count } from "../ui/format";
import "./audit.css";
import type { AuditEvent } from "./sentence";
import { labelOf, Value } from "./values";

/** Old and new values by field. Both are absent for secret and personal fields. */
export type FieldChanges = Record<string, { from?: unknown; to?: unknown }>;

export const changesOf = ({ data }: AuditEvent) => (data as { changes?: FieldChanges }).changes;

function Side({ is, children }: { is: "Before" | "After"; children: ReactNode }) {
  return (
    <div data-tone={is === "Before" ? "bad" : "good"}>
      <dt>{is}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Shows the rules unique to each side. If both sides have the same rules, they were reordered, so all are shown. */
function RuleChanges({ from, to }: { from: Rule[]; to: Rule[] }) {
  const only = (own: Rule[], other: Rule[]) => {
    const others = new Set(other.map(textOf));
    return own.filter((rule) => !others.has(textOf(rule)));
  };
  const removed = only(from, to);
  const added = only(to, from);
  const isReordered = !removed.length && !added.length;
  const kept = isReordered ? 0 : to.length - added.length;
  const side = (rules: Rule[]) => (
    <Stack gap={4}>
      {[...rules.entries()].map(([index, rule]) => (
        <RuleLine key={index} rule={rule} />
      ))}
      {kept > 0 && (
        <span className="dimmed">
          {rules.length ? "and" : "only"} {count(kept, "unchanged rule")}
        </span>
      )}
    </Stack>
  );
  return (
    <>
      <Side is="Before">{side(isReordered ? from : removed)}</Side>
      <Side is="After">{side(isReordered ? to : added)}</Side>
    </>
  );
}

export function Changes({ changes }: { changes: FieldChanges }) {
  return (
    <Stack gap="xs">
      {Object.entries(changes).map(([field, values]) => (
        <figure key={field} className="change">
          <figcaption>{labelOf(field)}</figcaption>
          {"to" in values || "from" in values ? (
            <dl>
              {field === "rules" ? (
                <RuleChanges from={values.from as Rule[]} to={values.to as Rule[]} />
              ) : (
                <>
                  <Side is="Before">
                    <Value field={field} value={values.from} />
                  </Side>
                  <Side is="After">
                    <Value field={field} value={values.to} />
                  </Side>
                </>
              )}
            </dl>
          ) : (
            <p>Changed. The values are not shown because the log stores no secrets or personal data.</p>
          )}
        </figure>
      ))}
    </Stack>
  );
}
