/** A `fetch` that sends a token to one service only. */

import { ConfigurationError } from "./errors.ts";
import type { Fetch } from "./platform.ts";
import type { Token } from "./token.ts";
import type { CallOptions } from "./transport.ts";
import { isWithin } from "./urls.ts";

/** Where the tokens for a service come from. */
export interface TokenSource {
  get(options: CallOptions): Promise<Token>;
  /** Makes the next `get` return a different token. */
  drop(token: Token): void;
}

interface Hop extends RequestInit {
  headers: Headers;
}

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_MAX = 20;
const CREDENTIALS = ["authorization", "proxy-authorization", "cookie"];
const BODY_HEADERS = ["content-type", "content-length", "content-encoding", "content-language", "content-location"];

/** Returns a `fetch` for URLs under `base`. It follows redirects itself, so that it can check each target. */
export function resourceFetch(base: URL, tokens: TokenSource, send: Fetch): typeof fetch {
  async function present(url: URL, hop: Hop, mayRetry: boolean): Promise<Response> {
    const traceparent = hop.headers.get("traceparent") ?? undefined;
    const token = await tokens.get({ signal: hop.signal ?? undefined, traceparent });
    const headers = new Headers(hop.headers);
    for (const [name, value] of Object.entries(token.headers)) headers.set(name, value);

    const response = await send(url.href, { ...hop, headers, redirect: "manual" });
    if (response.status !== 401 || !mayRetry) return response;

    tokens.drop(token);
    if (isStream(hop.body)) return response;
    await response.body?.cancel();
    return present(url, hop, false);
  }

  return async (input, init) => {
    let url = new URL(input instanceof Request ? input.url : input, base.href.replace(/\/?(\?|$)/, "/$1"));
    if (!isWithin(url, base)) {
      throw new ConfigurationError(
        `The token is for ${base.origin}${base.pathname}, so it cannot be sent to this URL at ${url.origin}. ` +
          "Create another fetch for that service, or set baseUrl.",
      );
    }

    let hop = await firstHop(input, init);
    for (let redirects = 0; isWithin(url, base); redirects++) {
      const response = await present(url, hop, true);
      const location = REDIRECTS.has(response.status) && response.headers.get("location");
      if (!location || hop.redirect === "manual") return response;

      await response.body?.cancel();
      if (hop.redirect === "error" || redirects === REDIRECTS_MAX) throw new TypeError("unexpected redirect");
      url = new URL(location, url);
      if (!/^https?:$/.test(url.protocol)) throw new TypeError("a redirect must lead to http or https");
      hop = nextHop(hop, response.status);
    }

    for (const name of CREDENTIALS) hop.headers.delete(name);
    return send(url.href, hop);
  };
}

/** Merges the arguments of `fetch`. A `Request` body is buffered so that it can be resent. */
async function firstHop(input: RequestInfo | URL, init: RequestInit = {}): Promise<Hop> {
  if (!(input instanceof Request)) return { ...init, headers: new Headers(init.headers) };
  const request = new Request(input, init);
  const { method, signal, redirect } = request;
  const body = request.body && (await request.blob());
  return { ...init, method, signal, redirect, body, headers: new Headers(request.headers) };
}

/** Rewrites the request for a redirect, as in section 4.4 of the Fetch Standard. */
function nextHop(hop: Hop, status: number): Hop {
  const method = hop.method?.toUpperCase() ?? "GET";
  if (status === 303 ? method !== "HEAD" : status < 303 && method === "POST") {
    for (const name of BODY_HEADERS) hop.headers.delete(name);
    return { ...hop, method: "GET", body: null };
  }
  if (isStream(hop.body)) throw new TypeError("cannot follow a redirect with a streaming body");
  return hop;
}

function isStream(body: unknown): boolean {
  return body instanceof ReadableStream || Symbol.asyncIterator in Object(body);
}
