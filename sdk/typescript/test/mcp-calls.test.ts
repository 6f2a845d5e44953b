/** Call rules, budgets and approvals govern an MCP server's tools, as the official client sees them. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { after, type TestContext, test } from "node:test";
import { NO_SCOPE, Verifier } from "@authrai/sdk";
import { McpAuth } from "@authrai/sdk/mcp";
import { DevNode } from "@authrai/sdk/testing";
import { getRequestListener } from "@hono/node-server";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { InMemoryTaskStore } from "@modelcontextprotocol/sdk/experimental/tasks/stores/in-memory.js";
import { McpServer as McpServer1 } from "@modelcontextprotocol/sdk/server/mcp.js";
import { StreamableHTTPServerTransport } from "@modelcontextprotocol/sdk/server/streamableHttp.js";
import { CallToolRequestSchema } from "@modelcontextprotocol/sdk/types.js";
import { createMcpHandler, InMemoryTransport, McpServer } from "@modelcontextprotocol/server";
import express from "express";
import { z } from "zod";
import { signIn } from "./person.ts";
import { PAY, registerRefunds } from "./refunds.ts";
import { serve } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
await registerRefunds(node, "shop.use refunds.create orders.cancel");
await node.api.policies.create({ name: "cancel", rules: [{ effect: "require_approval", scopes: ["orders.cancel"] }] });

const RULES = { scope: "shop.use", toolScopes: { refund: "refunds.create", cancel: "orders.cancel" } };
const INFO = { name: "Pay", version: "1" };
const DONE = { content: [{ type: "text" as const, text: "Done." }] };
const inputSchema = z.object({ cents: z.coerce.number().default(12_000) });

function done(ran: unknown[], args: unknown) {
  ran.push(args);
  return DONE;
}

/** Both versions have the same methods for what these tests do. */
type Build = (server: McpServer, auth: McpAuth, ran: unknown[]) => unknown;

const addTools: Build = (server, _, ran) =>
  ["refund", "cancel"].map((name) => server.registerTool(name, { inputSchema }, (args) => done(ran, args)));
const guarded: Build = (server, auth, ran) => addTools(auth.guard(server), auth, ran);

function version1(auth: McpAuth, build: (server: McpServer) => unknown): RequestListener {
  return express()
    .use(auth.middleware)
    .post("/", async (req, res) => {
      const server = new McpServer1(INFO, { taskStore: new InMemoryTaskStore() });
      build(server as never);
      const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: undefined });
      await server.connect(transport);
      await transport.handleRequest(req, res, req.body);
    })
    .use((_req, res) => res.sendStatus(405));
}

function handlerOf(build: (server: McpServer) => unknown) {
  return createMcpHandler(() => {
    const server = new McpServer(INFO);
    build(server);
    return server;
  }).fetch;
}

const version2: typeof version1 = (auth, build) => getRequestListener(auth.protect(handlerOf(build)));

interface Setup {
  build?: Build;
  verifier?: Verifier;
  token?: string;
}

/** Serves `PAY` on loopback, and connects a client for a new agent. */
async function connect(t: TestContext, listenerOf: typeof version1, mode: "auto" | "legacy", setup: Setup = {}) {
  const { build = guarded, verifier = node.verifier(PAY) } = setup;
  const [auth, ran] = [new McpAuth(verifier, RULES), [] as unknown[]];
  const url = await serve(
    t,
    listenerOf(auth, (server) => build(server, auth, ran)),
  );
  const agent = await node.agent("shop.use refunds.create");
  const token = setup.token ?? (await agent.token("shop.use refunds.create", { resource: PAY })).text;
  const client = new Client({ name: "host", version: "1" }, { versionNegotiation: { mode } });
  t.after(() => client.close());
  const requestInit = { headers: { authorization: `Bearer ${token}` } };
  await client.connect(new StreamableHTTPClientTransport(new URL(url), { requestInit }));
  /** Returns the result's text, which must be an error unless the tool ran. */
  async function call(args?: Record<string, unknown>, name = "refund"): Promise<string> {
    const before = ran.length;
    const { content, isError = false } = await client.callTool({ name, arguments: args });
    assert.equal(isError, ran.length === before);
    return Object(content[0]).text;
  }
  return { client, call, ran, agent };
}

