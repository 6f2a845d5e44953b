/** Keeps tokens while they are valid, and lets all callers who need the same token share one request. */

import type { TokenRequest } from "./issuer.ts";
import { SHARES_IO } from "./platform.ts";
import type { Token } from "./token.ts";
import { abortable, sleep } from "./waiting.ts";

type Load = (signal: AbortSignal) => Promise<Token>;

interface Kept {
  token: Token;
  /** The text of the token from which it derives. */
  subject: string | undefined;
  /** From this time on, a caller starts a renewal and goes on with the old token. */
  renewAt: number;
  /** From this time on, the token could expire on its way to the service. */
  usableUntil: number;
}

interface Flight {
  token: Promise<Token>;
  stop: AbortController;
  waiters: number;
}

const TOKENS_MAX = 1000;
/** The part of a token's life after which it is renewed. */
const RENEW_AFTER = 2 / 3;
const MARGIN_MAX_MS = 5000;
const RENEW_AGAIN_MS = 5000;
/** Without shared I/O: how long a caller waits for a token request that it can do without, and how often it checks. */
const PATIENCE_MS = 1000;
const POLL_MS = 10;

/** The tokens of one agent. Beyond 1,000, it drops the one that was unused for longest. */
export class TokenCache {
  readonly #kept = new Map<string, Kept>();
  readonly #flights = new Map<string, Flight>();
  /** Replaces `#flights` without shared I/O: until when others wait for the caller who is loading a token. */
  readonly #loading = new Map<string, number>();

  /** Returns the token for `request`. `load` gets a missing one, and `renew` replaces an old one in the background. */
  get(request: TokenRequest, load: Load, renew: Load, signal: AbortSignal | undefined): Promise<Token> {
    const key = JSON.stringify(request);
    const keeping = (source: Load) => async (stop: AbortSignal) => this.#keep(key, request.subject, await source(stop));
    const kept = this.#kept.get(key);
    const now = Date.now();
    this.#kept.delete(key);
    if (!kept || now >= kept.usableUntil) return this.#join(key, keeping(load), signal);
    this.#kept.set(key, kept);
    if (now >= kept.renewAt) {
      kept.renewAt = now + RENEW_AGAIN_MS;
      // If renewals fail until the old token ends, a caller waits for the next one and sees its error.
      const renewal = this.#join(key, keeping(renew), undefined).catch(() => {});
      // Background work would be canceled with the incoming request.
      if (!SHARES_IO) return Promise.race([renewal, sleep(PATIENCE_MS, signal)]).then((it) => it ?? kept.token);
    }
    return Promise.resolve(kept.token);
  }

  /** Forgets the token with this text, and those that derive from it. A newer token for the same request stays. */
  drop(text: string): void {
    for (const [key, { token, subject }] of this.#kept) {
      if (token.text === text) this.#kept.delete(key);
      else if (subject === text) this.drop(token.text);
    }
  }

  /** Waits for the request in flight, or starts it. The request ends early only if nobody waits any more. */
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

  /** Watches the cache while another caller loads the token. That caller can vanish, so the wait is bounded. */
  async #poll(key: string, load: Load, signal = new AbortController().signal): Promise<Token> {
    const [old, until = 0] = [this.#kept.get(key), this.#loading.get(key)];
    while (this.#loading.has(key) && Date.now() < until) await sleep(POLL_MS, signal);
    const kept = this.#kept.get(key);
    if (kept && kept !== old) return kept.token;
    trim(this.#loading.set(key, Date.now() + PATIENCE_MS), TOKENS_MAX);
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
    this.#kept.set(key, { token, subject, renewAt: now + life * RENEW_AFTER, usableUntil });
    trim(this.#kept, TOKENS_MAX);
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
