/** Enforces policies on a function: each call is decided on its exact arguments before it runs. */

import { toolArguments } from "./details.ts";
import { ConfigurationError, Denied, InvalidRequest } from "./errors.ts";
import type { Issuer } from "./issuer.ts";
import { type Authority, DecisionPermit, TokenPermit } from "./permit.ts";
import { SHARES_IO } from "./platform.ts";
import { type Scope, scopesOf } from "./scope.ts";
import type { Token } from "./token.ts";
import type { TokenOptions, WaitOptions } from "./token-options.ts";
import { DECLARATION, type Declaration } from "./tool-list.ts";
import { resourceIdentifier } from "./urls.ts";
import { abortable } from "./waiting.ts";

/** Options for `Agent.guard`. */
export interface GuardOptions extends Pick<TokenOptions, "ttl" | "intent"> {
  /**
   * The identifier of a registered resource, never its name. If it is not registered, every call throws
   * `ConfigurationError` with the code `unknown_resource`.
   */
  resource: string;
  /** The name that rules and reviewers see. Defaults to the function's name, so set it if your code is minified. */
  tool?: string | undefined;
  /** The tool's title in `toolList`. */
  title?: string | undefined;
  /** The arguments' Zod 4 schema or JSON Schema, for `toolList`. The guard does not validate with it. */
  inputSchema?: object | undefined;
}

/** One call of a guarded function. */
export interface GuardedCall<Context = unknown> extends WaitOptions {
  /**
   * A later call with the same id and arguments, in any process, picks up the decision on this one. An id that is not
   * valid in a header is replaced by its hash. Defaults to a random id.
   */
  id?: string | undefined;
  /** Anything else that the function needs, such as a framework's context. It is neither reviewed nor checked. */
  context?: Context | undefined;
}

/** The function behind a guard. If it declares a second parameter, it sends `token.headers` to the service. */
export type Action<Args, Result, Context = unknown> = (
  args: Args,
  token: Token,
  call: GuardedCall<Context>,
) => Result | Promise<Result>;

/** A function behind a guard. */
export type Guarded<Args, Result, Context = unknown> = (args: Args, call?: GuardedCall<Context>) => Promise<Result>;

/** Guards a function, optionally under another tool name. */
export type Guard = <Args extends object, Result, Context = unknown>(
  action: Action<Args, Result, Context>,
  tool?: string,
) => Guarded<Args, Result, Context>;

/** A guarded function in two phases, for frameworks that can pause only before a call. */
export interface Phases {
  tool: string;
  /** Prepares one execution. */
  prepare(args: unknown, id: string | undefined): Promise<Execution>;
}

/** One execution of a guarded function. */
export interface Execution {
  /**
   * Returns the function, ready to run, or throws unless the call is allowed. To run it later, call this again first.
   * Within a minute, that charges nothing.
   */
  admit(call: GuardedCall): Promise<() => Promise<unknown>>;
}

const phases = new WeakMap<object, Phases>();
/** The calls running in this process. */
const running = new Map<string, Promise<unknown>>();

/** See `Agent.guard`. */
export function guard(authority: Authority, wanted: Scope, options: GuardOptions): Guard {
  const resource = resourceIdentifier(options?.resource);
  const scope = scopesOf(wanted);
  const access = { resource, ttl: options.ttl, intent: options.intent };
  // Fails now instead of at the first call.
  authority.issuer.tenant();

  return (action, tool = options.tool ?? action?.name) => {
    if (typeof action !== "function" || !tool) {
      throw new ConfigurationError("Pass a named function, or set the tool option.");
    }
    const Permit = action.length > 1 ? TokenPermit : DecisionPermit;

    async function prepare(args: unknown, id: string | undefined): Promise<Execution> {
      const reviewed = toolArguments(args);
      const callId = await fitForHeader(id || `call_${crypto.randomUUID()}`);
      const permit = new Permit(authority, { tool, arguments: reviewed, callId, scope, access });

      const run = async (token: Token | undefined, call: GuardedCall) => {
        checkUnchanged(tool, args, reviewed);
        try {
          return await Reflect.apply(action, undefined, token ? [args, token, call] : [args]);
        } finally {
          // Only a call with an id can be retried.
          if (token && id) await retire(authority.issuer, token, call.traceparent);
        }
      };

      return {
        async admit(call) {
          const { wait, approvalId, onApproval, signal, traceparent } = call;
          const token = await permit.obtain({ wait, approvalId, onApproval, signal, traceparent });
          return () => run(token, call);
        },
      };
    }

    const { title: description, inputSchema: schema } = options;
    const declaration: Declaration = { resource, name: tool, scope, description, schema };
    return inOnePhase({ tool, prepare }, declaration);
  };
}

function inOnePhase<Args, Result, Context>(of: Phases, declaration: Declaration): Guarded<Args, Result, Context> {
  const guarded: Guarded<Args, Result, Context> = async (args, call = {}) => {
    const { id, signal } = call;
    if (!id && (call.wait === false || call.approvalId)) {
      throw new ConfigurationError("Give the call an id. Only a call with the same id can pick up its approval.");
    }

    const run = async () => {
      const execution = await of.prepare(args, id);
      return (await execution.admit(call))() as Promise<Result>;
    };
    return id && SHARES_IO ? inTurn(canonical([id, of.tool, toolArguments(args)]), run, signal) : run();
  };

  phases.set(guarded, of);
  return Object.assign(guarded, { [DECLARATION]: declaration });
}

/** Returns the phases of a guarded function, or throws `ConfigurationError`. */
export function phasesOf(guarded: object): Phases {
  const found = phases.get(guarded);
  if (found) return found;
  throw new ConfigurationError("Pass the function returned by agent.guard, without wrapping it.");
}

/** Other code may mutate the arguments while the call waits for its decision. */
function checkUnchanged(tool: string, args: unknown, reviewed: object): void {
  if (canonical(toolArguments(args)) === canonical(reviewed)) return;
  const message = `The arguments of ${tool} changed while it waited for its decision. Pass it a copy.`;
  throw new InvalidRequest(message, { code: "invalid_arguments" });
}

/** Returns JSON with sorted keys. */
function canonical(json: unknown): string {
  return JSON.stringify(json, (_, value) =>
    typeof value === "object" && value && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  );
}

/** Consumes the token if no service did. Until it is consumed, its approval can be redeemed again. */
async function retire(issuer: Issuer, token: Token, traceparent: string | undefined): Promise<void> {
  await issuer.consume(token, { traceparent }).catch((error) => {
    // The function has run. Throwing would discard its result and invite a retry.
    if (!(error instanceof Denied)) console.warn(`AuthRAI: could not confirm that ${token} was consumed. ${error}`);
  });
}

/** Serializes concurrent attempts at the same call. */
async function inTurn<T>(key: string, run: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  while (running.has(key)) await abortable(Promise.allSettled([running.get(key)]), signal);
  const result = run().finally(() => running.delete(key));
  running.set(key, result);
  return result;
}

async function fitForHeader(id: string): Promise<string> {
  if (/^[!-~]{1,128}$/.test(id)) return id;
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(id));
  return Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