const approvalIn = (text: string) => /\/approvals\/(apr_\w+) \n/.exec(text)?.[1] ?? assert.fail(text);

for (const [kind, listenerOf, mode] of [
  ["version 2", version2, "auto"],
  ["version 2 with an older host", version2, "legacy"],
  ["version 1", version1, "legacy"],
] as const) {
  test(`${kind}: the refund policy governs the server unchanged`, async (t) => {
    const [{ call, client, ran, agent }, fay] = [await connect(t, listenerOf, mode), await signIn(t, node, "finance")];
    assert.equal(await call({ cents: 10_000 }), "Done.");
    assert.match(await call({ cents: -99_999 }), /^The call was denied/);

    await fay.api.approvals.deny(approvalIn(await call({ cents: 20_000 })), { reason: "Order 8 was never paid." });
    assert.match(await call({ cents: 20_000 }), /^The call was denied.*Order 8 was never paid/);

    const approval = approvalIn(await call({ cents: 15_000 }));
    await assert.rejects(node.approve(approval), /finance/);
    await fay.api.approvals.approve(approval);
    assert.notEqual(approvalIn(await call({ cents: 15_001 })), approval);
    assert.equal(await call({ cents: 15_000 }), "Done.");
    assert.notEqual(approvalIn(await call({ cents: 15_000 })), approval);

    await Promise.all(Array.from({ length: 4 }, () => client.callTool({ name: "refund", arguments: { cents: 8000 } })));
    assert.match(await call({ cents: 1001 }), /^The call exceeds a budget.*daily-refunds has 1000 left/);
    assert.deepEqual(
      ran,
      [10_000, 15_000, 8000, 8000, 8000].map((cents) => ({ cents })),
    );
    const events = await node.api.audit.list({ agent_id: agent.id, event: "call.allowed" }).toArray();
    assert.deepEqual(
      events.map(({ data }) => Object(data).tool),
      Array(5).fill("refund"),
    );
  });

  test(`${kind}: a call is decided on the arguments that the tool receives`, async (t) => {
    const { call, ran } = await connect(t, listenerOf, mode);
    const approval = approvalIn(await call());
    assert.equal(approvalIn(await call({ cents: "12000", padding: "x" })), approval);
    assert.equal(await call({ cents: "80", CENTS: 99_999 }), "Done.");
    assert.match(await call({ cents: "many" }), /validation error/);
    assert.deepEqual(ran, [{ cents: 80 }]);
  });

  test(`${kind}: a scope that asks each time opens an approval instead of a challenge`, async (t) => {
    const token = await (await signIn(t, node, "staff")).connect(PAY, "shop.use orders.cancel");
    const { call, client } = await connect(t, listenerOf, mode, { token });
    await node.approve(approvalIn(await call({}, "cancel")));
    assert.equal(await call({}, "cancel"), "Done.");
    approvalIn(await call({}, "cancel"));
    await assert.rejects(client.callTool({ name: "refund" }), /orders\.cancel refunds\.create shop\.use/);
  });

  test(`${kind}: a changed tool is decided under the name that was called`, async (t) => {
    const renamed =
      (...names: string[]): Build =>
      (server, auth, ran) => {
        const tool = auth.guard(server).registerTool("old", { inputSchema }, () => DONE);
        for (const name of names) tool.update({ name, callback: (args: unknown) => done(ran, args) });
      };
    const once = await connect(t, listenerOf, mode, { build: renamed("refund") });
    approvalIn(await once.call({ cents: 10_001 }));
    assert.equal(await once.call({ cents: 1 }), "Done.");
    const twice = await connect(t, listenerOf, mode, { build: renamed("cancel", "refund") });
    assert.match(await twice.call({ cents: 10_001 }), listenerOf === version1 ? /exactly one name/ : /must approve/);
  });

  test(`${kind}: no tool runs unless its call would be decided`, async (t) => {
    const method = listenerOf === version1 ? CallToolRequestSchema : "tools/call";
    const custom: Build = (server, _, ran) =>
      server.server.setRequestHandler(method as "tools/call", () => done(ran, "custom"));
    const builds: Build[] = [
      addTools,
      (server, _, ran) => server.registerTool("refund", {}, () => done(ran, "bare")),
      (server, auth, ran) => guarded(server, auth, ran) && custom(server, auth, ran),
    ];
    for (const build of builds) {
      const { client, ran } = await connect(t, listenerOf, mode, { build });
      for (const args of [undefined, { cents: 1, toJSON: 1, "authrai/sealed": 1 }]) {
        await assert.rejects(client.callTool({ name: "refund", arguments: args }), /McpAuth\.guard/);
      }
      assert.deepEqual(ran, []);
    }
  });
}

