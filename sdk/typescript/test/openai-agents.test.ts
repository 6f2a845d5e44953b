/** Guarded tools in real runs of the OpenAI Agents SDK, with a scripted model. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Agent, ConfigurationError, type Guard, Unavailable } from "@authrai/sdk";
import { approvalOf, guardedTool, requireGuards, wake } from "@authrai/sdk/openai-agents";
import { DevNode } from "@authrai/sdk/testing";
import { RunState, type RunToolApprovalItem, run, tool, webSearchTool } from "@openai/agents";
import { z } from "zod";
import { PAY, registerRefunds, spentBy } from "./refunds.ts";
import { botWith, parameters, refundTool, spans } from "./support-bot.ts";
import { DEAD, SERVICE as resource } from "./wire.ts";

const node = await DevNode.start();
after(() => node.stop());
await node.api.policies.create({ name: "No gifts", rules: [{ effect: "deny", scopes: ["refunds.gift"] }] });
const SCOPES = "refunds.small refunds.large refunds.gift";
const policy = await registerRefunds(node, SCOPES);
await node.resource(resource, SCOPES);
await node.api.policies.create({ name: "mail", rules: [{ effect: "require_approval", tools: ["mail"] }] });
await node.api.policies.create({
  name: "Large",
  rules: [{ effect: "require_approval", tools: ["large_refund"] }],
});
const verifier = node.verifier(resource);
const ORDER = { order: 8, cents: 450 };

async function start(scope: string, ...calls: Parameters<typeof botWith>[1][]) {
  const env = await node.agentEnv("refunds.*");
  const agent = new Agent({
    url: node.url,
    organization: node.organization,
    clientId: env.AUTHRAI_CLIENT_ID,
    clientSecret: env.AUTHRAI_CLIENT_SECRET,
  });
  const { tool, tokens } = await refundTool(agent, scope, verifier);
  const bot = botWith(tool, ...calls);
  return { env, bot, tokens, result: await run(bot, "Refund") };
}

function idOf(interruption: RunToolApprovalItem | undefined): string {
  const approval = interruption && approvalOf(interruption);
  assert.ok(approval?.approvalUrl.endsWith(approval.approvalId));
  return `${approval?.approvalId}`;
}

test("an allowed call runs immediately, and no secret is in the state or a trace", async () => {
  const { env, result, tokens } = await start("refunds.small", ORDER);
  assert.equal(result.finalOutput, "Refunded order 8.");
  assert.equal(tokens.length, 1);
  for (const kept of [result.state.toString(), spans.join()]) {
    assert.match(kept, /Refunded order 8/);
    for (const secret of [`${tokens[0]}`, env.AUTHRAI_CLIENT_SECRET]) assert.ok(!kept.includes(secret));
  }
});

test("the model is told why a policy denied the call", async () => {
  const { result, tokens } = await start("refunds.gift", ORDER);
  assert.match(`${result.finalOutput}`, /^This call is not allowed \(policy_denied\): .* denies this token/);
  assert.deepEqual(tokens, []);
});

test("another process resumes the run, but only after the decision", async () => {
  const { env, result } = await start("refunds.large", ORDER);
  const resume = () => {
    const options = { input: result.state.toString(), env: { ...node.env, ...env }, encoding: "utf8" as const };
    return JSON.parse(
      execFileSync(process.execPath, [fileURLToPath(import.meta.resolve("./support-bot.js"))], options),
    );
  };
  const id = idOf(result.interruptions[0]);
  assert.deepEqual(resume(), { pending: [id], said: null });
  await node.approve(id);
  assert.deepEqual(resume(), { pending: [], said: "Refunded order 8." });
});

test("parallel calls have their own approvals, and the token stays out of the state", async () => {
  const { bot, result, tokens } = await start("refunds.large", ORDER, ORDER);
  const [first, second] = result.interruptions.map(idOf);
  await node.approve(`${first}`);
  assert.deepEqual(
    (await wake(result.state)).map(({ approvalId }) => approvalId),
    [second],
  );
  const woken = result.state.toString();
  const paused = await run(bot, await RunState.fromString(bot, woken));
  assert.deepEqual([tokens.length, paused.interruptions.map(idOf)], [1, [second]]);
  assert.ok(!woken.includes(`${tokens[0]}`));
  await node.deny(`${second}`, "Paid twice.");
  const { finalOutput } = await run(bot, paused.state);
  assert.match(`${finalOutput}`, /^Refunded order 8.\nThis call is not allowed \(call_denied\).*Paid twice/);
  assert.equal(tokens.length, 1);
});

test("the framework's approval does not run the tool", async () => {
  const { bot, result, tokens } = await start("refunds.large", ORDER);
  for (const interruption of result.interruptions) result.state.approve(interruption, { alwaysApprove: true });
  assert.match(`${(await run(bot, result.state)).finalOutput}`, /not allowed .*A person must approve/);
  assert.deepEqual(tokens, []);
});

test("invalid arguments go back to the model, and no person is asked", async () => {
  const { bot, result, tokens } = await start("refunds.large", { ...ORDER, order: 13 }, "{");
  assert.deepEqual(await wake(result.state), []);
  assert.match(
    `${(await run(bot, result.state)).finalOutput}`,
    /^This call is not allowed \(invalid_arguments\).*order.*\nAn error occurred/s,
  );
  assert.deepEqual(tokens, []);
});

test("a pending approval in an agent used as a tool pauses the outer run", async () => {
  const { tool, tokens } = await refundTool(await node.agent("refunds.*"), "refunds.large", verifier);
  const outer = botWith(botWith(tool, ORDER).asTool({ toolName: "support" }), { input: "Refund" });
  const { interruptions, state } = await run(outer, "Help");
  await node.approve(idOf(interruptions[0]));
  assert.deepEqual(await wake(state), []);
  assert.deepEqual([(await run(outer, state)).finalOutput, tokens.length], ["Refunded order 8.", 1]);
});

test("concurrent runs with equal calls are each sent and charged once, and the model learns of a rejection", async () => {
  const agent = await node.agent("refunds.*");
  const { tool, tokens } = await refundTool(agent, "refunds.small", node.verifier(PAY));
  const calls = [ORDER, { order: 9, cents: -1 }, { order: 9, cents: 50_001 }];
  for (const { finalOutput } of await Promise.all([1, 2].map(() => run(botWith(tool, ...calls), "Refund")))) {
    assert.match(`${finalOutput}`, /^Refunded order 8.\n.*\(call_denied\).*\n.*\(policy_throttled\)/);
  }
  assert.deepEqual([tokens.length, await spentBy(node, policy.id, agent.id)], [2, 900]);
});

test("a tool that would run before its input guardrails is rejected", async () => {
  const { refund } = await refundTool(await node.agent("refunds.*"), "refunds.small", verifier);
  const inputGuardrails = [{ name: "late", run: () => assert.fail("It ran too late.") }];
  assert.throws(() => guardedTool(refund, { description: "", parameters, inputGuardrails }), /before its input/);
});

test("wake ignores other tools' interruptions", async () => {
  const bot = botWith(
    tool({ name: "own", description: "", parameters, needsApproval: true, execute: () => "" }),
    ORDER,
  );
  const { state } = await run(bot, "Refund");
  assert.deepEqual(await wake(state), []);
  assert.deepEqual((await run(bot, state)).interruptions.map(approvalOf), [undefined]);
});

test("with an output schema, errorFunction gets the denial", async () => {
  const { refund } = await refundTool(await node.agent("refunds.*"), "refunds.gift", verifier);
  const strict = guardedTool(refund, {
    description: "",
    parameters,
    outputSchema: z.object({ code: z.string() }),
    errorFunction: (_, error) => ({ code: Object(error).code }),
  });
  assert.equal((await run(botWith(strict, ORDER), "Refund")).finalOutput, '{"code":"policy_denied"}');
});

test("an outage fails the run, and is not a denial", async () => {
  const { tool } = await refundTool(
    await node.agent("refunds.*", { url: DEAD, timeoutMs: 50 }),
    "refunds.small",
    verifier,
  );
  await assert.rejects(run(botWith(tool, ORDER), "Refund"), (error) => Object(error).error instanceof Unavailable);
});

/** Returns a tool from a library, and the arguments that it ran with. */
function readyMade(name: string, options = {}) {
  const ran: unknown[] = [];
  const execute = (args: unknown) => `Ran ${ran.push(args)}.`;
  return { ready: tool({ name, description: "", parameters: z.object({ cents: z.int() }), execute, ...options }), ran };
}

