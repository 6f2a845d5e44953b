// The shape of a rule, and the order in which rules decide.

import type { Schema } from "../api/client";

export type Policy = Schema<"Policy">;
export type Effect = Schema<"Effect">;

type Fields<Name extends "AllowRule" | "ThrottleRule" | "RequireApprovalRule"> = Partial<Omit<Schema<Name>, "effect">>;

/** A rule of any effect, or the draft of one. */
export type Rule = { effect: Effect } & Fields<"AllowRule"> & Fields<"ThrottleRule"> & Fields<"RequireApprovalRule">;

/** The fields that select requests, whatever the effect. */
export type Selector = Exclude<keyof Schema<"DenyRule">, "effect">;

/** The effects, in the order in which they decide among rules of one priority. */
export const EFFECTS: Effect[] = ["deny", "require_approval", "throttle", "allow"];

/** The effect to which each of the other fields belongs. */
export const EFFECT_OF: Record<Exclude<keyof Rule, Selector | "effect">, Effect> = {
  max_ttl: "allow",
  limit: "throttle",
  window_seconds: "throttle",
  per: "throttle",
  approvers: "require_approval",
  approval_ttl: "require_approval",
  single_use: "require_approval",
};

const strictest = ({ rules }: Policy) => Math.min(...rules.map(({ effect }) => EFFECTS.indexOf(effect)));

/** Sorts policies so that the one whose rule would decide comes first. */
export const inOrder = (policies: Policy[]) =>
  policies.toSorted((a, b) => b.priority - a.priority || strictest(a) - strictest(b) || a.id.localeCompare(b.id));

const ordinals = new Intl.PluralRules("en", { type: "ordinal" });

/** Returns "1st rule" for the index 0. An ordinal cannot be mistaken for the index, which the API shows. */
export function ruleName(index: number): string {
  const endings: Record<string, string> = { one: "st", two: "nd", few: "rd" };
  return `${index + 1}${endings[ordinals.select(index + 1)] ?? "th"} rule`;
}
