/** The same service in Express and in Hono, as a client sees it. */

import assert from "node:assert/strict";
import type { RequestListener } from "node:http";
import { after, test } from "node:test";
import { toolDetails, type Verifier } from "@authrai/sdk";
import * as forExpress from "@authrai/sdk/express";
import * as forHono from "@authrai/sdk/hono";
import { DevNode } from "@authrai/sdk/testing";
import { getRequestListener } from "@hono/node-server";
import express from "express";
import { Hono } from "hono";
import { DEAD, SERVICE, serve } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
await node.resource(SERVICE, "a.read a.pay a.write");
const agent = await node.agent("a.*");
const resource = SERVICE;

function inExpress(verifier: Verifier): RequestListener {
  const { requireScope, consumeToken } = forExpress;
  return express()
    .use(express.json())
    .get("/reports/:id", requireScope(verifier, "a.read"), (req, res) => {
      res.send(req.params.id.concat(req.caller.agentId));
    })
    .post("/pay/:to", consumeToken(verifier, "a.pay", "pay"), (req, res) => {
      res.json(req.body);
    })
    .post("/echo/:to", consumeToken(verifier, "a.pay", "pay"), (req, res) => res.json(req.body.to))
    .post("/twice/:to/:to", consumeToken(verifier, "a.pay", "pay"), (_req, res) => res.end())
    .post("/headers", consumeToken(verifier, "a.pay", "pay"), (req, res) =>
      res.json([req.get("x-account"), req.headers, req.headersDistinct, req.rawHeaders]),
    )
    .post("/maybe{/:to}", consumeToken(verifier, "a.pay", "pay"), (_req, res) => res.end())
    .post(
      "/upload/:to",
      express.urlencoded({ type: "multipart" }),
      consumeToken(verifier, "a.pay", "pay"),
      (_req, res) => res.end(),
    )
    .all("/all/*rest", (_req, _res, next) => next())
    .use("/all", consumeToken(verifier, "a.pay", "pay"))
    .post("/all/:to", (req, res) => res.send(req.params.to))
    .delete(
      "/orders/:id",
      consumeToken(verifier, "a.pay", "cancel", (req) => ({ id: Number(req.params.id) })),
      (req, res) => res.send(req.caller.agentId),
    );
}

function inHono(verifier: Verifier): RequestListener {
  const { requireScope, consumeToken } = forHono;
  const app = new Hono()
    .get("/reports/:id", requireScope(verifier, "a.read"), (c) =>
      c.text(c.req.param("id").concat(c.var.caller.agentId)),
    )
    .post("/pay/:to", consumeToken(verifier, "a.pay", "pay"), async (c) => c.json(await c.req.json()))
    .post("/echo/:to", consumeToken(verifier, "a.pay", "pay"), async (c) => c.json(Object(await c.req.json()).to))
    .post("/twice/:to/:to", consumeToken(verifier, "a.pay", "pay"), (c) => c.text(""))
    .post("/headers", consumeToken(verifier, "a.pay", "pay"), async (c) =>
      c.json([c.req.header("x-account"), c.req.header(), [...c.req.raw.headers], await c.req.text()]),
    )
    .post("/maybe/:to?", consumeToken(verifier, "a.pay", "pay"), (c) => c.text(""))
    .post("/upload/:to", consumeToken(verifier, "a.pay", "pay"), (c) => c.text(""))
    .use("/all/*", consumeToken(verifier, "a.pay", "pay"))
    .post("/all/:to", (c) => c.text(c.req.param("to")))
    .delete(
      "/orders/:id",
      consumeToken(verifier, "a.pay", "cancel", (c) => ({ id: Number(c.req.param("id")) })),
      (c) => c.text(c.var.caller.agentId),
    );
  return getRequestListener(app.fetch, { overrideGlobalObjects: false });
}

