/** Servers built with both versions of the MCP SDK, behind `McpAuth`. */

import assert from "node:assert/strict";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { after, type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { ConfigurationError, NO_SCOPE, type VerifierOptions } from "@authrai/sdk";
import { callerOf, McpAuth } from "@authrai/sdk/mcp";
import { DevNode } from "@authrai/sdk/testing";
import { getRequestListener } from "@hono/node-server";
import { Client, ClientCredentialsProvider, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { McpServer as McpServer1 } from "@modelcontextprotocol/sdk/server/mcp.js";
import { StreamableHTTPServerTransport } from "@modelcontextprotocol/sdk/server/streamableHttp.js";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import express from "express";
import { DEAD, serve } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());

const TOOLS = ["list", "remove", "forgotten"];
const RULES = { scope: "files.read", toolScopes: { list: NO_SCOPE, remove: "files.write" }, issuer: node.url } as const;

type Run = (name: string, authInfo: Parameters<typeof callerOf>[0]) => { content: { type: "text"; text: string }[] };

function version1(auth: McpAuth, run: Run) {
  return async (req: IncomingMessage & { body?: unknown }, res: ServerResponse) => {
    const server = auth.guard(new McpServer1({ name: "Files", version: "1" }));
    for (const name of TOOLS) server.registerTool(name, {}, (extra) => run(name, extra.authInfo));
    const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: undefined });
    await server.connect(transport);
    await transport.handleRequest(req, res, req.body);
  };
}

function version2(auth: McpAuth, run: Run) {
  return createMcpHandler(() => {
    const server = auth.guard(new McpServer({ name: "Files", version: "1" }));
    for (const name of TOOLS) server.registerTool(name, {}, (ctx) => run(name, ctx.http?.authInfo));
    return server;
  });
}

const SERVERS: Record<string, (auth: McpAuth, run: Run) => RequestListener> = {
  "version 2": (auth, run) => getRequestListener(auth.protect(version2(auth, run).fetch)),
  "version 1": (auth, run) => express().use(auth.middleware).post("/mcp", version1(auth, run)),
  "version 1 behind a parser": (auth, run) =>
    express().use(express.json(), auth.middleware).post("/mcp", version1(auth, run)),
};

const call = (name: unknown) => ({ jsonrpc: "2.0", id: `${name}`, method: "tools/call", params: { name } });

