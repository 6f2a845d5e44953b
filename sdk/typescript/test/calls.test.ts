/** How a verifier decides calls. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { InsufficientScope, InvalidRequest, InvalidToken, NotFound, Unavailable } from "@authrai/sdk";
import { DevNode } from "@authrai/sdk/testing";
import { PAY, registerRefunds, spentBy } from "./refunds.ts";
import { failureOf, tap } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
const policy = await registerRefunds(node, "refunds.create");
await node.api.policies.create({
  name: "others",
  rules: [
    { effect: "require_approval", tools: ["mail"] },
    { effect: "deny", tools: ["gift"], message: "No gifts." },
  ],
});

async function start(verifier = node.verifier(PAY)) {
  const agent = await node.agent("refunds.*");
  const token = await agent.token("refunds.create", { resource: PAY });
  const decide = (tool: string, args: object, options = {}) =>
    verifier.decide(token, "refunds.create", tool, args, options);
  return { agent, token, verifier, decide };
}

test("each decision has what its caller needs to act on it", async () => {
  const { agent, decide } = await start();
  for (let n = 0; n < 5; n++) {
    const allowed = await decide("refund", { cents: 9900 });
    assert.ok(allowed.decision === "allowed" && allowed.caller.agentId === agent.id && allowed.seq > 0);
  }
  const throttled = await decide("refund", { cents: 501 });
  assert.ok(throttled.decision === "throttled" && throttled.retryAfter > 0);
  assert.deepEqual([throttled.remaining, throttled.policyId], [500, policy.id]);
  const denied = await decide("gift", {});
  assert.ok(denied.decision === "denied" && denied.message === "No gifts.");
  const pending = await decide("mail", {});
  assert.ok(pending.decision === "pending" && pending.approvalUrl.endsWith(pending.approvalId));
  assert.ok(pending.expiresAt > new Date());
});

test("a lost response is retried as the same attempt, and the next execution is a new one", async () => {
  const { fetch, sent } = tap(async (send, n) => {
    const response = await send();
    return n === 1 ? Promise.reject(new TypeError("lost")) : response;
  });
  const { agent, decide } = await start(node.verifier(PAY, { fetch, maxStaleness: 300 }));
  for (const _ of [1, 2]) assert.equal((await decide("refund", { cents: 100 })).decision, "allowed");
  const [first, retry, second] = sent.map(({ body }) => JSON.parse(body).attempt_id);
  assert.deepEqual([first === retry, first === second], [true, false]);
  assert.equal(await spentBy(node, policy.id, agent.id), 200);
});

test("a held call can be read and resumed once, by its caller only", async () => {
  const { token, verifier, decide } = await start();
  const args = { body: "x".repeat(20_000), rate: 0.5 };
  const { approvalId } = Object(await decide("mail", args, { callId: "1" }));
  await node.approve(approvalId);
  const held = await verifier.heldCall(token, approvalId);
  assert.deepEqual([held.status, held.tool, held.arguments, held.callId], ["approved", "mail", args, "1"]);
  await assert.rejects(verifier.heldCall((await start()).token, approvalId), NotFound);
  await assert.rejects(verifier.heldCall(token, "../agents"), NotFound);
  for (const expected of ["allowed", "denied"]) {
    assert.equal((await decide(held.tool, held.arguments, held)).decision, expected);
  }
});

test("a bad token, a missing scope and invalid arguments are distinct errors", async () => {
  const { agent, token, verifier, decide } = await start();
  await assert.rejects(verifier.decide(token, "refunds.void", "void", {}), InsufficientScope);
  await assert.rejects(node.verifier("other").decide(token, "refunds.create", "refund", {}), InvalidToken);
  await assert.rejects(
    node.verifier(PAY, { environment: "test" }).decide(token, "refunds.create", "a", {}),
    InvalidToken,
  );
  for (const [args, cause] of [
    [{ cents: 2n ** 53n + 1n }, /"cents" is beyond/],
    [{ to: 1, TO: 2 }, /only by case/],
    [{ cents: Number.NaN }, /"cents" is NaN/],
    [{ text: "x".repeat(9 * 2 ** 20) }, /bytes|MiB/],
  ] as const) {
    const error = await failureOf(decide("refund", args));
    assert.ok(error instanceof InvalidRequest, `${error}`);
    assert.match(error.message, cause);
  }
  await agent.revoke(token);
  await assert.rejects(decide("refund", { cents: 1 }), InvalidToken);
});

test("an error that is not about the call is an outage", async () => {
  const { fetch } = tap(async () => Response.json({ code: "attempt_id_reused" }, { status: 409 }));
  await assert.rejects((await start(node.verifier(PAY, { fetch }))).decide("refund", { cents: 1 }), Unavailable);
});