test("a ready-made tool is charged once per call, and the model learns why it did not run", async () => {
  const [agent, { ready, ran }] = [await node.agent("refunds.*"), readyMade("refund")];
  const refund = guardedTool(ready, agent.guard("refunds.small", { resource: PAY }));
  const { finalOutput } = await run(botWith(refund, { cents: 100 }, { cents: -1 }, { cents: 50_001 }), "Refund");
  assert.match(`${finalOutput}`, /^Ran 1.\n.*\(call_denied\).*\n.*\(policy_throttled\).*daily-refunds/);
  assert.deepEqual([ran, await spentBy(node, policy.id, agent.id)], [[{ cents: 100 }], 100]);
});

test("a ready-made tool is decided on the arguments that it receives", async () => {
  let parses = 0;
  const parameters = z.object({ cents: z.int().overwrite((euros) => euros * 100 + parses++) });
  const [agent, { ready, ran }] = [
    await node.agent("refunds.*"),
    readyMade("refund", { parameters, timeoutMs: 60_000 }),
  ];
  const refund = guardedTool(ready, agent.guard("refunds.small", { resource: PAY }));
  await run(botWith(refund, { cents: 7 }), "Refund");
  assert.deepEqual([ran, await spentBy(node, policy.id, agent.id)], [[{ cents: 700 }], 700]);
  assert.equal((await run(botWith(refund, { cents: 101 }), "Refund")).interruptions.map(idOf).length, 1);
});

