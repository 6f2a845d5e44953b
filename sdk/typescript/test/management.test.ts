/** `AuthRAI` against a real node: parameters, responses, pages, retries, approvals, streams and webhooks. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingHttpHeaders } from "node:http";
import { buffer } from "node:stream/consumers";
import { after, type TestContext, test } from "node:test";
import { inspect } from "node:util";
import {
  ApprovalRequired,
  AuthenticationError,
  AuthRAI,
  ConfigurationError,
  Denied,
  type Fetch,
  InvalidSignature,
  NotFound,
  ServerError,
  Unavailable,
  verifyWebhook,
} from "@authrai/sdk";
import { DevNode } from "@authrai/sdk/testing";
import { clockedNode } from "./clocked.ts";
import { DEAD, failureOf, serve, tap, until } from "./wire.ts";

const node = await DevNode.start({ args: ["--set", "webhooks.private_hosts=*"] });
after(() => node.stop());
const { api } = node;

const through = (fetch: Fetch, url = [node.url]) => new AuthRAI({ url, apiKey: node.apiKey, fetch });

/** Starts a node for one test. The shared one keeps logging for earlier tests, such as their coalesced denials. */
async function ownNode(t: TestContext): Promise<DevNode> {
  const own = await DevNode.start();
  t.after(() => own.stop());
  return own;
}

/** Their names contain characters that a careless parser would treat as line breaks. */
async function createAgents(api: AuthRAI, count: number, metadata = {}): Promise<string[]> {
  const ids = [];
  while (ids.length < count) ids.push((await api.agents.create({ name: "é\u2028é", owner: "tests", metadata })).id);
  return ids;
}

/** Lets the node handle the request, and drops the response. */
async function lose(send: () => Promise<Response>): Promise<Response> {
  await send();
  throw new TypeError("fetch failed");
}

/** Forwards a response's first bytes in pairs, which splits characters. Then the connection breaks or stalls. */
function cut(response: Response, bytes: number | undefined, end: "break" | "silence"): Response {
  if (bytes === undefined) return response;
  let left = bytes;
  const cutter = new TransformStream<Uint8Array, Uint8Array>({
    transform(piece, controller) {
      for (let at = 0; at < Math.min(left, piece.length); at += 2) controller.enqueue(piece.slice(at, at + 2));
      left = Math.max(0, left - piece.length);
      if (left === 0 && end === "break") controller.terminate();
    },
  });
  return new Response(response.body?.pipeThrough(cutter), response);
}

test("each OpenAPI route has exactly one method", async () => {
  const seen: string[] = [];
  const client = through(async (url, { method }) => {
    seen.push(`${method} ${new URL(url).pathname}`);
    return Response.json({ code: "not_found" }, { status: 404 });
  });
  for (const resource of Object.values(client)) {
    for (const name of Object.getOwnPropertyNames(Object.getPrototypeOf(resource)).slice(1)) {
      const ids = `${resource[name]}`.match(/ids: \[(.*?)\]/)?.[1]?.split(",") ?? [];
      const result = resource[name](...ids.map(() => "ID"));
      await assert.rejects(result.page?.() ?? result, NotFound);
    }
  }
  const { paths } = JSON.parse(readFileSync(new URL("../../../docs/reference/openapi.json", import.meta.url), "utf8"));
  // Calls take an access token, so they belong to `Verifier`.
  const routes = Object.keys(paths)
    .filter((path) => !/^\/(oauth\/|v1\/calls|v1\/upstream-tokens|\.well-known\/(?!audit-keys))/.test(path))
    .flatMap((path) => Object.keys(paths[path]).map((verb) => `${verb.toUpperCase()} ${path.replace(/{.+?}/g, "ID")}`));
  assert.deepEqual(seen.sort(), routes.sort());
});

test("an update keeps what is absent, and clears what is null", async () => {
  const { id } = await api.agents.create({ name: "a", owner: "tests", description: "kept", framework: "cleared" });
  const { description, framework } = await api.agents.update(id, { framework: null, description: undefined });
  assert.deepEqual([description, framework], ["kept", null]);
});

test("an id is escaped, and rejected if it would change the route", async () => {
  const { fetch, sent } = tap();
  for (const id of ["", ".", "..", undefined]) {
    await assert.rejects(through(fetch).agents.removeIdentity("agent", id as string), ConfigurationError);
  }
  await assert.rejects(through(fetch).agents.get("../settings?a#%2e"), NotFound);
  assert.deepEqual(
    sent.map(({ url }) => url),
    [`${node.url}/v1/agents/..%2Fsettings%3Fa%23%252e`],
  );
});

test("a list fetches pages on demand", async () => {
  const metadata = { region: `${randomUUID()} &ü` };
  const ids = (await createAgents(api, 6, metadata)).reverse();
  const { fetch, sent } = tap();
  const listing = through(fetch).agents.list({ metadata, limit: 2, offset: 1 });
  for await (const agent of listing) if (agent.id === ids[2]) break;
  assert.equal(sent.length, 1);
  assert.deepEqual(
    (await listing.toArray()).map(({ id }) => id),
    ids.slice(1),
  );
  assert.equal((await listing.page()).total, 6);
});

