/** The policy that must govern every kind of tool unchanged. */

import { readFileSync } from "node:fs";
import type { models } from "@authrai/sdk";
import type { DevNode } from "@authrai/sdk/testing";

export const PAY = "https://pay.example";

const file = new URL("../../../tests/vectors/refund-policy.json", import.meta.url);
const REFUNDS: models.CreatePolicyParams = JSON.parse(readFileSync(file, "utf8"));
export const BUDGET = REFUNDS.rules[1] as Extract<(typeof REFUNDS.rules)[number], { effect: "throttle" }>;

/** Registers the resource that the policy names, and returns the policy. */
export async function registerRefunds(node: DevNode, scope: string): Promise<models.Policy> {
  await node.resource(PAY, scope, { name: "Pay", allowed_people: "everyone" });
  return node.api.policies.create(REFUNDS);
}

/** Returns what an agent has spent of a policy's budget. */
export async function spentBy(node: DevNode, policyId: string, agentId: string): Promise<number> {
  const { data } = await node.api.budgets.list({ policy_id: policyId });
  return data.find(({ holder }) => holder === agentId)?.spent ?? 0;
}
