// The units of tool arguments, such as `EUR/100`. Mirrors the server's formatting for display.

import type { Schema } from "../api/client";
import { isForResource, isForTool } from "../policies/applying";
import type { Rule } from "../policies/rules";
import { number } from "../ui/format";

/** Formats a whole amount that is not negative. With the unit `EUR/100`, 14900 is "149.00 EUR". */
export function amount(value: number, unit?: string | null): string {
  if (!unit) return number(value);

  const [label, divisor = "1"] = unit.split("/");
  const decimals = divisor.length - 1;
  const digits = String(value).padStart(decimals + 1, "0");
  const point = digits.length - decimals;
  const fraction = decimals > 0 ? `.${digits.slice(point)}` : "";
  return `${number(Number(digits.slice(0, point)))}${fraction} ${label}`;
}

/** Returns the unit of a budget whose cost is a plain argument, if the rule's tools agree on one. */
export function budgetUnit(rule: Rule, resources: Schema<"Resource">[]): string | undefined {
  const path = rule.cost?.trim().match(/^call\.arguments\.(.+)$/)?.[1];
  if (!path) return undefined;

  const units = resources
    .filter((resource) => isForResource(rule, resource))
    .flatMap(({ tools }) => tools ?? [])
    .filter((tool) => isForTool(rule, tool))
    .flatMap((tool) => (tool.units && Object.hasOwn(tool.units, path) ? [tool.units[path]] : []));
  return new Set(units).size === 1 ? units[0] : undefined;
}
