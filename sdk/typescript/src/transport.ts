/**
 * Sends a request to a cluster: to the node that last worked, then to the others, until one deadline.
 *
 * Every client of the SDK uses it. It repeats a request after a connection error, a silent node, a 503 and a 429.
 */

import { AuthRAIError, ConfigurationError, errorOf, RateLimited, Unavailable } from "./errors.ts";
import { type Fetch, fetchTrusting, variable } from "./platform.ts";
import { listOf, safeUrl } from "./urls.ts";
import { abortable, sleep } from "./waiting.ts";

/** How a client reaches the cluster. */
export interface TransportOptions {
  /** The URLs of the nodes, as a list or with commas between them. Only their origins count. */
  url: string | URL | readonly (string | URL)[];
  /** The milliseconds for a call with all its attempts. By default 30,000, and 5,000 for a verification. */
  timeoutMs?: number | undefined;
  /** Permits plain http beyond loopback, for a network that encrypts by itself. */
  allowHttp?: boolean | undefined;
  /** The path of a PEM file with further CAs to trust for the nodes. By default `AUTHRAI_CA_FILE`. */
  caFile?: string | undefined;
  /** Replaces the global `fetch`, for a proxy or a client certificate. `caFile` then has no effect. */
  fetch?: Fetch | undefined;
}

/** What each call of the SDK accepts. */
export interface CallOptions {
  /** Ends this call, and no other. The call rejects with the reason of the signal. */
  signal?: AbortSignal | undefined;
  /** The trace to which the call belongs (W3C Trace Context). A malformed value is left out. */
  traceparent?: string | undefined;
}

/** One request, with all that its attempts share. */
export interface Call extends CallOptions {
  method: string;
  /** The encoded path, from its first slash. */
  path: string;
  /** Parameters that are `undefined` or null are left out, and a list repeats its name. */
  query?: Record<string, unknown> | undefined;
  headers?: Record<string, string> | undefined;
  /** The body, as a value that becomes JSON. */
  json?: unknown;
  /** Makes the body anew for each attempt, because an assertion works once. */
  form?: ((signal: AbortSignal) => Promise<URLSearchParams>) | undefined;
  /** Sends this `Idempotency-Key` with every attempt, or with `true` a random one. */
  idempotencyKey?: string | boolean | undefined;
  /** With `false`, an attempt that can have taken effect is the last one, and has the whole deadline. */
  repeatable?: boolean | undefined;
  /** With `false`, the node need not have applied the earlier writes of this client. */
  minIndex?: boolean | undefined;
  /** Replaces the deadline of the client, in milliseconds. */
  timeoutMs?: number | undefined;
  /** Returns true for an error that would be worth another attempt, but is to be thrown at once. */
  isFinal?: ((error: AuthRAIError) => boolean) | undefined;
}

/** An answer with a status of 2xx. `body` is its JSON, or `undefined` if it is empty. */
export interface Answer<T> {
  status: number;
  headers: Headers;
  body: T;
}

/** The default deadline of a call. */
export const TIMEOUT_MS = 30_000;
/** The longest time that a timer can have. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;
const BACKOFF_MS = { first: 100, max: 2000 };
const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/;

/** The connection of one client to a cluster. */
export class Transport {
  readonly #origins: readonly string[];
  readonly #headers: Record<string, string>;
  readonly #fetch: Fetch;
  readonly #timeoutMs: number;
  #preferred = 0;
  #logIndex = 0;

  /**
   * @param headers Go with every request, and can contain a secret.
   * @throws {ConfigurationError} If an option is wrong.
   */
  constructor(options: TransportOptions, headers: Record<string, string> = {}) {
    const origins = listOf(options.url).map((url) => safeUrl(url, "The URL of a node", options.allowHttp).origin);
    if (origins.length === 0) throw new ConfigurationError("No node is named. Pass url, or set AUTHRAI_URL.");
    const caFile = options.caFile ?? variable("AUTHRAI_CA_FILE");
    this.#origins = [...new Set(origins)];
    this.#headers = headers;
    this.#fetch = options.fetch ?? (caFile ? fetchTrusting(caFile) : (url, init) => fetch(url, init));
    this.#timeoutMs = checkedTimeout(options.timeoutMs ?? TIMEOUT_MS);
  }