for (const [kind, listenerOf] of Object.entries(SERVERS)) {
  async function start(t: TestContext, options: Partial<VerifierOptions> = {}) {
    const ran: string[] = [];
    const url: string = `${await serve(t, (req, res) => listener(req, res))}/mcp`;
    const listener = listenerOf(new McpAuth(node.verifier(url, options), RULES), (name, authInfo) => {
      ran.push(name);
      return { content: [{ type: "text", text: `${callerOf(authInfo).agentId} ${inspect(authInfo)}` }] };
    });
    const id = await node.resource(url, "files.read files.write");
    // A later server may get the same port.
    t.after(() => node.api.resources.delete(id));
    const agent = await node.agent("files.*");
    const reader = await agent.token("files.read", { resource: url });
    const post = (body: unknown, headers = reader.headers, to = url) =>
      fetch(to, {
        method: "POST",
        headers: { accept: "application/json, text/event-stream", "content-type": "application/json", ...headers },
        body: typeof body === "string" ? body : JSON.stringify(body),
      });
    return { url, ran, agent, reader, post };
  }

  test(`${kind}: a host finds the issuer, and gets the scopes of all tools with its first token`, async (t) => {
    const { url, ran } = await start(t);
    const { AUTHRAI_CLIENT_ID: clientId, AUTHRAI_CLIENT_SECRET: clientSecret } = await node.agentEnv("files.*");
    const authProvider = new ClientCredentialsProvider({ clientId, clientSecret, expectedIssuer: node.url });
    const client = new Client({ name: "host", version: "1" }, { versionNegotiation: { mode: "auto" } });
    t.after(() => client.close());
    await client.connect(new StreamableHTTPClientTransport(new URL(url), { authProvider }));
    const said = JSON.stringify(await client.callTool({ name: "list" }));
    assert.ok(said.includes(clientId) && !said.includes(`${authProvider.tokens()?.access_token}`));
    assert.equal(authProvider.tokens()?.scope, "files.read files.write");
    await client.callTool({ name: "remove" });
    await assert.rejects(client.callTool({ name: "forgotten" }), /toolScopes/);
    assert.deepEqual(ran, ["list", "remove"]);
  });

  test(`${kind}: no batch, odd body or other path slips past`, async (t) => {
    const { url, ran, reader, post } = await start(t);
    const remove = JSON.stringify(call("remove"));
    const bodies: [number, unknown][] = [
      [403, [call("list"), call("remove")]],
      [403, { ...call("remove"), id: undefined }],
      [403, `\ufeff${remove.replace("tools/call", "tools\\u002fcall")}`],
      [403, remove.replace('"name"', '"name":"list","name"')],
      [400, [[call("remove")]]],
      [400, { ...call("remove"), method: ["tools/call"] }],
      [400, JSON.stringify(remove)],
      [400, `${JSON.stringify(call("list"))}\n${remove}`],
      [413, remove + " ".repeat(4 * 1024 * 1024)],
      ...[["list"], undefined, "constructor", "__proto__"].map((name): [number, unknown] => [200, call(name)]),
    ];
    t.mock.method(console, "error", () => {});
    for (const [status, body] of bodies) assert.equal((await post(body)).status, status, inspect(body).slice(0, 200));
    assert.equal((await post(remove, { ...reader.headers, "content-type": "text/plain" })).status, 403);
    for (const path of ["/MCP/", "/.well-known/oauth-protected-resource/mcp"]) {
      assert.equal((await post(remove, {}, new URL(path, url).href)).status, 401);
    }
    assert.deepEqual(ran, []);
  });

  test(`${kind}: a call needs its scopes with every method`, async (t) => {
    const { url, reader } = await start(t);
    const headers = { ...reader.headers, "content-type": "application/json" };
    for (const method of ["PUT", "DELETE"]) {
      assert.equal((await fetch(url, { method, headers, body: JSON.stringify(call("remove")) })).status, 403);
    }
    assert.ok([404, 405].includes((await fetch(url, { method: "DELETE", headers })).status));
  });

  test(`${kind}: each rejection tells the host what to do`, async (t) => {
    const { url, ran, agent, reader, post } = await start(t);
    const metadata = `resource_metadata="${new URL("/.well-known/oauth-protected-resource/mcp", url)}"`;
    const challenge = async (name: string, headers: Record<string, string>) => {
      const response = await post(call(name), headers);
      await response.text();
      return `${response.status} ${response.headers.get("www-authenticate")}`;
    };
    const headersFor = async (scope: string, resource?: string) => (await agent.token(scope, { resource })).headers;
    const stepUp = `403 Bearer error="insufficient_scope", scope="files.read files.write", ${metadata}`;
    assert.equal(await challenge("list", {}), `401 Bearer scope="files.read files.write", ${metadata}`);
    assert.equal(await challenge("remove", reader.headers), stepUp);
    assert.equal(await challenge("remove", await headersFor("files.write", url)), stepUp);
    for (const other of ["https://other.example", undefined]) {
      assert.match(await challenge("list", await headersFor("files.read", other)), /^401 .*wrong_target/);
    }
    await agent.revoke(reader);
    assert.match(await challenge("list", reader.headers), /^401 .*invalid_token/);
    // The token endpoint would expand the wildcard to the resource's scopes.
    const wide = await node.api.tokens.issue({ agent_id: agent.id, scope: ["files.*"], target_service: url });
    assert.equal(await challenge("remove", { Authorization: `Bearer ${wide.token}` }), "200 null");
    assert.deepEqual(ran, ["remove"]);
  });

  test(`${kind}: an outage is a 503 without a challenge`, async (t) => {
    const { ran, post } = await start(t, { url: DEAD, timeoutMs: 50 });
    t.mock.method(console, "error", () => {});
    const { status, headers } = await post(call("list"));
    assert.deepEqual(
      [status, headers.has("www-authenticate"), headers.has("retry-after"), ran],
      [503, false, true, []],
    );
  });
}

test("a server cannot be left open by an absent or empty scope", () => {
  const verifier = node.verifier("https://files.example/mcp");
  const wrong = [{ scope: undefined }, { scope: "" }, { toolScopes: undefined }];
  for (const change of [...wrong, ...[undefined, "", []].map((list) => ({ toolScopes: { list } }))]) {
    assert.throws(() => new McpAuth(verifier, { ...RULES, ...change } as never), ConfigurationError);
  }
  assert.throws(() => new McpAuth(node.verifier("files"), RULES), ConfigurationError);
  assert.throws(() => callerOf(undefined), ConfigurationError);
});