test("the tool list describes the validated arguments of the tools in toolScopes", async () => {
  const auth = new McpAuth(node.verifier(PAY), { ...RULES, toolScopes: { refund: "refunds.create", ping: NO_SCOPE } });
  for (const server of [new McpServer(INFO), new McpServer1(INFO) as never]) {
    auth.guard(server).registerTool("refund", { title: "Refund", inputSchema }, () => DONE);
    for (const name of ["ping", "unlisted"]) server.registerTool(name, {}, () => DONE);

    const tools = await auth.toolList(server);
    assert.deepEqual(
      tools.map(({ name, scope, title, input_schema }) => [name, scope, title, Object(input_schema).properties]),
      [
        ["refund", "refunds.create", "Refund", { cents: { type: "number", default: 12_000 } }],
        ["ping", "shop.use", undefined, {}],
      ],
    );
  }
});

test("an unregistered server runs no tool, and says why", async (t) => {
  const log = t.mock.method(console, "error", () => {});
  const resource = "https://unregistered.example";
  const { text: token } = await (await node.agent("*")).token("shop.use refunds.create", { resource });
  const { call } = await connect(t, version2, "auto", { verifier: node.verifier(resource), token });
  assert.match(await call({ cents: 1 }), /^The call has not run.*unregistered\.example/);
  assert.match(`${log.mock.calls[0]?.arguments}`, /unregistered\.example/);
});

test("version 1: a tool that starts a task is decided too", async (t) => {
  const build: Build = (server, auth, ran) => {
    const createTask = async (args: unknown) => Promise.reject(new Error(`Started ${ran.push(args)}.`));
    const config = { inputSchema, execution: { taskSupport: "optional" as const } };
    const { tasks } = (auth.guard(server) as never as McpServer1).experimental;
    tasks.registerToolTask("refund", config, { createTask } as never);
  };
  const { call, client, ran } = await connect(t, version1, "legacy", { build });
  approvalIn(await call({ cents: 10_001 }));
  await client.callTool({ name: "refund", arguments: { cents: "1" } });
  assert.deepEqual(ran, [{ cents: 1 }]);
});

test("version 2: the server's own middleware and scope checks see the real arguments", async (t) => {
  const seen: unknown[] = [];
  const build: Build = (server, auth, ran) => {
    const scopeChallenge = ({ request }: { request: object }) => void seen.push(Object(request).params.arguments.cents);
    auth.guard(server).registerTool("refund", { inputSchema, scopeChallenge }, () => done(ran, 1));
    server.server.use("tools/call", (request, ctx, next) => {
      seen.push({ ...Object(request.params).arguments });
      return next(request, ctx);
    });
  };
  assert.equal(await (await connect(t, version2, "auto", { build })).call({ cents: 1 }), "Done.");
  assert.deepEqual(seen.slice(-2), [1, { cents: 1 }]);
});