async function postApproved(url: string, approved: object, body = {}, more = {}): Promise<Response> {
  const token = await agent.token("a.pay", { resource, details: toolDetails("pay", approved, "1") });
  const headers = { ...token.headers, "content-type": "application/json", ...more };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

test("Express rejects a route that cannot see its whole path", async (t) => {
  t.mock.method(console, "error", () => {});
  const consume = forExpress.consumeToken(node.verifier(SERVICE), "a.pay", "pay");
  const router = (mergeParams: boolean, path: string | RegExp = "/pay") =>
    express.Router({ mergeParams }).post(path, consume, (_req, res) => res.end());
  const app = express()
    .use(express.json())
    .use("/blind/:to", router(false))
    .use("/merged/:to", router(true))
    .use("/pattern", router(true, /\w+/))
    .use(/^\/mount\d/, router(true))
    .use("/app/:to", express().use(router(true)))
    .use("/static", express().use("/v1", router(false)));
  const url = await serve(t, app);
  const status = async (path: string, approved = {}) => (await postApproved(`${url}${path}/pay`, approved)).status;
  for (const path of ["/blind/eve", "/pattern", "/mount1", "/app/eve"]) assert.equal(await status(path), 500, path);
  assert.deepEqual([await status("/merged/ann", { to: "ann" }), await status("/static/v1")], [200, 200]);
});

for (const [name, service] of Object.entries({ Express: inExpress, Hono: inHono })) {
  test(`${name} passes a valid token, and challenges any other as RFC 6750 says`, async (t) => {
    const url = await serve(t, service(node.verifier(SERVICE)));
    const ask = async (authorization: string) => {
      const response = await fetch(`${url}/reports/7`, { headers: { authorization } });
      return [response.status, response.headers.get("www-authenticate") ?? (await response.text())];
    };
    const [reads, writes] = [await agent.token("a.read", { resource }), await agent.token("a.write", { resource })];
    const invalid = 'Bearer error="invalid_token", error_description="malformed"';
    assert.deepEqual(await ask(`bearer ${reads.text}`), [200, `7${agent.id}`]);
    assert.deepEqual(await ask(""), [401, "Bearer"]);
    assert.deepEqual(await ask(`Basic ${reads.text}`), [401, "Bearer"]);
    assert.deepEqual(await ask("Bearer nonsense"), [401, invalid]);
    assert.deepEqual(await ask(`Bearer ${writes.text}`), [403, 'Bearer error="insufficient_scope", scope="a.read"']);
  });

  test(`${name} hides the headers that a token does not bind from the route`, async (t) => {
    const url = await serve(t, service(node.verifier(SERVICE)));
    const response = await postApproved(`${url}/headers`, {}, {}, { "X-Account": "mallory!", Cookie: "to=mallory!" });
    const seen = await response.text();
    assert.match(seen, /authrai-call-id/);
    assert.doesNotMatch(seen, /mallory!/);
  });

  test(`${name} responds with 503 in an outage, and names the nodes only in its log`, async (t) => {
    const log = t.mock.method(console, "error", () => {});
    const url = await serve(t, service(node.verifier(SERVICE, { url: DEAD, timeoutMs: 50 })));
    const response = await fetch(`${url}/reports/7`, { headers: (await agent.token("a.read")).headers });
    assert.deepEqual([response.status, response.headers.get("retry-after")], [503, "1"]);
    assert.doesNotMatch(await response.text(), /127\.0/);
    assert.match(log.mock.calls[0]?.arguments[0], /127\.0/);
  });

  test(`${name} consumes a token against the real arguments of the route`, async (t) => {
    const url = await serve(t, service(node.verifier(SERVICE)));
    const tokenFor = (type: string, args: object) =>
      agent.token("a.pay", { resource, details: toolDetails(type, args, "call_1") });
    const token = await tokenFor("pay", { amount: 1.5, to: "ann" });
    const pay = (body: unknown, more = {}, to = "ann") => {
      const headers = { ...token.headers, "content-type": "application/json", ...more };
      return fetch(`${url}/pay/${to}`, { method: "POST", headers, body: JSON.stringify(body) });
    };
    for (const body of [{ amount: 150 }, { amount: 1.5, to: "me" }, [], undefined, { amount: "x".repeat(9000) }]) {
      assert.equal((await pay(body)).status, 401);
    }
    assert.equal((await pay({ amount: 1.5 }, { "AuthRAI-Call-Id": "call_2" })).status, 401);
    for (const to of ["bob", "ann?express=true"]) assert.equal((await pay({ amount: 1.5 }, {}, to)).status, 401);
    assert.equal((await pay({ amount: 1.5, to: "ann" }, {}, "bob")).status, 401);
    assert.deepEqual(await (await pay({ amount: 1.5 })).json(), { amount: 1.5 });
    assert.match(await (await pay({ amount: 1.5 })).text(), /consumed/);

    const inPath = { ...(await tokenFor("pay", { to: "ann" })).headers, "content-type": "text/plain" };
    assert.equal((await pay({ amount: 9 }, inPath)).status, 401, "a body that is not parsed");

    const { headers } = await tokenFor("cancel", { id: 8 });
    const cancel = async (id: number) => (await fetch(`${url}/orders/${id}`, { method: "DELETE", headers })).status;
    assert.deepEqual([await cancel(9), await cancel(8)], [401, 200]);
  });

  test(`${name} binds a path parameter of any type, wherever the route reads it`, async (t) => {
    t.mock.method(console, "error", () => {});
    const url = await serve(t, service(node.verifier(SERVICE)));
    for (const to of [8, "8", true]) {
      for (const body of [{}, { to }]) {
        assert.equal(await (await postApproved(`${url}/echo/${to}`, { to }, body)).json(), to);
        assert.equal((await postApproved(`${url}/echo/9`, { to }, body)).status, 401);
      }
    }
    assert.equal((await postApproved(`${url}/twice/eve/ann`, { to: "ann" })).status, 500);
  });

  test(`${name} lets no approved argument move to where the route does not look`, async (t) => {
    t.mock.method(console, "error", () => {});
    const url = await serve(t, service(node.verifier(SERVICE)));
    const details = toolDetails("pay", { to: "ann", limit: "low" }, "call_1");
    const token = await agent.token("a.pay", { resource, details });
    const headers = { ...token.headers, "content-type": "application/json" };
    const post = async (path: string, body: object) =>
      (await fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) })).status;
    assert.equal(await post("/pay/ann?limit=low", {}), 401);
    assert.equal(await post("/maybe", { to: "ann", limit: "low" }), 401);
    const upload = { ...headers, "content-type": "multipart/form-data; boundary=x" };
    assert.equal(
      (await fetch(`${url}/upload/ann`, { method: "POST", headers: upload, body: "limit=low" })).status,
      401,
    );
    assert.equal(await post("/all/eve", { to: "ann", limit: "low" }), 500);
    assert.equal(await post("/pay/ann", { limit: "low" }), 200);
  });
}
