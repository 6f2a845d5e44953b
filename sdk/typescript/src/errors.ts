/**
 * The SDK's errors, and the mapping from error responses to them.
 *
 * No error has a `cause`, because HTTP library errors may quote a header or a body that contains a secret.
 */

/** The code of the `ConfigurationError` for a call whose resource is not registered. */
export const UNKNOWN_RESOURCE = "unknown_resource";

/** An invalid request field, such as `scope[2]`, with the problem and the allowed values. */
export interface FieldError {
  field: string;
  message: string;
}

/** Structured information about an error. */
export interface ErrorFacts {
  code?: string | undefined;
  status?: number | undefined;
  requestId?: string | undefined;
  retryAfter?: number | undefined;
  body?: Record<string, unknown> | undefined;
}

/** Base class for all SDK errors. The message names the cause and the fix. */
export class AuthRAIError extends Error {
  override readonly name: string = "AuthRAIError";
  /** A stable error code. `authrai explain CODE` describes the API's codes. */
  readonly code: string;
  /** The HTTP status. Absent if no node responded and no status applies. */
  readonly status: number | undefined;
  /** The request's id in the node's log. */
  readonly requestId: string | undefined;
  /** The number of seconds to wait before retrying. */
  readonly retryAfter: number | undefined;
  readonly #body: Record<string, unknown>;

  constructor(message: string, facts: ErrorFacts = {}) {
    super(message);
    this.code = facts.code ?? "error";
    this.status = facts.status;
    this.requestId = facts.requestId;
    this.retryAfter = facts.retryAfter;
    this.#body = facts.body ?? {};
  }

  /** The full response body, with fields such as `policy_id` and `upgrade_to`. Empty if there was no response. */
  get body(): Record<string, unknown> {
    return this.#body;
  }
}

/** The application or its environment is misconfigured, or a call's resource is not registered. Retrying will not help. */
export class ConfigurationError extends AuthRAIError {
  override readonly name = "ConfigurationError";

  constructor(message: string, facts: ErrorFacts = {}) {
    super(message, { code: "configuration", ...facts });
  }
}

/** No node could serve the request before the deadline. A write may have taken effect; treat a token as invalid. */
export class Unavailable extends AuthRAIError {
  override readonly name = "Unavailable";

  constructor(message: string, facts: ErrorFacts = {}) {
    super(message, { code: "unavailable", ...facts, status: 503 });
  }
}

/** A policy or a reviewer denied the token or the call, or its approval or parent token is no longer valid. */
export class Denied extends AuthRAIError {
  override readonly name = "Denied";
}

/** A person must approve the request. Once they have decided, send the same request again. */
export class ApprovalRequired extends AuthRAIError {
  override readonly name = "ApprovalRequired";
  /** Pass this as the `approvalId` option, so that an expired approval fails instead of starting a new request. */
  readonly approvalId: string;
  /** The page where a person approves or denies the request. The link itself grants no access. */
  readonly approvalUrl: string;
  /** When the approval request expires. */
  readonly expiresAt: Date;

  constructor(approval: { approvalId: string; approvalUrl: string; expiresAt: Date }, facts: ErrorFacts = {}) {
    super(`A person must approve this request at ${approval.approvalUrl}`, { code: "approval_pending", ...facts });
    this.approvalId = approval.approvalId;
    this.approvalUrl = approval.approvalUrl;
    this.expiresAt = approval.expiresAt;
  }
}

/** A rate limit or budget will not reset before the deadline (429). `retryAfter` says how long to wait. */
export class RateLimited extends AuthRAIError {
  override readonly name = "RateLimited";
}

/** The token is missing or not valid for this service. Respond with 401. */
export class InvalidToken extends AuthRAIError {
  override readonly name = "InvalidToken";
  /** The node's reason, such as `expired`, `revoked` or `wrong_target`, or `missing` for no token. */
  readonly reason: string;

  /** @param hint A sentence that says what the service expected. */
  constructor(reason: string, facts: ErrorFacts = {}, hint = "") {
    const remedy = REMEDIES.get(reason) ?? "Request a new token for this service.";
    const code = reason === "missing" ? "missing_token" : "invalid_token";
    super(`The token is not valid for this service: ${reason}. ${remedy} ${hint}`.trim(), {
      ...facts,
      code,
      status: 401,
    });
    this.reason = reason;
  }
}

const REMEDIES = new Map([
  ["missing", "Send a token in the `Authorization: Bearer` header."],
  ["wrong_environment", "Use an agent in the environment that the service accepts."],
  ["wrong_organization", "Use an agent in the organization that the service accepts."],
]);

/** The token is valid but lacks a required scope. Respond with 403. */
export class InsufficientScope extends AuthRAIError {
  override readonly name = "InsufficientScope";
  /** All scopes required for the call. */
  readonly scope: readonly string[];

  constructor(scope: readonly string[], facts: ErrorFacts = {}) {
    const message = `The token lacks a scope. Request a token with: ${scope.join(" ")}`;
    super(message, { ...facts, code: "insufficient_scope", status: 403 });
    this.scope = scope;
  }
}

