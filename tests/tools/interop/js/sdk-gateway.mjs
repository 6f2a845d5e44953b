// For tests/e2e/sdks/test_sdk_gateway.py: `guard` calls the gateway, and `service` responds in the gateway's place.

import { Agent, Verifier } from "@authrai/sdk";
import { decideCall } from "@authrai/sdk/hono";
import { Hono } from "hono";

const { ROLE, RESOURCE: resource, TOOL: tool, TOKEN } = process.env;

if (ROLE === "guard") {
  const send = async (_, fetch) => (await fetch(tool, { method: "POST" })).json();
  const call = Agent.fromEnv().guard("api.use", { resource, decidedBy: "service" }, send);
  const outcome = await call({}, { id: "1", wait: false }).catch((error) => [
    error.name,
    error.approvalId ?? error.code,
  ]);
  console.log(JSON.stringify(outcome));
} else {
  const app = new Hono().post("/", decideCall(Verifier.fromEnv({ service: resource }), "api.use", tool));
  const response = await app.request("/", { method: "POST", headers: { authorization: `Bearer ${TOKEN}` } });
  console.log(JSON.stringify([response.status, Object.fromEntries(response.headers), await response.text()]));
}
