/**
 * Gathers concurrent questions into batches. A question never joins a batch that has been sent, so its answer is
 * always newer than the question.
 */

import { SHARES_IO } from "./platform.ts";

/** A question with the caller who waits for it. */
export interface Waiting<Q, A> {
  question: Q;
  resolve(answer: A): void;
  reject(error: unknown): void;
}

/** How long a batch waits for the one before it. A slow node delays later questions by no more than this. */
const PATIENCE_MS = 10;

/** Runs after the requests that have arrived together were read, which a microtask would not. */
const soon: (task: () => void) => unknown = globalThis.setImmediate ?? setTimeout;

/** Sends a batch as soon as none is in flight, it is full, or it has waited long enough. */
export class Batcher<Q, A> {
  readonly #sizeMax: number;
  readonly #send: (batch: Waiting<Q, A>[]) => Promise<void>;
  #open: Waiting<Q, A>[] = [];
  #inFlight = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** @param send Settles every member of a batch, and never rejects. */
  constructor(sizeMax: number, send: (batch: Waiting<Q, A>[]) => Promise<void>) {
    this.#sizeMax = sizeMax;
    this.#send = send;
  }

  /** Adds a question to the next batch. */
  ask(question: Q): Promise<A> {
    return new Promise((resolve, reject) => {
      const size = this.#open.push({ question, resolve, reject });
      if (size === this.#sizeMax) this.#flush();
      // A microtask runs before any other incoming request can join.
      else if (!SHARES_IO) queueMicrotask(this.#flush);
      else if (size === 1 && this.#inFlight === 0) soon(this.#flush);
      else if (size === 1) this.#timer = setTimeout(this.#flush, PATIENCE_MS);
    });
  }

  readonly #flush = (): void => {
    const batch = this.#open;
    if (batch.length === 0) return;
    clearTimeout(this.#timer);
    this.#open = [];
    this.#inFlight++;
    this.#send(batch).finally(() => {
      if (--this.#inFlight === 0 && this.#open.length > 0) soon(this.#flush);
    });
  };
}
