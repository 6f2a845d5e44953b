// An organization in which everything has the same name.

import { randomUUID } from "node:crypto";
import type { Page } from "@playwright/test";
import type { Api } from "./node";
import { connect } from "./oauth";

/** Creates one object of each kind, and the tokens, denials, calls and approvals that mention them. */
async function seed(api: Api, name: string, host: string, resourceName: string) {
  const identifier = `https://${host}/${"path/".repeat(12)}mcp`;
  const [scope, tool] = [`reports.${"quarterly_".repeat(5)}read`, `${"reconcile_".repeat(6)}all`];
  const described = { name, description: name };
  const scopes = [{ name: "notes.read" }, { name: scope, description: name }];
  const resource = await api.post("/resources", {
    name: resourceName,
    identifier,
    scopes,
    tools: [{ name: tool, scope }],
    allowed_people: "everyone",
  });
  const agent = await api.post("/agents", { ...described, owner: name, allowed_scope: [scope, "ask", "never"] });
  const agents = [agent.id];
  const rules = [
    { effect: "deny", agents, scopes: ["never"] },
    { effect: "require_approval", agents, scopes: ["ask"] },
    { effect: "require_approval", agents, tools: [tool], resources: [resource.id] },
  ];
  await api.post("/policies", { ...described, rules });
  await api.post("/api-keys", { name, environment: "live" });
  await api.post("/webhooks", { ...described, url: identifier, events: ["domain.verified"] });
  await api.post("/domains", { domain: host });
  await api.post("/people", { name, email: `${"firstname.".repeat(5)}last@${host}`, roles: ["approver"] });
  await api.post("/identity-providers", { name, issuer: identifier, client_id: "id" });
  const issuer = await api.post("/trusted-issuers", { name, kind: "workload", issuer: `${identifier}/ci` });
  await api.post(`/agents/${agent.id}/identities`, { trusted_issuer_id: issuer.id, claims: { sub: name } });

  const request = { agent_id: agent.id, intent: name, ttl: 3_600 };
  const { token } = await api.post("/tokens", { ...request, scope: [scope], target_service: identifier });
  await api.post("/tokens", { ...request, scope: ["ask"] });
  // Five denials put the agent on the overview.
  for (let n = 0; n < 5; n++) await api.post("/tokens", { ...request, scope: ["never"] }).catch(() => {});
  const call = { tool, arguments: { report: name }, target_service: identifier, required_scope: [scope] };
  await api.as(token).post("/calls", { ...call, ...(await api.tenant()), attempt_id: randomUUID() });
  return identifier;
}

/** Creates an organization with two objects of each kind, all named `name`, and returns its key. */
export async function seedWithName(page: Page, root: Api, name: string) {
  const key = await root.newOrganization(name, (await root.get("/session")).permissions, "unlimited");
  const api = root.as(key);
  const hostOf = (n: number) => `${"subdomain-".repeat(4)}${n}.${randomUUID().slice(0, 8)}.example.com`;
  const identifier = await seed(api, name, hostOf(1), name);
  await connect(page, api, name, identifier, name);
  await page.context().clearCookies();
  // Only resources need unique names.
  await seed(api, name, hostOf(2), `${name.slice(0, -1)}3`);
  return key;
}
