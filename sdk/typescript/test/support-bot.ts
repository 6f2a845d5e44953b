/** An OpenAI Agents SDK agent with a guarded tool. Run as a script, it resumes the run from standard input. */

import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { Agent, Verifier } from "@authrai/sdk";
import { approvalOf, guardedTool, wake } from "@authrai/sdk/openai-agents";
import { type AgentInputItem, Agent as Bot, RunState, run, setTraceProcessors, type Tool } from "@openai/agents";
import { assistantMessage, functionCall, modelResponder, ScriptedModel } from "@openai/agents/testing";
import { z } from "zod";
import { post, serviceFor } from "./service.ts";
import { SERVICE as resource } from "./wire.ts";

/** Every span of this process, as JSON. */
export const spans: string[] = [];
const nothing = async () => {};
setTraceProcessors([
  {
    onSpanEnd: async (span) => void spans.push(JSON.stringify(span.toJSON())),
    ...{ onTraceStart: nothing, onTraceEnd: nothing, onSpanStart: nothing, shutdown: nothing, forceFlush: nothing },
  },
]);

export const parameters = z.object({ order: z.int().refine((order) => order !== 13), cents: z.int() });

/** Returns a bot whose model calls its first tool with each of `calls`, and then echoes the results. */
export function botWith(tool: Tool, ...calls: (string | Record<string, unknown>)[]) {
  const step = modelResponder(({ request }) => {
    const results = (request.input as AgentInputItem[]).filter((item) => item.type === "function_call_result");
    if (results.length > 0) return [assistantMessage(results.map(({ output }) => Object(output).text).join("\n"))];
    return calls.map((args, at) => functionCall(tool.name, args, { callId: `call_${tool.name}_${at}` }));
  });
  return new Bot({ name: `Bot of ${tool.name}`, tools: [tool], model: new ScriptedModel(Array(4).fill(step)) });
}

/** Returns a refund tool whose service decides its calls, and the tokens that the service ran with. */
export async function refundTool(agent: Agent, scope: string, verifier: Verifier) {
  const { options, tokens } = await serviceFor(verifier, scope, scope === "refunds.large" ? "large_refund" : "refund");
  const refund = agent.guard(scope, options, async (args: z.infer<typeof parameters>, fetch) => {
    await post(args, fetch);
    return `Refunded order ${args.order}.`;
  });
  return { tool: guardedTool(refund, { description: "Refunds an order.", parameters }), refund, tokens };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { tool } = await refundTool(Agent.fromEnv(), "refunds.large", Verifier.fromEnv({ service: resource }));
  const bot = botWith(tool);
  const state = await RunState.fromString(bot, await text(process.stdin));
  await wake(state);
  const result = await run(bot, state);
  const pending = result.interruptions.map((interruption) => approvalOf(interruption)?.approvalId);
  console.log(JSON.stringify({ pending, said: result.interruptions.length > 0 ? null : result.finalOutput }));
}