test("a list continues after an empty page that has more", async () => {
  const metadata = { region: randomUUID() };
  const [oldest] = await createAgents(api, 3, metadata);
  // A real search returns an empty page only after reading hundreds of megabytes.
  const { fetch } = tap(async (send, n) =>
    n > 2 ? send() : Response.json({ ...(await (await send()).json()), data: [] }),
  );
  const agents = await through(fetch).agents.list({ metadata, limit: 1 }).toArray();
  assert.deepEqual(
    agents.map(({ id }) => id),
    [oldest],
  );
});

test("secrets in a response are not printed", async () => {
  const agent = await api.agents.create({ name: "a", owner: "tests" });
  const key = await api.apiKeys.create({ name: "k", environment: "test" });
  const token = await api.tokens.issue({ agent_id: agent.id, scope: ["a.read"] });
  const person = await api.people.create({ name: "p", roles: ["member"] });
  const all = [agent, key, token, person, api];
  const printed = inspect(all, { depth: null }) + JSON.stringify(all);
  assert.ok(printed.includes(agent.id));
  for (const secret of [agent.secret_key, key.key, token.token, person.sign_in_url, node.apiKey]) {
    assert.ok(secret && secret.length > 30 && !printed.includes(secret));
  }
});

test("a create runs once, despite a lost response or a reused key", async () => {
  const owner = randomUUID();
  await through(tap((send, n) => (n === 1 ? lose(send) : send())).fetch).agents.create({ name: "lost", owner });
  for (const _ of [1, 2]) await api.agents.create({ name: "keyed", owner }, { idempotencyKey: owner });
  assert.equal((await api.agents.list({ owner }).page()).total, 2);
});

test("a write with an unknown outcome is retried only if that is safe", async (t) => {
  const { id } = await api.webhooks.create({ url: await serve(t, (_, out) => out.end()), events: ["domain.created"] });
  const { fetch, sent } = tap((send, n) => (n <= 3 ? lose(send) : send()));
  const client = through(fetch, [DEAD, node.url]);
  await assert.rejects(client.webhooks.test(id), { name: "Unavailable", code: "outcome_unknown" });
  assert.equal(sent.length, 2);
  await client.webhooks.update(id, { enabled: false });
});

test("a pending token is an error, unless the caller waits", async (t) => {
  t.mock.method(console, "warn", () => {});
  await node.requireApproval("pay.*");
  const [agent_id = ""] = await createAgents(api, 1);
  const { fetch, sent } = tap(async (send) => {
    const { body, status } = await send();
    return new Response(body, { status, headers: { "retry-after": "0" } });
  });
  const waiting = (scope: string) =>
    through(fetch).tokens.issue({ agent_id, scope: [scope] }, { wait: true, idempotencyKey: scope });
  const decided = async (scope: string, decide: (id: string) => Promise<void>) => {
    const pending = await failureOf(api.tokens.issue({ agent_id, scope: [scope] }));
    assert.ok(pending instanceof ApprovalRequired);
    const enough = sent.length + 3;
    const person = until(() => sent.length >= enough).then(() => decide(pending.approvalId));
    return (await Promise.all([waiting(scope), person]))[0];
  };
  const { token } = await decided("pay.yes", (id) => node.approve(id));
  assert.equal((await waiting("pay.yes")).token, token);
  await assert.rejects(
    decided("pay.no", (id) => node.deny(id)),
    Denied,
  );
});

test("the wait for a pending token ends when its approval expires", async (t) => {
  t.mock.method(console, "warn", () => {});
  const { node, advance } = await clockedNode(t);
  await node.requireApproval("pay");
  const [agent_id = ""] = await createAgents(node.api, 1);
  const { fetch } = tap(async (send, n) => {
    const { body, status } = await send();
    if (n === 1) advance(3601);
    return new Response(body, { status, headers: { "retry-after": "0" } });
  });

  const { tokens } = new AuthRAI({ url: node.url, apiKey: node.apiKey, fetch });
  const waiting = tokens.issue({ agent_id, scope: ["pay"] }, { wait: true });
  await assert.rejects(waiting, { name: "Denied", code: "approval_expired" });
});

test("forwardAuth sends the token instead of the key", async () => {
  const [agent_id = ""] = await createAgents(api, 1);
  const { token } = await api.tokens.issue({ agent_id, scope: ["a.read"], target_service: "shop" });
  assert.equal((await api.tokens.forwardAuth(token, { target: "shop" })).get("x-authrai-agent"), agent_id);
  await assert.rejects(api.tokens.forwardAuth(token, { target: "other" }), AuthenticationError);
});

