/** How an agent waits for a person. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { ApprovalRequired, Denied } from "@authrai/sdk";
import { DevNode } from "@authrai/sdk/testing";
import { clockedNode } from "./clocked.ts";
import { failureOf, SERVICE, tap, travel, until } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
await node.resource(SERVICE, "pay.send");
await node.requireApproval("pay.send");

/** Shortens the five-second polling interval that a node asks for. */
async function hurried(send: () => Promise<Response>): Promise<Response> {
  const response = await send();
  return new Response((await response.text()).replace(/"interval":\d+/, '"interval":0.1'), response);
}

test("many callers wait for one approval, which is reported once", async () => {
  const reported: ApprovalRequired[] = [];
  const { fetch, sent } = tap(hurried);
  const agent = await node.agent("pay.*", { fetch, onApproval: (approval) => reported.push(approval) });
  const waiting = Promise.all(Array.from({ length: 100 }, () => agent.token("pay.send")));
  await until(() => sent.length >= 3);
  assert.equal(reported.length, 1);
  await node.approve(`${reported[0]?.approvalId}`);
  assert.equal(new Set(await waiting).size, 1);
});

test("without onApproval, the URL is logged", async (t) => {
  const [stop, warn] = [new AbortController(), t.mock.method(console, "warn", () => {})];
  const waiting = (await node.agent("pay.*")).token("pay.send", { signal: stop.signal });
  await until(() => warn.mock.callCount() === 1);
  assert.match(warn.mock.calls[0]?.arguments[0], /\/approvals\/apr_/);
  stop.abort();
  await assert.rejects(waiting, { name: "AbortError" });
});

test("waiting for approval survives ten minutes and an outage longer than the deadline", async (t) => {
  let [isDown, approvalId] = [false, ""];
  const { fetch } = tap((send) => (isDown ? unavailable() : hurried(send)));
  let refusals = 0;
  async function unavailable() {
    refusals++;
    return new Response("", { status: 503, headers: { "retry-after": "600" } });
  }
  const onApproval = (approval: ApprovalRequired) => {
    [isDown, approvalId] = [true, approval.approvalId];
    travel(t, 600);
  };
  const waiting = (await node.agent("pay.*", { fetch })).token("pay.send", { onApproval });
  await until(() => refusals >= 2);
  await node.approve(approvalId);
  isDown = false;
  await node.verifier(SERVICE).verify(await waiting, "pay.send");
});

test("a caller that does not wait gets the token later", async () => {
  const agent = await node.agent("pay.*");
  const options = { resource: SERVICE, wait: false };
  const pending = await failureOf(agent.token("pay.send", options));
  assert.ok(pending instanceof ApprovalRequired && pending.expiresAt > new Date());
  assert.ok(pending.approvalUrl.endsWith(pending.approvalId));
  await node.approve(pending.approvalId);
  const token = await agent.token("pay.send", { ...options, approvalId: pending.approvalId });
  await node.verifier(SERVICE).verify(token, "pay.send");
});

test("a denial ends the wait", async () => {
  const agent = await node.agent("pay.*", { ...tap(hurried), onApproval: ({ approvalId }) => node.deny(approvalId) });
  const error = await failureOf(agent.token("pay.send"));
  assert.ok(error instanceof Denied && error.code === "approval_denied");
});

test("an expired approval ends the wait without requesting another", async (t) => {
  const { node, advance } = await clockedNode(t);
  await node.requireApproval("pay.send");
  const agent = await node.agent("pay.*", { ...tap(hurried), onApproval: () => advance(3601) });
  await assert.rejects(agent.token("pay.send"), { name: "Denied", code: "approval_expired" });
});
