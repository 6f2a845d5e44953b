/** The two ways to get permission for a guarded call: a token that is bound to it, or a decision on it. */

import type { AllowedCall, DeniedCall, ThrottledCall } from "./calls.ts";
import {
  ApprovalRequired,
  type AuthRAIError,
  ConfigurationError,
  Denied,
  InsufficientScope,
  InvalidToken,
  NotFound,
  RateLimited,
} from "./errors.ts";
import type { Issuer } from "./issuer.ts";
import type { Token } from "./token.ts";
import type { TokenOptions, WaitOptions } from "./token-options.ts";

/** What a guard needs from its agent. */
export interface Authority {
  issuer: Issuer;
  token(scope: readonly string[], options: TokenOptions): Promise<Token>;
  /** Evicts a token from the cache. */
  drop(token: Token): void;
  /** Repeats `attempt` with the id of its pending approval until a person has decided, unless `wait` is false. */
  untilDecided<T>(attempt: (approvalId: string | undefined) => Promise<T>, options: WaitOptions): Promise<T>;
}

/** A call, and the access that it needs. */
export interface Intended {
  tool: string;
  arguments: object;
  callId: string;
  scope: readonly string[];
  access: Pick<TokenOptions, "ttl" | "intent"> & { resource: string };
}

/** Permission for one execution of a call. Obtaining it again charges nothing while it is still good. */
export interface Permit {
  /** Returns the token to pass to the function, if it takes one. Throws unless the call may run now. */
  obtain(options: WaitOptions): Promise<Token | undefined>;
}

const POLL_S = 2;

/** A single-use token that is bound to the call. The service that receives it checks it. */
export class TokenPermit implements Permit {
  readonly #authority: Authority;
  readonly #call: Intended;
  #token: Token | undefined;

  constructor(authority: Authority, call: Intended) {
    this.#authority = authority;
    this.#call = call;
  }

  async obtain(options: WaitOptions): Promise<Token> {
    if (this.#token && this.#token.expiresAt > new Date()) return this.#token;
    const { tool, arguments: args, callId, scope, access } = this.#call;
    const details = [{ type: tool, arguments: args, call_id: callId }] as const;
    this.#token = await this.#authority.token(scope, { ...access, ...options, details });
    return this.#token;
  }
}

/** A decision on a call that the agent makes with its cached access token. */
export class DecisionPermit implements Permit {
  readonly #authority: Authority;
  readonly #call: Intended;
  readonly #attemptId = crypto.randomUUID();
  /** Kept until a node rejects it, because each delegated token is a different caller. */
  #token: Token | undefined;
  /** The approval that the latest request named. A repeated attempt must name the same one. */
  #approvalId: string | undefined;

  constructor(authority: Authority, call: Intended) {
    this.#authority = authority;
    this.#call = call;
  }

  async obtain({ approvalId, ...options }: WaitOptions): Promise<undefined> {
    if (approvalId && (await this.#isHeld(approvalId, options))) this.#approvalId = approvalId;
    const outcome = await this.#authority.untilDecided((pendingId) => {
      this.#approvalId = pendingId ?? this.#approvalId;
      return this.#withToken((token) => this.#decide(token, options), options);
    }, options);
    if (outcome.decision !== "allowed") throw denialOf(outcome);
  }

  /** An earlier `ApprovalRequired` may have been for the access token rather than the call. */
  async #isHeld(approvalId: string, options: WaitOptions): Promise<boolean> {
    try {
      await this.#withToken((token) => this.#authority.issuer.calls.held(token, approvalId, options), options);
      return true;
    } catch (error) {
      if (error instanceof NotFound) return false;
      throw error;
    }
  }

  async #decide(token: string, options: WaitOptions): Promise<AllowedCall | DeniedCall | ThrottledCall> {
    const { tool, arguments: args, callId, scope, access } = this.#call;
    const call = { tool, arguments: args, target_service: access.resource, required_scope: scope };
    const ids = { attempt_id: this.#attemptId, call_id: callId, approval_id: this.#approvalId };
    const { issuer } = this.#authority;
    const outcome = await issuer.calls.decide(token, { ...call, ...ids, ...issuer.tenant() }, options);
    if (outcome.decision === "pending") throw new ApprovalRequired(outcome, { retryAfter: POLL_S });
    return outcome;
  }

  /** Retries once with a new token after a 401. */
  async #withToken<T>(send: (token: string) => Promise<T>, options: WaitOptions, mayRetry = true): Promise<T> {
    const token = this.#token ?? (await this.#authority.token(this.#call.scope, { ...this.#call.access, ...options }));
    this.#token = token;

    try {
      return await send(token.text);
    } catch (error) {
      if (error instanceof InsufficientScope) throw asDenied(error);
      if (!(error instanceof InvalidToken)) throw error;

      this.#token = undefined;
      this.#authority.drop(token);
      if (token.singleUse) throw needsReusableToken(this.#call);
      if (!mayRetry) throw asDenied(error);
      return this.#withToken(send, options, false);
    }
  }
}

function denialOf(outcome: DeniedCall | ThrottledCall): AuthRAIError {
  const body = { policy_id: outcome.policyId };
  if (outcome.decision === "denied") return new Denied(outcome.message, { code: "call_denied", body });
  return new RateLimited(outcome.message, { code: "policy_throttled", retryAfter: outcome.retryAfter, body });
}

/** An agent is denied where a service would respond with 401 or 403. */
function asDenied({ message, code, requestId }: AuthRAIError): Denied {
  return new Denied(message, { code, requestId });
}

function needsReusableToken({ tool, scope }: Intended): ConfigurationError {
  return new ConfigurationError(
    `A policy makes tokens for ${scope.join(" ")} single-use, but ${tool} takes no token. ` +
      `To approve each call, give the rule \`tools: [${tool}]\` instead of \`single_use\`.`,
  );
}
