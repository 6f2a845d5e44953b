/** A Hono service that decides its calls, for the tests of guards. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Verifier } from "@authrai/sdk";
import { decideCall } from "@authrai/sdk/hono";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";

/** Serves `tool` until the process exits. Returns the options for its guard, and the token of each call that ran. */
export async function serviceFor(verifier: Verifier, scope: string, tool: string) {
  const tokens: string[] = [];
  const app = new Hono().post("/", decideCall(verifier, scope, tool), (c) => {
    tokens.push(c.var.caller.token.text);
    return c.text("Paid.");
  });

  const server = createServer(getRequestListener(app.fetch, { overrideGlobalObjects: false }));
  server.on("connection", (socket) => socket.unref());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const baseUrl = `http://127.0.0.1:${(server.unref().address() as AddressInfo).port}`;
  return { options: { resource: verifier.service, tool, baseUrl, decidedBy: "service" as const }, tokens };
}

/** A guarded function that sends its arguments to such a service. */
export async function post(args: object, send: typeof fetch): Promise<string> {
  const headers = { "content-type": "application/json" };
  return (await send("/", { method: "POST", headers, body: JSON.stringify(args) })).text();
}