  /** The origins of the nodes. */
  get urls(): readonly string[] {
    return this.#origins;
  }

  /**
   * Returns the first successful answer. Its type is the caller's claim, and is not checked.
   *
   * @throws {AuthRAIError} The refusal of a node, or `Unavailable` or `RateLimited` at the deadline.
   */
  request<T = unknown>(call: Call): Promise<Answer<T>> {
    return this.#send(call, async (response) => {
      const text = await response.text();
      return { status: response.status, headers: response.headers, body: text ? JSON.parse(text) : undefined };
    });
  }

  /** Returns the body of the first successful answer as it is. Throws as `request` does. */
  text(call: Call): Promise<string> {
    return this.#send(call, (response) => response.text());
  }

  /**
   * Returns the first successful answer as soon as its headers have come. The deadline ends there, and only
   * `call.signal` ends the body. The caller reads or cancels the body, and handles a connection that breaks.
   */
  async stream(call: Call): Promise<Response> {
    const response = await this.#send(call, async (response) => response);
    const body = response.body?.pipeThrough(new TransformStream(), { signal: call.signal });
    return new Response(body, { status: response.status, headers: response.headers });
  }

  async #send<T>(call: Call, read: (response: Response) => Promise<T>): Promise<T> {
    const timeoutMs = checkedTimeout(call.timeoutMs ?? this.#timeoutMs);
    const deadline = performance.now() + timeoutMs;
    const count = this.#origins.length;
    const attemptMs = call.repeatable === false ? timeoutMs : timeoutMs / Math.min(count + 1, 4);
    const prepared = this.#prepare(call);
    const nodes = this.#origins.map((_, n) => ({ at: (this.#preferred + n) % count, readyAt: 0, failures: 0 }));
    let failure: AuthRAIError | undefined;
    for (;;) {
      const node = nodes.reduce((best, next) => (next.readyAt < best.readyAt ? next : best));
      const startAt = Math.max(node.readyAt, performance.now());
      if (failure && startAt >= deadline) throw failure;
      if (node.readyAt > performance.now()) await sleep(node.readyAt - performance.now(), call.signal);
      try {
        const result = await this.#attempt(node.at, prepared, Math.min(attemptMs, deadline - startAt), read);
        this.#preferred = node.at;
        return result;
      } catch (error) {
        call.signal?.throwIfAborted();
        if (!isTemporary(error) || call.isFinal?.(error)) throw error;
        // What a node has said explains more than the silence of another one.
        if (error.requestId || !failure?.requestId) failure = error;
        const readyAt = performance.now() + pauseMs(error, node.failures++);
        // A limit is meant for the client, and not to be evaded at another node.
        for (const paused of error instanceof RateLimited ? nodes : [node]) paused.readyAt = readyAt;
        if (error instanceof Unavailable && this.#preferred === node.at) this.#preferred = (node.at + 1) % count;
        if (call.repeatable === false && canHaveEffect(error)) throw outcomeUnknown(error);
      }
    }
  }

  #prepare(call: Call): Prepared {
    const headers: Record<string, string> = { ...this.#headers, ...call.headers };
    const { idempotencyKey: key, traceparent } = call;
    if (key) headers["idempotency-key"] = key === true ? crypto.randomUUID() : key;
    if (traceparent && TRACEPARENT.test(traceparent)) headers.traceparent = traceparent;
    if (call.json !== undefined) headers["content-type"] = "application/json";
    if (call.form) headers["content-type"] = "application/x-www-form-urlencoded";
    for (const [name, value] of Object.entries(headers)) {
      if (/[^ -~]/.test(value))
        throw new ConfigurationError(`The header ${name} must be printable ASCII, in one line.`);
    }
    return { call, headers, target: call.path + queryOf(call.query), json: JSON.stringify(call.json) };
  }

  /** Tries one node. A node that hangs gets only a part of the deadline, so that time remains for the others. */
  async #attempt<T>(at: number, prepared: Prepared, ms: number, read: (response: Response) => Promise<T>): Promise<T> {
    const origin = this.#origins[at];
    const { signal } = prepared.call;
    signal?.throwIfAborted();
    const stop = new AbortController();
    const abort = () => stop.abort();
    const timer = setTimeout(abort, ms);
    signal?.addEventListener("abort", abort);
    try {
      return await abortable(this.#exchange(origin + prepared.target, prepared, stop.signal).then(read), stop.signal);
    } catch (error) {
      if (error instanceof AuthRAIError) throw error;
      throw noAnswer(`${origin}`, stop.signal.aborted ? "timeout" : causeOf(error));
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  }

  async #exchange(url: string, prepared: Prepared, signal: AbortSignal): Promise<Response> {
    const { call } = prepared;
    const minIndex = call.minIndex === false ? 0 : this.#logIndex;
    const headers = minIndex ? { ...prepared.headers, "authrai-min-index": `${minIndex}` } : prepared.headers;
    const body = call.form ? `${await call.form(signal)}` : prepared.json;
    const send = this.#fetch;
    const response = await send(url, { method: call.method, headers, body, signal, redirect: "manual" });
    this.#logIndex = Math.max(this.#logIndex, Number(response.headers.get("authrai-log-index")) || 0);
    if (response.ok) return response;
    const error = errorOf(response, await response.text());
    if (!minIndex || error.code !== "index_unknown") throw error;
    // The cluster was restored or replaced, so the index belongs to a log that is gone.
    this.#logIndex = 0;
    return this.#exchange(url, prepared, signal);
  }
}

