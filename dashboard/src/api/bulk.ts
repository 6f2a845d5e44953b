// Sends one request per object, a few at a time. The API has no bulk endpoints.

import { type Action, hasStatus, send } from "./client";

/** Leaves two of a browser's six connections for the page. */
const CONCURRENCY = 4;
const RETRIES_MAX = 10;
/** A longer `Retry-After` means that a quota is exhausted, which is reported as a failure. */
const WAIT_MAX_SECONDS = 60;

/** Resolves to false if `signal` aborts first. */
function wait(seconds: number, signal: AbortSignal) {
  const either = AbortSignal.any([signal, AbortSignal.timeout(seconds * 1_000)]);
  return new Promise<boolean>((resolve) => {
    if (either.aborted) resolve(false);
    either.onabort = () => resolve(!signal.aborted);
  });
}

type Options<Item> = {
  request: (item: Item) => Action<unknown>;
  /** Stops sending. Requests that were already sent still report their outcome. */
  signal: AbortSignal;
  onOutcome: (item: Item, error?: Error) => void;
};

/** Sends an item's request, and retries it while it is rate-limited. Reports nothing if stopped between retries. */
async function sendOne<Item>(item: Item, { request, signal, onOutcome }: Options<Item>) {
  for (let retries = 0; ; retries++) {
    let seconds = 1;
    try {
      await send(async (api) => {
        const result = await request(item)(api);
        seconds = Number(result.response.headers.get("Retry-After")) || 1;
        return result;
      });
      return onOutcome(item);
    } catch (error) {
      if (!hasStatus(error, 429) || retries === RETRIES_MAX || seconds > WAIT_MAX_SECONDS)
        return onOutcome(item, error as Error);
    }
    if (!(await wait(seconds, signal))) return;
  }
}

export async function sendEach<Item>(items: Item[], options: Options<Item>) {
  const queue = items.values();
  const work = async () => {
    for (const item of queue) {
      if (options.signal.aborted) return;
      await sendOne(item, options);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
}
