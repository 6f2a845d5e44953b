/** Shared by all middleware: extracts a request's bearer token, and builds error responses (RFC 6750). */

import { InsufficientScope, InvalidToken, Unavailable } from "./errors.ts";

/** Request headers, in the `fetch` or the Node representation. */
export type RequestHeaders = Headers | Readonly<Record<string, string | string[] | undefined>>;

/** The response to a rejected request. The body is JSON. */
export interface Rejection {
  status: 400 | 401 | 403 | 429 | 503;
  headers: Record<string, string>;
  body: string;
}

/** Returns the token in an `Authorization` header if its scheme is `Bearer` (RFC 6750, section 2.1). */
export function bearerToken(authorization: string | null | undefined): string | undefined {
  return authorization?.slice(0, 7).toLowerCase() === "bearer " ? authorization.slice(7).trim() : undefined;
}

/** Looks up a header by its case-insensitive name. */
export function headerOf(headers: RequestHeaders, name: string): string | undefined {
  if (typeof headers.get === "function") return headers.get(name) ?? undefined;
  return Object.entries(headers)
    .find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]
    ?.toString();
}

/** Returns whether an HTTP/1 request's headers announce a body. */
export function hasBody(headers: RequestHeaders): boolean {
  return headerOf(headers, "transfer-encoding") !== undefined || Number(headerOf(headers, "content-length")) > 0;
}

/** Converts a verifier error to a response (RFC 6750, section 3), and rethrows any other error. */
export function rejectionOf(error: unknown): Rejection {
  if (error instanceof InvalidToken) {
    // A request without a token gets no error code (section 3.1).
    const cause = error.reason === "missing" ? "" : ` error="invalid_token", error_description="${error.reason}"`;
    return rejection(401, { "WWW-Authenticate": `Bearer${cause}` }, error.code, error.message);
  }
  if (error instanceof InsufficientScope) {
    // Scopes never contain characters that need escaping.
    const challenge = `Bearer error="insufficient_scope", scope="${error.scope.join(" ")}"`;
    return rejection(403, { "WWW-Authenticate": challenge }, error.code, error.message);
  }
  if (!(error instanceof Unavailable)) throw error;

  // The cause includes node URLs, so it goes only to the log.
  console.error(`AuthRAI: rejected a request because its token could not be verified. ${error.message}`);
  const description = "The token cannot be verified now. Try again.";
  return rejection(503, { "Retry-After": `${error.retryAfter || 1}` }, "temporarily_unavailable", description);
}

function rejection(
  status: Rejection["status"],
  more: Rejection["headers"],
  error: string,
  description: string,
): Rejection {
  const headers = { ...more, "Content-Type": "application/json", "Cache-Control": "no-store" };
  return { status, headers, body: JSON.stringify({ error, error_description: description }) };
}