/** A webhook request is forged, modified or too old. Respond with 400. */
export class InvalidSignature extends AuthRAIError {
  override readonly name = "InvalidSignature";

  constructor(message: string) {
    super(message, { code: "invalid_signature", status: 400 });
  }
}

/** The request is malformed, too large, or has an invalid value (400, 413, 422). */
export class InvalidRequest extends AuthRAIError {
  override readonly name = "InvalidRequest";
  /** The invalid fields, if the node lists them. */
  readonly errors = (Array.isArray(this.body.errors) ? this.body.errors : []) as readonly FieldError[];
}

/** The node rejected the API key or the agent's credentials (401). */
export class AuthenticationError extends AuthRAIError {
  override readonly name = "AuthenticationError";
}

/** The request would exceed a limit of the organization's plan (402). */
export class PlanLimitReached extends AuthRAIError {
  override readonly name = "PlanLimitReached";
}

/** The caller lacks a permission, or is suspended (403). */
export class PermissionDenied extends AuthRAIError {
  override readonly name = "PermissionDenied";
}

/** The object does not exist or is not visible to the caller (404). */
export class NotFound extends AuthRAIError {
  override readonly name = "NotFound";
}

/** The request conflicts with the current state (409). */
export class Conflict extends AuthRAIError {
  override readonly name = "Conflict";
}

/** The node or an upstream server failed (500, 502). */
export class ServerError extends AuthRAIError {
  override readonly name = "ServerError";
}

const BY_STATUS: Record<number, typeof AuthRAIError> = {
  401: AuthenticationError,
  402: PlanLimitReached,
  403: PermissionDenied,
  404: NotFound,
  408: Unavailable,
  409: Conflict,
  429: RateLimited,
  503: Unavailable,
};

/** The `code` and OAuth `error` values that mean an authenticated agent was denied a token. */
const DENIALS = new Set<unknown>([
  "policy_denied",
  "approval_denied",
  "approval_expired",
  "approval_stale",
  "approval_consumed",
  "subject_token_rejected",
  "access_denied",
  "expired_token",
  "unauthorized_client",
  "invalid_scope",
  "invalid_grant",
]);

/** Converts a problem document (RFC 9457), an OAuth error (RFC 6749, section 5.2) or a proxy's error page. */
export function errorOf(response: Response, text: string): AuthRAIError {
  const { status, headers } = response;
  const body = objectOf(text);
  const requestId = textOf(body.request_id) ?? headers.get("x-request-id") ?? undefined;
  const facts = { status, requestId, retryAfter: secondsOf(headers.get("retry-after")) };
  const code = textOf(body.code);

  if (code === undefined) {
    const message = `The ${status} response is not from AuthRAI. Check the URL and any proxy in front of the node.`;
    const Kind = status >= 500 || status === 408 ? Unavailable : status === 429 ? RateLimited : ConfigurationError;
    return new Kind(message, { ...facts, code: "unexpected_response" });
  }

  if (body.error === "authorization_pending" && typeof body.approval_id === "string") {
    const expiresAt = new Date(Date.now() + Number(body.approval_expires_in) * 1000);
    const approval = { approvalId: body.approval_id, approvalUrl: String(body.approval_url), expiresAt };
    return new ApprovalRequired(approval, { ...facts, body, retryAfter: Number(body.interval) || undefined });
  }

  const message = textOf(body.detail) ?? textOf(body.error_description) ?? code;
  const fields = Array.isArray(body.errors) ? body.errors.map((error) => `${error?.field} ${error?.message}.`) : [];
  const unsaid = fields.filter((field) => !message.includes(field));
  return new (kindOf(status, body))([message, ...unsaid].join(" "), { ...facts, code, body });
}

/** Returns the error for a successful response that is not what was `expected`. */
export function unexpectedResponse(expected: string, requestId?: string): Unavailable {
  const message = `The response is not ${expected}. Check the URL and any proxy in front of the node.`;
  return new Unavailable(message, { code: "unexpected_response", requestId });
}

function kindOf(status: number, body: Record<string, unknown>): typeof AuthRAIError {
  if (body.code === "plan_limit_reached") return PlanLimitReached;
  // Only the developer can register the resource, so this must not reach a model as an ordinary denial.
  if (body.code === UNKNOWN_RESOURCE) return ConfigurationError;
  if (DENIALS.has(body.code) || DENIALS.has(body.error)) return Denied;
  return BY_STATUS[status] ?? (status >= 500 ? ServerError : InvalidRequest);
}

function objectOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

/** Parses `Retry-After`, which is a number of seconds or a date (RFC 9110, section 10.2.3). */
export function secondsOf(header: string | null): number | undefined {
  if (header === null) return undefined;
  const seconds = /^\d+$/.test(header) ? Number(header) : (Date.parse(header) - Date.now()) / 1000;
  return Number.isNaN(seconds) ? undefined : Math.max(0, Math.ceil(seconds));
}
