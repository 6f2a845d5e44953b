// A Cloudflare Worker whose requests all share one agent and one verifier.

import { env } from "cloudflare:workers";
import { Agent, AuthRAI, Verifier } from "@authrai/sdk";

const { AUTHRAI_URL: url, AUTHRAI_ORGANIZATION: organization } = env;
const resource = "https://worker.example";
const agent = new Agent({
  url,
  organization,
  clientId: env.AUTHRAI_CLIENT_ID,
  clientSecret: env.AUTHRAI_CLIENT_SECRET,
});
const verifier = new Verifier({ url, service: resource, organization, timeoutMs: 30_000 });
const admin = new AuthRAI({ url, apiKey: env.AUTHRAI_KEY });
const guarded = agent.guard("a.read", { resource, tool: "echo" }, ({ text }) => text);

const ROUTES = {
  "/verify": async () => (await verifier.verify(env.TOKEN, "a.read")).agentId,
  "/token": async () => (await verifier.verify(await agent.token("a.read", { resource }), "a.read")).agentId,
  "/fetch": async () => (await agent.fetch("a.read", { resource: url })("/readyz")).ok && agent.id,
  "/guard": () => guarded({ text: agent.id }, { id: "call_1" }),
  "/manage": async () => (await admin.agents.get(agent.id)).id,
};

export default { fetch: async ({ url }) => new Response(await ROUTES[new URL(url).pathname]().catch(String)) };
