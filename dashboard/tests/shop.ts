// An organization with a resource that has tools, and an agent that calls them.

import { randomUUID } from "node:crypto";
import type { Page } from "@playwright/test";
import type { Api } from "./node";

export const TARGET = "https://pay.example";
export const SCOPE = "notes.read";
export const TOOLS = [
  {
    name: "refund",
    scope: SCOPE,
    summary: "Refund {cents} cents of order {order}",
    audit_arguments: ["cents", "order"],
  },
  { name: "search", scope: SCOPE },
];
export const REFUNDS = { tools: ["refund"], resources: ["Payments"] };

/** A resource whose tools declare their arguments. None of them is among the templates' examples. */
export const BANK = {
  name: "Bank, Inc.",
  identifier: "https://bank.example",
  scopes: [{ name: "bank.read" }, { name: "bank.write" }],
  tools: [
    { name: "close_account", scope: "bank.write", hidden: true },
    { name: "balance", scope: "bank.read", input_schema: { properties: { account: { type: "string" } } } },
    {
      name: "transfer",
      scope: "bank.write",
      input_schema: { properties: { amount: { type: "integer" } }, required: ["amount"] },
      units: { amount: "EUR/100" },
    },
  ],
};

/** Creates an organization with a resource, an agent that has a token for it, and a policy if there are `rules`. */
export async function shop(root: Api, ...rules: object[]) {
  const key = await root.newOrganization(`Shop ${randomUUID()}`, (await root.get("/session")).permissions);
  const api = root.as(key);
  const definition = { name: "Payments", identifier: TARGET, scopes: [{ name: SCOPE }], tools: TOOLS };
  const resource = await api.post("/resources", { ...definition, allowed_people: "everyone" });
  const policy = rules.length ? await api.post("/policies", { name: "Refunds", rules }) : undefined;
  const agent = await api.post("/agents", { name: "clerk", owner: "tests" });
  const issued = await api.post("/tokens", { agent_id: agent.id, scope: [SCOPE], target_service: TARGET, ttl: 3600 });
  const tenant = await api.tenant();
  const call = (tool: string, values: object, token: string = issued.token) => {
    const body = { tool, arguments: values, target_service: TARGET, required_scope: [SCOPE], attempt_id: randomUUID() };
    return api.as(token).post("/calls", { ...body, ...tenant });
  };
  return { key, api, resource, policy, agent, call };
}

export async function pick(page: Page, field: string, option: string | RegExp) {
  await page.getByLabel(field, { exact: true }).first().focus();
  await page.keyboard.press("ArrowDown");
  await page.getByRole("option", { name: option }).click();
  await page.keyboard.press("Escape");
}
