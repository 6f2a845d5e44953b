// Finds the call rules that can apply to a resource or to one of its tools. Mirrors the server's matching
// for display.

import type { Schema } from "../api/client";
import type { Policy, Rule } from "./rules";

/** A rule and its position in a policy. */
export type PlacedRule = { policy: Policy; index: number; rule: Rule };

/** Matches a pattern in which `*` stands for any text. A regular expression could take exponential time. */
function matches(pattern: string, text: string): boolean {
  const [first = "", ...parts] = pattern.split("*");
  const last = parts.pop();
  if (last === undefined) return text === first;
  let end = first.length;
  for (const part of parts) {
    const start = text.indexOf(part, end);
    if (start < 0) return false;
    end = start + part.length;
  }
  return text.startsWith(first) && text.slice(end).endsWith(last);
}

/** Returns the normal form of a target. */
export function normalized(target: string): string {
  const url = URL.parse(target);
  return url?.host ? url.href.replace(/^([^/]*\/\/[^/]*)\/$/, "$1") : target;
}

/** Returns whether a rule covers `resource`, by naming it or by naming none. */
export function isForResource({ resources }: Rule, { id, name }: Schema<"Resource">): boolean {
  return resources?.some((reference) => reference === id || reference.toLowerCase() === name.toLowerCase()) ?? true;
}

/** A tool has a `scope` only if its resource lists it. */
export type CalledTool = { name: string; scope?: string };

/** Returns whether a call rule can apply to a tool. Its agents and condition may still rule out a call. */
export function isForTool({ tools, except_tools, except_scopes }: Rule, { name, scope }: CalledTool): boolean {
  if (except_tools?.some((pattern) => matches(pattern, name))) return false;
  if (scope && except_scopes?.some((pattern) => matches(pattern, scope))) return false;

  return tools?.some((pattern) => matches(pattern.toLowerCase(), name.toLowerCase())) ?? false;
}

function isCallRuleAt(rule: Rule, resource: Schema<"Resource">): boolean {
  if (!rule.tools || !isForResource(rule, resource)) return false;

  return resource.tools?.some((tool) => isForTool(rule, tool)) ?? true;
}

/** Returns the active call rules that can apply at `resource`, and to one of its tools if it lists them. */
export function callRulesAt(resource: Schema<"Resource">, policies: Policy[]): PlacedRule[] {
  return policies
    .filter(({ is_active }) => is_active)
    .flatMap((policy) => policy.rules.map((rule, index) => ({ policy, index, rule })))
    .filter(({ rule }) => isCallRuleAt(rule, resource));
}
