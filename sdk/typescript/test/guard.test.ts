/** A guarded function runs only if its exact call is allowed. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type Agent, ApprovalRequired, CALL_ID_HEADER, ConfigurationError, Denied, type Token } from "@authrai/sdk";
import { DevNode } from "@authrai/sdk/testing";
import { BUDGET, PAY as resource, registerRefunds, spentBy } from "./refunds.ts";
import { failureOf, SERVICE, tap } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
await node.requireApproval("pay.large");
const policy = await registerRefunds(node, "pay.small pay.large pay.once");
await node.api.policies.create({ name: "mail", rules: [{ effect: "require_approval", tools: ["mail"] }] });
const verifier = node.verifier(resource);

const guarded = (agent: Agent, scope: string) =>
  agent.guard(scope, { resource }, function pay(_: { amount: number }, token: Token) {
    return token;
  });

test("each call gets its own token, which works once and only for its arguments", async () => {
  const pay = guarded(await node.agent("pay.*"), "pay.small");
  const [first, second] = [await pay({ amount: 0.1 }), await pay({ amount: 0.1 })];
  assert.notEqual(first.headers[CALL_ID_HEADER], second.headers[CALL_ID_HEADER]);
  const consume = (amount: number) => verifier.consumeCall(first.headers, "pay.small", "pay", { amount });
  await assert.rejects(consume(0.2), { reason: "wrong_details" });
  await consume(0.1);
  await assert.rejects(consume(0.1), { reason: "consumed" });
});

test("without a token, the function does not run", async () => {
  await assert.rejects(guarded(await node.agent("mail.read"), "pay.small")({ amount: 1 }), Denied);
});

test("an approval counts for one id and its arguments", async () => {
  const pay = guarded(await node.agent("pay.*"), "pay.large");
  const call = { id: "order № 8", wait: false };
  const pending = await failureOf(pay({ amount: 500 }, call));
  assert.ok(pending instanceof ApprovalRequired);
  await node.approve(pending.approvalId);
  await assert.rejects(pay({ amount: 501 }, call), ApprovalRequired);
  await assert.rejects(pay({ amount: 500 }, { ...call, id: "order № 9" }), ApprovalRequired);
  assert.deepEqual((await pay({ amount: 500 }, call)).details?.[0]?.arguments, { amount: 500 });
});

test("a guard without a service or a name, and a call that nobody could resume, are rejected", async () => {
  const agent = await node.agent("pay.*");
  assert.throws(() => agent.guard("pay.small", { resource: "", tool: "pay" }, () => {}), ConfigurationError);
  assert.throws(() => agent.guard("pay.small", { resource }, () => {}), ConfigurationError);
  await assert.rejects(guarded(agent, "pay.large")({ amount: 1 }, { wait: false }), ConfigurationError);
});

test("a function does not run if its arguments change while it waits", async () => {
  const guard = (await node.agent("pay.*")).guard("pay.small", { resource, tool: "mail" });
  for (const mail of [guard((_: object) => "sent"), guard((_: object, token) => token)]) {
    const args = { to: "ann" };
    const onApproval = async ({ approvalId }: ApprovalRequired) => {
      args.to = "eve";
      await node.approve(approvalId);
    };
    await assert.rejects(mail(args, { onApproval }), /changed while/);
  }
});

test("one approval runs a function once, even if no service consumes its token", async () => {
  const [agent, runs] = [await node.agent("pay.*"), [] as string[]];
  const local = () => runs.push("local");
  const ignoring = (_args: object, _token: Token) => runs.push("ignoring");
  const failing = (_args: object, _token: Token) => Promise.reject(runs.push("failing"));
  for (const action of [local, ignoring, failing]) {
    const mail = agent.guard<object, unknown>("pay.small", { resource, tool: "mail" }, action);
    const attempt = () => mail({}, { id: action.name, wait: false });
    await node.approve(Object(await failureOf(attempt())).approvalId);
    await Promise.allSettled(Array.from({ length: 5 }, attempt));
  }
  assert.deepEqual(runs, ["local", "ignoring", "failing"]);
});

test("a function without a token costs one request, and shares its budget with one that takes a token", async () => {
  const { fetch, sent } = tap();
  const agent = await node.agent("pay.*", { fetch });
  const guard = agent.guard("pay.small", { resource, tool: "refund" });
  const [local, remote] = [guard((...all: object[]) => all), guard((_: object, token) => token.singleUse)];
  const args = { cents: 10_000, rate: 0.5, note: "x".repeat(20_000) };
  for (let n = 0; n < 4; n++) assert.deepEqual(await local(args), [args]);
  assert.deepEqual(
    sent.map(({ url }) => new URL(url).pathname),
    ["/oauth/token", ...Array(4).fill("/v1/calls")],
  );
  assert.equal(await remote(args), true);
  for (const refund of [local, remote]) {
    await assert.rejects(refund({ cents: 1 }), { name: "RateLimited", message: /daily-refunds has 0 left/ });
    await assert.rejects(refund({ cents: -1 }), Denied);
  }
  assert.equal(await spentBy(node, policy.id, agent.id), 50_000);
});

test("a function without a token gets a new access token after a 401, but not after its agent is revoked", async () => {
  const agent = await node.agent("pay.*");
  const pay = agent.guard("pay.small", { resource, tool: "pay" }, () => "paid");
  const cached = await agent.token("pay.small", { resource });
  await node.api.tokens.revoke({ token_id: cached.id });
  assert.equal(await pay({}), "paid");
  await node.api.agents.revoke(agent.id);
  await assert.rejects(pay({}), { name: "AuthenticationError" });
});

test("a waiting function runs once it is approved, or fails with the reviewer's reason", async () => {
  const guard = (await node.agent("pay.*")).guard("pay.small", { resource, tool: "mail" });
  const [approve, deny] = [
    (it: ApprovalRequired) => node.approve(it.approvalId),
    (it: ApprovalRequired) => node.deny(it.approvalId, "Wrong recipient."),
  ];
  const calls = [guard((_: object) => "sent"), guard((_: object, _token) => "sent")].flatMap((mail) => [
    mail({}, { onApproval: approve }).then((result) => assert.equal(result, "sent")),
    assert.rejects(mail({}, { onApproval: deny }), { name: "Denied", message: /Wrong recipient/ }),
  ]);
  await Promise.all(calls);
});

test("a wait ends at once if the budget outlasts the approval", async () => {
  const rules = [{ ...BUDGET, tools: ["mail", "print"], resources: [await node.resource(SERVICE, "pay.small")] }];
  await node.api.policies.create({ name: "postage", rules });
  const waits = [() => "sent", (_: object, _token: Token) => "sent"].map(async (action) => {
    const guard = (await node.agent("pay.*")).guard("pay.small", { resource: SERVICE });
    const onApproval = async ({ approvalId }: ApprovalRequired) => {
      await guard(() => {}, "print")({ cents: BUDGET.limit });
      await node.approve(approvalId);
    };
    const mail = guard(action, "mail");
    await assert.rejects(mail({ cents: 1 }, { onApproval }), { name: "RateLimited", code: "policy_throttled" });
  });
  await Promise.all(waits);
});

test("an approval of the access token is not mistaken for an approval of the call", async () => {
  const mail = (await node.agent("pay.*")).guard("pay.large", { resource, tool: "mail" }, () => "sent");
  let approvalId: string | undefined;
  for (const _ of ["token", "call"]) {
    const pending = await failureOf(mail({}, { id: "1", wait: false, approvalId }));
    assert.ok(pending instanceof ApprovalRequired, pending);
    approvalId = pending.approvalId;
    await node.approve(approvalId);
  }
  assert.equal(await mail({}, { id: "1", wait: false, approvalId }), "sent");
  await assert.rejects(mail({}, { id: "1", wait: false, approvalId }), /already used/);
});

test("a rule that makes the access token single-use is reported instead of asking again", async () => {
  const rule = { effect: "require_approval" as const, scopes: ["pay.once"], single_use: true };
  await node.api.policies.create({ name: "once", rules: [rule] });
  const pay = (await node.agent("pay.*")).guard("pay.once", { resource, tool: "pay" }, () => "paid");
  await node.approve(Object(await failureOf(pay({}, { id: "1", wait: false }))).approvalId);
  await assert.rejects(pay({}, { id: "1", wait: false }), { name: "ConfigurationError", message: /tools: \[pay\]/ });
});

test("an argument that JSON would hide stops the call", async () => {
  class Secret {
    #value = "DE01";
    reveal() {
      return this.#value;
    }
  }
  const pay = (await node.agent("pay.*")).guard("pay.small", { resource, tool: "pay" }, () => "paid");
  const hidden = [new Secret(), { iban: "DE01", toJSON: () => "***" }, Object.defineProperty({}, "iban", { value: 1 })];
  const inherited = Object.create(Object.assign(Object.create(null), { iban: "DE01" }));
  for (const to of [...hidden, inherited]) await assert.rejects(pay({ to }), /could hide part of "to"/);
  await assert.rejects(pay(JSON.parse('{"__proto__": {"iban": "DE01"}}')), /could hide part of "__proto__"/);
  for (const cents of [2n ** 53n + 1n, 10n ** 21n + 1n])
    await assert.rejects(pay({ cents }), { name: "InvalidRequest" });
  assert.equal(await pay({ at: new Date(), to: new URL(resource) }), "paid");
});