test("a ready-made tool is decided under its guard's tool name", async () => {
  const { ready, ran } = readyMade("vendor_refund");
  const guard = (await node.agent("refunds.*")).guard("refunds.small", { resource: PAY, tool: "refund" });
  const { finalOutput } = await run(botWith(guardedTool(ready, guard), { cents: 50_001 }), "Refund");
  assert.deepEqual(ran, []);
  assert.match(`${finalOutput}`, /policy_throttled/);
});

test("rules see the defaults in a JSON schema, and the tool receives them", async () => {
  const condition = "has(call.arguments.force) && call.arguments.force";
  await node.api.policies.create({ name: "No force", rules: [{ effect: "deny", tools: ["push"], condition }] });
  const properties = { force: { type: "boolean", default: true }, to: { default: "origin" }, tag: { default: null } };
  const parameters = { type: "object", properties, required: [], additionalProperties: true };
  const { ready, ran } = readyMade("push", { parameters, strict: false });
  const own = { ...ready, invoke: async (_: unknown, input: string) => `Ran ${ran.push(JSON.parse(input))}.` };
  const guard = (await node.agent("refunds.*")).guard("refunds.small", { resource });

  for (const push of [ready, own]) {
    const { finalOutput } = await run(botWith(guardedTool(push, guard), {}, { force: false }), "Push");
    assert.match(`${finalOutput}`, /call_denied.*\nRan/);
  }
  assert.deepEqual(ran, Array(2).fill({ force: false, to: "origin" }));
});

