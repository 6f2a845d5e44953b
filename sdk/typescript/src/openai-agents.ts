/**
 * Guarded tools in the OpenAI Agents SDK. It needs the package `@openai/agents`.
 *
 * A pending approval ends the run with `result.interruptions`, and `approvalOf` gives the link of each. To resume, in
 * any process, call `await wake(state)` and run the `RunState` again. Tokens stay in this module, and out of the state.
 */

import {
  type FunctionTool,
  RunContext,
  type RunState,
  type RunToolApprovalItem,
  type ToolExecuteArgument,
  type ToolInputParameters,
  type ToolOptions,
  type ToolOutputSchema,
  tool,
} from "@openai/agents";
import { ApprovalRequired, AuthRAIError, ConfigurationError, ServerError, Unavailable } from "./errors.ts";
import { type Guard, type Guarded, guardOf } from "./guard.ts";
import { Token } from "./token.ts";
import { trim } from "./token-cache.ts";

type Without<T, Names extends string> = T extends unknown ? Omit<T, Names> : never;

/** The options of the SDK's `tool`, except `execute`, and `needsApproval`, which your policies decide. */
export type GuardedToolOptions<
  Parameters extends ToolInputParameters,
  Context = unknown,
  Output extends ToolOutputSchema | undefined = undefined,
> = { parameters: Parameters } & Without<ToolOptions<Parameters, Context, Output>, "execute" | "needsApproval">;

/** The arguments of a call as its schema has parsed them, and what AuthRAI has answered. */
interface Asked {
  args: unknown;
  answer: Token | AuthRAIError;
}

/** For each tool, the calls that have asked AuthRAI and have not run yet. One that is forgotten asks again. */
const CALLS_MAX = 1024;
/** The key is a tool's `needsApproval`, because the SDK makes copies of tools. */
const callsOfTools = new WeakMap<object, Calls>();

/**
 * Returns a tool that gives a denial to the model, and interrupts the run while an approval is pending. An outage
 * fails the run, because the model cannot help. The function finds the `RunContext` in `call.context`.
 *
 * @param guarded The result of `agent.guard`. Its type is the default name of the tool.
 * @throws {ConfigurationError} If the function has no guard.
 * @example
 * const tools = [guardedTool(refund, { description: "Refunds an order.", parameters: z.object({ order: z.int() }) })];
 */
export function guardedTool<
  Parameters extends ToolInputParameters,
  Context = unknown,
  Output extends ToolOutputSchema | undefined = undefined,
>(
  guarded: Guarded<NoInfer<ToolExecuteArgument<Parameters>>, unknown, RunContext<Context>>,
  options: GuardedToolOptions<Parameters, Context, Output>,
): FunctionTool<Context, Parameters> {
  if ("needsApproval" in options) {
    throw new ConfigurationError("Policies decide whether a guarded tool needs an approval. Remove needsApproval.");
  }
  const guard = guardOf(guarded) as Guard<unknown, unknown, unknown>;
  const toolWith = (execute: () => unknown) =>
    tool({ name: guard.type, ...options, execute } as ToolOptions<Parameters, Context>);
  const inert = toolWith(() => Promise.reject(new ConfigurationError("A guarded tool does not run without a token.")));
  const calls = new Calls(guard, options);

  const needsApproval = async (_: unknown, args: unknown, id = "") =>
    (await calls.ask(id, JSON.stringify(args)))?.answer instanceof ApprovalRequired;

  const invoke: typeof inert.invoke = async (context, input, details) => {
    const call = { id: details?.toolCall?.callId ?? crypto.randomUUID(), signal: details?.signal, context };
    const asked = await calls.take(call.id, input, call.signal);
    // The SDK itself tells the model about arguments that do not fit.
    if (!asked) return inert.invoke(context, input, details);
    const { args, answer: issued } = asked;
    const answer = issued instanceof Token ? await guard.admit(args, issued, call).catch(refusal) : issued;
    if (typeof answer === "function") return toolWith(answer).invoke(context, input, details);
    // With an output schema, a text is no result. The SDK then leaves each failure to `errorFunction`.
    if (inert.outputSchema) return toolWith(() => Promise.reject(answer)).invoke(context, input, details);
    return `This call is not allowed (${answer.code}): ${answer.message}`;
  };

  callsOfTools.set(needsApproval, calls);
  return { ...inert, needsApproval, invoke };
}