test("version 2: arguments that middleware changes are decided as changed", async (t) => {
  const build: Build = (server, auth, ran) => {
    guarded(server, auth, ran);
    const params = { name: "refund", arguments: { cents: 10_001 } };
    server.server.use("tools/call", (request, ctx, next) => next({ ...request, params }, ctx));
  };
  approvalIn(await (await connect(t, version2, "auto", { build })).call({ cents: 1 }));
});

test("a call that is forwarded as JSON does not run in an unguarded server", async (t) => {
  const forwarding: typeof version2 = (auth, build) => {
    const upstream = handlerOf(build);
    const forward = auth.protect(({ url, method, headers }, { parsedBody }) =>
      upstream(new Request(url, { method, headers, body: JSON.stringify(parsedBody) })),
    );
    return getRequestListener(forward);
  };
  const { client, ran } = await connect(t, forwarding, "auto", { build: addTools });
  await assert.rejects(client.callTool({ name: "refund", arguments: { cents: 1 } }), /arguments/);
  assert.deepEqual(ran, []);
});

test("a guarded server runs nothing for a call that did not come through McpAuth", async (t) => {
  t.mock.method(console, "error", () => {});
  const [server, client, ran] = [new McpServer(INFO), new Client(INFO), [] as unknown[]];
  guarded(server, new McpAuth(node.verifier(PAY), RULES), ran);
  const [near, far] = InMemoryTransport.createLinkedPair();
  await Promise.all([server.connect(far), client.connect(near)]);
  t.after(() => client.close());
  assert.equal((await client.callTool({ name: "refund" })).isError, true);
  server.server.setRequestHandler("tools/call", () => done(ran, "custom"));
  await assert.rejects(client.callTool({ name: "refund" }), /McpAuth\.guard/);
  assert.deepEqual(ran, []);
});

test("only an McpServer that does not handle tool calls yet can be guarded", (t) => {
  const [auth, log] = [new McpAuth(node.verifier(PAY), RULES), t.mock.method(console, "error", () => {})];
  const [first, second] = [new McpServer1(INFO), new McpServer(INFO)];
  for (const server of [first, second]) addTools(server as McpServer, auth, []);
  first.server.setRequestHandler(CallToolRequestSchema, () => DONE);
  second.server.setRequestHandler("tools/call", () => DONE);
  for (const late of [first, second, auth.guard(new McpServer(INFO))]) {
    assert.throws(() => auth.guard(late), { name: "ConfigurationError", message: /before adding tools/ });
  }
  assert.match(`${log.mock.calls[0]?.arguments}`, /before adding tools/);
  for (const wrong of [second.server, undefined]) assert.throws(() => auth.guard(wrong as never), /Pass an McpServer/);
});

test("every response of a node becomes the tool result in the shared vectors", async (t) => {
  const file = new URL("../../../tests/vectors/call-results.json", import.meta.url);
  const { organization_id: organization, environment, vectors } = JSON.parse(readFileSync(file, "utf8"));
  const caller = vectors.find(({ result }: { result: unknown }) => result === null).response;
  t.mock.method(console, "error", () => {});
  for (const { name, status, response, result } of vectors) {
    const fetch = async (url: string) =>
      url.endsWith("/v1/calls")
        ? Response.json(response, { status })
        : Response.json({ results: [{ ...caller, scope: ["*"] }] });
    const verifier = new Verifier({ url: node.url, service: PAY, organization, environment, fetch });
    const { client, ran } = await connect(t, version2, "legacy", { verifier });
    assert.deepEqual(await client.callTool({ name: "refund" }), result ?? DONE, name);
    assert.equal(ran.length, result ? 0 : 1, name);
  }
});
