/**
 * The gateway's problem document (RFC 9457), as a service writes it and an agent reads it.
 *
 * A service decides each call with its caller's token, and rejects it with this document unless it is allowed. The
 * agent's guard turns the document into the error that it throws for its own decisions. So a call is decided and
 * charged once.
 */

import { type Rejection, rejectionOf } from "./bearer.ts";
import type { DeniedCall, PendingCall, ThrottledCall } from "./calls.ts";
import {
  AuthRAIError,
  ConfigurationError,
  Denied,
  InvalidRequest,
  RateLimited,
  secondsOf,
  UNKNOWN_RESOURCE,
  Unavailable,
} from "./errors.ts";

/** The header that identifies a call to a service. It stays the same when the call is retried. */
export const IDEMPOTENCY_KEY = "Idempotency-Key";

/** Stops a guarded function whose request a service held for approval. Its guard catches this. */
export class Held extends AuthRAIError {}

const TITLES = {
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  429: "Too Many Requests",
  503: "Service Unavailable",
};

/** The class and code that a guard throws for each status and code. After any of these, the request has not run. */
const ERRORS = new Map<string, [typeof AuthRAIError, string]>([
  ["400 invalid_arguments", [InvalidRequest, "invalid_arguments"]],
  ["401 invalid_token", [Denied, "invalid_token"]],
  ["403 approval_required", [Held, "approval_required"]],
  ["403 call_denied", [Denied, "call_denied"]],
  ["403 insufficient_scope", [Denied, "insufficient_scope"]],
  ["429 call_throttled", [RateLimited, "policy_throttled"]],
  ["429 rate_limited", [RateLimited, "rate_limited"]],
  ["503 authrai_unavailable", [Unavailable, "unavailable"]],
  ["503 resource_not_registered", [ConfigurationError, UNKNOWN_RESOURCE]],
]);

/** Returns the response to a call that was not allowed. */
export function problemOf(call: DeniedCall | PendingCall | ThrottledCall): Rejection {
  if (call.decision === "denied") return problem(403, "call_denied", call.message);
  if (call.decision === "throttled") {
    const headers = { "Retry-After": `${call.retryAfter}` };
    return problem(429, "call_throttled", call.message, headers, { remaining: call.remaining });
  }

  const detail =
    `The request has not run, because a person must approve it at ${call.approvalUrl}. ` +
    "Once it is approved, send exactly the same request again.";
  const expiry = call.expiresAt.toISOString().replace(".000Z", "Z");
  const approval = { approval_id: call.approvalId, approval_url: call.approvalUrl, expires_at: expiry };
  return problem(403, "approval_required", detail, {}, approval);
}

/** Returns the response to a call that could not be decided. Rethrows errors in the service's own code. */
export function undecided(error: unknown): Rejection {
  if (!(error instanceof AuthRAIError)) throw error;
  if (error instanceof InvalidRequest) return problem(400, "invalid_arguments", error.message);
  if (error.code === UNKNOWN_RESOURCE) {
    console.error(`AuthRAI: rejected a call. ${error.message}`);
    const detail = "The request has not run, because this service is not a registered resource. Its log has the fix.";
    return problem(503, "resource_not_registered", detail);
  }

  const { status, headers } = rejectionOf(error);
  if (status !== 503) return problem(status, error.code, error.message, headers);
  if (error.code === "rate_limited") {
    return problem(429, error.code, "The request has not run, because it exceeds a rate limit. Slow down.", headers);
  }
  return problem(
    503,
    "authrai_unavailable",
    "The request has not run, because no decision arrived. Try again.",
    headers,
  );
}

/** Returns the error for a rejected call, or `undefined` if the response is one of the service's own. */
export async function errorIn(response: Response): Promise<AuthRAIError | undefined> {
  const { status, headers } = response;
  if (status < 400 || !headers.get("content-type")?.startsWith("application/json")) return undefined;

  const copy = response.clone();
  const body = Object(await copy.json().catch(() => undefined));
  const [Kind, code] = ERRORS.get(`${status} ${body.code}`) ?? [];
  if (!Kind || typeof body.detail !== "string") return undefined;
  return new Kind(body.detail, { code, status, body, retryAfter: secondsOf(headers.get("retry-after")) });
}

/** Repeats the message in each member that a common API client reads. */
function problem(status: Rejection["status"], code: string, detail: string, headers = {}, members = {}): Rejection {
  const data = { ...members, code, message: detail };
  const error = { ...data, type: code, root_cause: [{ type: code, reason: detail }] };
  const body = JSON.stringify({ ...data, status, title: TITLES[status], detail, error, ok: false });
  return { status, headers: { ...headers, "Content-Type": "application/json" }, body };
}