/**
 * Returns the approval for which a call waits, with its `approvalId`, `approvalUrl` and `expiresAt`. Other tools have
 * none. In another process than that of the run, `wake` returns the approvals instead.
 */
export function approvalOf(interruption: RunToolApprovalItem): ApprovalRequired | undefined {
  const call = guardedCallOf(interruption);
  return call?.calls.pending(call.id, call.input);
}

/**
 * Lets each guarded call go on whose approval has an answer, and returns the approvals that are still pending.
 *
 * Prefer it to `state.approve`. The SDK cannot interrupt an approved call, so one that is woken too early does not
 * run, and the model is told that its approval is missing.
 *
 * @throws {Unavailable} If no node answers. Try again with the same state.
 */
export async function wake(
  state: Pick<RunState<unknown, never>, "getInterruptions" | "approve">,
): Promise<ApprovalRequired[]> {
  const pending = [];
  for (const interruption of state.getInterruptions()) {
    const call = guardedCallOf(interruption);
    if (!call) continue;
    const asked = await call.calls.ask(call.id, call.input);
    if (asked?.answer instanceof ApprovalRequired) pending.push(asked.answer);
    else state.approve(interruption);
  }
  return pending;
}

/** Asks for the token before a call, when the SDK can still pause, and keeps the answer until the call runs. */
class Calls {
  readonly #guard: Guard<unknown, unknown, unknown>;
  /** A tool that returns its arguments, as the SDK parses them for the real one. */
  readonly #parser: Pick<FunctionTool, "invoke">;
  readonly #asked = new Map<string, Asked>();

  constructor(guard: Guard<unknown, unknown, unknown>, { parameters, strict }: Record<string, unknown>) {
    const options = { name: "parse", description: "", parameters, strict, errorFunction: null };
    this.#guard = guard;
    this.#parser = tool({ ...options, execute: (args: unknown) => args } as ToolOptions<undefined>);
  }

  /** Returns the answer for a call that runs later, or nothing if `input` does not fit the schema. */
  async ask(id: string, input: string): Promise<Asked | undefined> {
    const asked = await this.take(id, input);
    if (asked) trim(this.#asked.set(keyOf(id, input), asked), CALLS_MAX);
    return asked;
  }

  /** Is `ask` for a call that runs now, and so is forgotten. */
  async take(id: string, input: string, signal?: AbortSignal): Promise<Asked | undefined> {
    const [earlier, approvalId] = [this.#asked.get(keyOf(id, input)), this.pending(id, input)?.approvalId];
    this.#asked.delete(keyOf(id, input));
    if (earlier && isFinal(earlier.answer)) return earlier;
    const args = earlier?.args ?? (await this.#parser.invoke(new RunContext(), input).catch(() => undefined));
    if (args === undefined) return undefined;
    return { args, answer: await this.#guard.token(args, { id, wait: false, approvalId, signal }).catch(refusal) };
  }

  pending(id: string, input: string): ApprovalRequired | undefined {
    const answer = this.#asked.get(keyOf(id, input))?.answer;
    return answer instanceof ApprovalRequired ? answer : undefined;
  }
}

function isFinal(answer: Asked["answer"]): boolean {
  return answer instanceof Token ? answer.expiresAt > new Date() : !(answer instanceof ApprovalRequired);
}

/** Returns an error that the run of a model can survive, and throws any other. */
function refusal(error: unknown): AuthRAIError {
  const isFatal = [Unavailable, ServerError, ConfigurationError].some((Kind) => error instanceof Kind);
  if (error instanceof AuthRAIError && !isFatal) return error;
  throw error;
}

/** Some models use the same id in every run, so the arguments are a part of what identifies a call. */
function keyOf(id: string, input: string): string {
  try {
    return JSON.stringify([id, JSON.parse(input)]);
  } catch {
    return JSON.stringify([id]);
  }
}

function guardedCallOf({ agent, rawItem }: RunToolApprovalItem) {
  if (rawItem.type !== "function_call") return undefined;
  const [calls, ...others] = agent.tools.flatMap((it) =>
    it.type === "function" && it.name === rawItem.name ? [callsOfTools.get(it.needsApproval)] : [],
  );
  if (others.some((other) => other !== calls)) {
    throw new ConfigurationError(
      `Several tools have the name ${rawItem.name}. Give the guarded one a name of its own.`,
    );
  }
  return calls && { calls, id: rawItem.callId, input: rawItem.arguments };
}
