// Finds what a draft's rules still lack. A rule with a gap is never sent, so no default can stand in for a choice.

import { read } from "./conditions/read";
import { isIncomplete } from "./conditions/rows";
import type { FieldError } from "./draft";
import type { Rule } from "./rules";

/** Returns a rule's gaps, by field. */
export function gapsOf(rule: Rule): FieldError[] {
  const isBudget = rule.effect === "throttle";
  const hasNoTools = rule.tools?.length === 0;
  const needsResource = rule.resources?.length === 0 || (isBudget && rule.tools && !hasNoTools && !rule.resources);
  const messages = {
    tools: hasNoTools && "Choose a tool.",
    scopes: rule.scopes?.length === 0 && "Choose a scope, or enter * for all of them.",
    resources: needsResource && "Choose a resource.",
    condition: read(rule.condition)?.flat().some(isIncomplete) && "Complete the condition.",
    limit: isBudget && rule.limit === undefined && "Enter a limit.",
  };
  return Object.entries(messages).flatMap(([field, message]) => (message ? [{ field, message }] : []));
}
