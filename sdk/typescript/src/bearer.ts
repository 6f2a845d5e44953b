/** What every middleware does: it finds the token of a request, and words the refusal (RFC 6750). */

import { InsufficientScope, InvalidToken, Unavailable } from "./errors.ts";

/** The headers of a request, as `fetch` or Node has them. */
export type RequestHeaders = Headers | Readonly<Record<string, string | string[] | undefined>>;

/** The answer to a request that does not pass. The body is JSON. */
export interface Refusal {
  status: 401 | 403 | 503;
  headers: Record<string, string>;
  body: string;
}

/** Returns the token in the header `Authorization` (RFC 6750, section 2.1), if that has the scheme `Bearer`. */
export function bearerToken(authorization: string | null | undefined): string | undefined {
  return authorization?.slice(0, 7).toLowerCase() === "bearer " ? authorization.slice(7).trim() : undefined;
}

/** Returns a header, whatever the case of its name. */
export function headerOf(headers: RequestHeaders, name: string): string | undefined {
  if (typeof headers.get === "function") return headers.get(name) ?? undefined;
  return Object.entries(headers)
    .find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]
    ?.toString();
}

/** Returns whether the headers of a request in HTTP/1 announce a body. */
export function hasBody(headers: RequestHeaders): boolean {
  return headerOf(headers, "transfer-encoding") !== undefined || Number(headerOf(headers, "content-length")) > 0;
}

/** Returns the answer for an error of a verifier (RFC 6750, section 3), and throws any other error again. */
export function refusalOf(error: unknown): Refusal {
  if (error instanceof InvalidToken) {
    // A request without a token gets no error code (section 3.1).
    const cause = error.reason === "missing" ? "" : ` error="invalid_token", error_description="${error.reason}"`;
    return refusal(401, { "WWW-Authenticate": `Bearer${cause}` }, error.code, error.message);
  }
  if (error instanceof InsufficientScope) {
    // No scope has a character that needs an escape.
    const challenge = `Bearer error="insufficient_scope", scope="${error.scope.join(" ")}"`;
    return refusal(403, { "WWW-Authenticate": challenge }, error.code, error.message);
  }
  if (!(error instanceof Unavailable)) throw error;
  // The cause names the nodes, so only the log gets it.
  console.error(`AuthRAI: a request is refused, because its token cannot be verified. ${error.message}`);
  const description = "The token cannot be verified now. Try again.";
  return refusal(503, { "Retry-After": `${error.retryAfter || 1}` }, "temporarily_unavailable", description);
}

function refusal(status: Refusal["status"], more: Refusal["headers"], error: string, description: string): Refusal {
  const headers = { ...more, "Content-Type": "application/json", "Cache-Control": "no-store" };
  return { status, headers, body: JSON.stringify({ error, error_description: description }) };
}