for (const end of ["break", "silence"] as const) {
  test(`the stream has no gap and no duplicate after a ${end}`, async (t) => {
    const { api, url, apiKey } = await ownNode(t);
    const real = setTimeout;
    t.mock.method(globalThis, "setTimeout", (run: () => void, ms: number, ...rest: []) =>
      real(run, ms === 45_000 ? 300 : ms, ...rest),
    );
    // The first connection ends during the first event, so the position is known only from the opening comment.
    const limits = [100, 2000, 2000];
    const { fetch, sent } = tap(async (send, n) => cut(await send(), limits[n - 1], end));
    const stream = await new AuthRAI({ url, apiKey, fetch }).audit.stream();
    const [ids, seen] = [await createAgents(api, 8), [] as unknown[]];
    for await (const event of stream) {
      assert.equal(event.event === "agent.created" && event.data.name, "é\u2028é");
      assert.equal(stream.names[event.agent_id ?? ""], "é\u2028é");
      if (seen.push(event.agent_id) === ids.length) break;
    }
    assert.deepEqual(seen, ids);
    assert.ok(sent.length > limits.length);
  });
}

test("the stream throws on abort, when its key is revoked, and on a corrupt event", async (t) => {
  const { api, url } = await ownNode(t);
  const stop = new AbortController();
  const next = (await api.audit.stream({}, { signal: stop.signal })).next();
  stop.abort();
  await assert.rejects(next, { name: "AbortError" });

  const { id, key } = await api.apiKeys.create({ name: "follower", environment: "live", permissions: ["audit:read"] });
  const stream = await new AuthRAI({ url, apiKey: key }).audit.stream();
  await api.apiKeys.delete(id);
  await assert.rejects(stream.next(), AuthenticationError);

  const damaged = ': after 1\n\nevent: problem\ndata: {"code": "audit_damaged", "detail": "event 2"}\n\n';
  await assert.rejects((await through(async () => new Response(damaged)).audit.stream()).next(), ServerError);
});

test("a download is complete, or throws", async (t) => {
  const download = await api.audit.export();
  const last = (await download.json()).at(-1);
  assert.equal(atob(download.headers.get("authrai-checkpoint") ?? "").split("\n")[1], `${last.seq}`);
  const url = await serve(t, (_, out) => out.write("[", () => out.socket?.end()));
  await assert.rejects((await new AuthRAI({ url, apiKey: "key" }).audit.export()).text(), Unavailable);
});

test("checkpoints, receipts and audit keys are returned verbatim", async (t) => {
  const { api, url, apiKey } = await ownNode(t);
  const served = async (path: string) =>
    (await fetch(url + path, { headers: { authorization: `Bearer ${apiKey}` } })).text();
  await createAgents(api, 2);
  const checkpoint = await api.audit.getCheckpoint();
  const size = Number(checkpoint.split("\n")[1]);
  assert.equal(checkpoint, await served("/v1/audit/checkpoint"));
  assert.equal(await api.audit.getKeys(), await served("/.well-known/audit-keys"));
  const receipt = await api.audit.getProof({ seq: 1 });
  assert.ok(receipt.startsWith("c2sp.org/tlog-proof@v1\n") && receipt.endsWith(`\n\n${checkpoint}`), receipt);
  // The proof that the first event is a prefix is also its inclusion proof.
  const { hashes } = await api.audit.getConsistency({ from: 1, to: size });
  assert.deepEqual(hashes, receipt.split("\n\n")[0]?.split("\n").slice(3));
  await assert.rejects(api.audit.getProof({ seq: size + 1 }), { status: 422 });
});

test("only a message signed by the node is returned, and its type narrows its data", async (t) => {
  const seen: { body: Buffer; headers: IncomingHttpHeaders }[] = [];
  const url = await serve(t, async (request, out) => {
    seen.push({ body: await buffer(request), headers: request.headers });
    out.end();
  });
  const { secret = "" } = await api.webhooks.create({ url, events: ["agent.created"] });
  await createAgents(api, 1);
  await until(() => seen.length);
  const { body, headers } = seen[0] ?? assert.fail();
  const message = verifyWebhook(body, headers, secret);
  assert.equal(message.type === "agent.created" && message.data.owner, "tests");
  assert.deepEqual(verifyWebhook(`${body}`, new Headers(headers as Record<string, string>), secret), message);

  assert.throws(() => verifyWebhook(`${body} `, headers, secret), InvalidSignature);
  assert.throws(() => verifyWebhook(body, {}, secret), InvalidSignature);
  assert.throws(() => verifyWebhook(body, headers, `whsec_${"A".repeat(43)}=`), InvalidSignature);
  assert.throws(() => verifyWebhook(body, headers, "undefined"), ConfigurationError);
  assert.throws(() => verifyWebhook(JSON.parse(`${body}`), headers, secret), ConfigurationError);
});

test("a client needs a key", () => {
  assert.throws(() => AuthRAI.fromEnv({ url: node.url, apiKey: "" }), /AUTHRAI_KEY/);
});