test("a tool with its own invoke is decided on the model's JSON", async () => {
  const [agent, inputs] = [await node.agent("refunds.*"), [] as string[]];
  const own = {
    ...readyMade("refund").ready,
    invoke: async (_: unknown, input: string) => `Ran ${inputs.push(input)}.`,
  };
  const refund = guardedTool(own, agent.guard("refunds.small", { resource: PAY }));
  await run(botWith(refund, '{"cents": 99999, "cents": 5, "note": 1e999}', { cents: -1 }), "Refund");
  assert.deepEqual([inputs, await spentBy(node, policy.id, agent.id)], [['{"cents":5,"note":null}'], 5]);
});

test("a tool that its guard decides pauses the run, and one approval runs it once", async () => {
  const options = { description: "", parameters: z.object({ cents: z.int() }) };
  const mail = () => "Ran 1.";
  const toolsBy = [
    (guard: Guard) => guardedTool(readyMade("mail").ready, guard),
    (guard: Guard) => guardedTool(guard(mail), options),
  ];
  for (const toolBy of toolsBy) {
    const guard = (await node.agent("refunds.*")).guard("refunds.small", { resource });
    const bot = botWith(toolBy(guard), { cents: 1 }, { cents: 2 });
    const { interruptions, state } = await run(bot, "Mail");
    const [first, second] = interruptions.map(idOf);
    await node.approve(`${first}`);
    await node.deny(`${second}`, "Wrong recipient.");
    assert.deepEqual(await wake(state), []);
    const woken = state.toString();
    assert.match(`${(await run(bot, state)).finalOutput}`, /^Ran 1.\n.*Wrong recipient/);
    const replayed = await run(bot, await RunState.fromString(bot, woken));
    assert.doesNotMatch(`${replayed.finalOutput}`, /Ran/);
  }
});

test("a call that was allowed while the run was paused does not outlive a revocation", async () => {
  const [agent, { ready, ran }] = [await node.agent("refunds.*"), readyMade("mail")];
  const bot = botWith(guardedTool(ready, agent.guard("refunds.small", { resource })), { cents: 1 });
  const { interruptions, state } = await run(bot, "Mail");
  await node.approve(idOf(interruptions[0]));
  await wake(state);
  await node.api.agents.revoke(agent.id);
  assert.match(`${(await run(bot, state)).finalOutput}`, /^This call is not allowed/);
  assert.deepEqual(ran, []);
});

test("a guard does not replace a ready-made tool's own approval", async () => {
  const [agent, { ready, ran }] = [await node.agent("refunds.*"), readyMade("own", { needsApproval: true })];
  const bot = botWith(guardedTool(ready, agent.guard("refunds.small", { resource })), { cents: 1 });
  await assert.rejects(run(bot, "Go"), /Remove needsApproval/);
  assert.deepEqual(ran, []);
});

test("requireGuards blocks every tool that is neither guarded nor exempt", async () => {
  const { ready, ran } = readyMade("plain");
  const guard = (await node.agent("refunds.*")).guard("refunds.small", { resource });
  const said = async (bot: ReturnType<typeof botWith>) => `${(await run(bot, "Go")).finalOutput}`;
  const late = requireGuards(botWith(guardedTool(ready, guard), { cents: 1 }));
  late.tools = [ready];
  for (const bot of [late, late.clone({})]) assert.match(await said(bot), /plain has no guard/);
  assert.deepEqual(ran, []);
  assert.equal(await said(requireGuards(botWith(ready, { cents: 1 }), { exempt: ["plain"] })), "Ran 1.");
  assert.equal(await said(requireGuards(botWith(guardedTool(ready, guard), { cents: 1 }))), "Ran 2.");
  await assert.rejects(said(requireGuards(botWith(webSearchTool()))), /web_search cannot be guarded/);
});

test("a function without a guard is rejected", () => {
  assert.throws(() => guardedTool(async () => "", { description: "", parameters }), ConfigurationError);
});