interface Prepared {
  call: Call;
  headers: Record<string, string>;
  /** The path with the query. */
  target: string;
  json: string | undefined;
}

/** Returns whether the same request can succeed later. */
export function isTemporary(error: unknown): error is Unavailable | RateLimited {
  return error instanceof Unavailable || error instanceof RateLimited;
}

/** A failed attempt that has not reached its node. */
class NotSent extends Unavailable {}

function canHaveEffect(error: AuthRAIError): boolean {
  const unknown = ["unavailable", "unexpected_answer", "outcome_unknown", "timed_out"];
  return error instanceof Unavailable && !(error instanceof NotSent) && unknown.includes(error.code);
}

function outcomeUnknown({ message, requestId }: AuthRAIError): Unavailable {
  const remedy =
    "The request can have taken effect, and is not safe to repeat. Read the resource before you try again.";
  return new Unavailable(`${message} ${remedy}`, { code: "outcome_unknown", requestId });
}

function pauseMs(error: AuthRAIError, failures: number): number {
  if (error.code === "untrusted_certificate") return Number.POSITIVE_INFINITY;
  const backoff = Math.min(BACKOFF_MS.max, BACKOFF_MS.first * 2 ** failures);
  return Math.max((error.retryAfter ?? 0) * 1000, backoff / 2) + (Math.random() * backoff) / 2;
}

function checkedTimeout(ms: number): number {
  if (typeof ms === "number" && ms > 0 && ms <= TIMEOUT_MAX_MS) return ms;
  throw new ConfigurationError("timeoutMs must be a positive number of milliseconds, below 2^31.");
}

function queryOf(query: Call["query"] = {}): string {
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => [name, value instanceof Date ? value.toISOString() : String(value)]),
  );
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : "";
}

/** Returns a word such as `ECONNREFUSED` for an error of `fetch`, whose message can quote a secret. */
export function causeOf(error: unknown): string {
  if (error instanceof SyntaxError) return "the answer is no JSON";
  const { code, name, cause } = Object(error);
  return [cause?.code, code, name].find((word) => typeof word === "string") ?? "no answer";
}

function noAnswer(origin: string, cause: string): Unavailable {
  if (/CERT|UNABLE_TO_VERIFY/.test(cause)) {
    const remedy = "Name your CA's PEM file in AUTHRAI_CA_FILE, or behind an undici proxy in NODE_EXTRA_CA_CERTS.";
    const message = `The certificate of ${origin} is not accepted (${cause}). ${remedy}`;
    return new Unavailable(message, { code: "untrusted_certificate" });
  }
  const remedy = "Check that the nodes run, and that AUTHRAI_URL names all of them.";
  const Kind = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(cause) ? NotSent : Unavailable;
  return new Kind(`No node has answered; the last one was ${origin} (${cause}). ${remedy}`);
}
