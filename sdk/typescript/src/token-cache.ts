/** Caches tokens while they are valid, and coalesces concurrent requests for the same token. */

import type { TokenRequest } from "./issuer.ts";
import { SHARES_IO } from "./platform.ts";
import type { Token } from "./token.ts";
import { abortable, sleep } from "./waiting.ts";

type Load = (signal: AbortSignal) => Promise<Token>;

interface Entry {
  token: Token;
  /** The raw token that it was exchanged from. */
  subject: string | undefined;
  /** After this time, a caller starts a renewal and continues with the old token. */
  renewAt: number;
  /** After this time, the token could expire in transit. */
  usableUntil: number;
}

interface Flight {
  token: Promise<Token>;
  stop: AbortController;
  waiters: number;
}

const TOKENS_MAX = 1000;
/** A token is renewed after this fraction of its lifetime. */
const RENEW_AFTER = 2 / 3;
const MARGIN_MAX_MS = 5000;
const RENEW_AGAIN_MS = 5000;
/** Without shared I/O: how long a caller waits for an optional token request, and how often it polls. */
const MAX_WAIT_MS = 1000;
const POLL_MS = 10;

/** One agent's tokens. Beyond 1,000, the least recently used one is evicted. */
export class TokenCache {
  readonly #entries = new Map<string, Entry>();
  readonly #flights = new Map<string, Flight>();
  /** Replaces `#flights` without shared I/O: the time until which others wait for the caller loading a token. */
  readonly #loading = new Map<string, number>();

  /** Returns the token for `request`. `load` gets a missing one, and `renew` replaces an old one in the background. */
  get(request: TokenRequest, load: Load, renew: Load, signal: AbortSignal | undefined): Promise<Token> {
    const key = JSON.stringify(request);
    const keeping = (source: Load) => async (stop: AbortSignal) => this.#keep(key, request.subject, await source(stop));

    const entry = this.#entries.get(key);
    const now = Date.now();
    this.#entries.delete(key);
    if (!entry || now >= entry.usableUntil) return this.#join(key, keeping(load), signal);

    this.#entries.set(key, entry);
    if (now >= entry.renewAt) {
      entry.renewAt = now + RENEW_AGAIN_MS;
      // If renewals keep failing until the old token expires, the next caller waits for a request and sees its error.
      const renewal = this.#join(key, keeping(renew), undefined).catch(() => {});
      // Background work would be canceled with the incoming request.
      if (!SHARES_IO)
        return Promise.race([renewal, sleep(MAX_WAIT_MS, signal)]).then((renewed) => renewed ?? entry.token);
    }
    return Promise.resolve(entry.token);
  }

  /** Evicts this token and those derived from it. A newer token for the same request is kept. */
  drop(text: string): void {
    for (const [key, { token, subject }] of this.#entries) {
      if (token.text === text) this.#entries.delete(key);
      else if (subject === text) this.drop(token.text);
    }
  }

  /** Joins the in-flight request, or starts one. The request is aborted only when no waiters remain. */
  async #join(key: string, load: Load, signal: AbortSignal | undefined): Promise<Token> {
    if (!SHARES_IO) return this.#poll(key, load, signal);

    const flight = this.#flights.get(key) ?? this.#start(key, load);
    flight.waiters++;
    try {
      return await abortable(flight.token, signal);
    } finally {
      if (--flight.waiters === 0) {
        this.#flights.delete(key);
        flight.stop.abort();
      }
    }
  }

  /** Polls the cache while another caller loads the token. That caller may be canceled, so the wait is bounded. */
  async #poll(key: string, load: Load, signal = new AbortController().signal): Promise<Token> {
    const old = this.#entries.get(key);
    const until = this.#loading.get(key) ?? 0;
    while (this.#loading.has(key) && Date.now() < until) await sleep(POLL_MS, signal);
    const entry = this.#entries.get(key);
    if (entry && entry !== old) return entry.token;
    trim(this.#loading.set(key, Date.now() + MAX_WAIT_MS), TOKENS_MAX);
    return load(signal).finally(() => this.#loading.delete(key));
  }

  #start(key: string, load: Load): Flight {
    const stop = new AbortController();
    const flight = { stop, waiters: 0, token: load(stop.signal) };
    this.#flights.set(key, flight);
    return flight;
  }

  #keep(key: string, subject: string | undefined, token: Token): Token {
    const now = Date.now();
    const life = token.expiresAt.getTime() - now;
    const usableUntil = now + life - Math.min(MARGIN_MAX_MS, life / 10);
    this.#entries.set(key, { token, subject, renewAt: now + life * RENEW_AFTER, usableUntil });
    trim(this.#entries, TOKENS_MAX);
    return token;
  }
}

/** Deletes the oldest keys beyond `size`. */
export function trim(keys: Map<string, unknown> | Set<string>, size: number): void {
  for (const key of keys.keys()) {
    if (keys.size <= size) return;
    keys.delete(key);
  }
}
