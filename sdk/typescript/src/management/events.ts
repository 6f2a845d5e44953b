/** The audit log as it grows, from server-sent events. Any node continues where another one has ended. */

import { ServerError, Unavailable } from "../errors.ts";
import type { AuditEvent, Names } from "../generated/models.ts";
import type { Call, Transport } from "../transport.ts";
import { sleep } from "../waiting.ts";
import { watched } from "./download.ts";

/** Events for a `for await`. Leaving the loop closes the connection, and so does the `signal` of the call. */
export interface EventStream extends AsyncGenerator<AuditEvent, void> {
  /** The current names, by id, of the objects that the event which was read last mentions. */
  readonly names: Names;
}

/** The longest pause before a stream that has ended is opened again. */
const RECONNECT_PAUSE_MS = 200;

/** Returns the stream once it has a position, so that it misses no later event. */
export async function openEvents(transport: Transport, call: Call): Promise<EventStream> {
  const stream: AsyncGenerator = eventsOf(transport, call, (names) => Object.assign(stream, { names }));
  await stream.next();
  return Object.assign(stream, { names: {} }) as EventStream;
}

/** Yields `undefined` once the stream has a position, and then each event. The names for some events precede them. */
async function* eventsOf(
  transport: Transport,
  call: Call,
  onNames: (names: Names) => void,
): AsyncGenerator<AuditEvent | undefined, void> {
  let position: string | undefined;
  for (;;) {
    const resumed = position === undefined ? call : { ...call, headers: { "last-event-id": position } };
    for await (const message of messagesOf(watched(await transport.stream(resumed), call.signal))) {
      const { id, event, data = "", "": comment = "" } = message;
      if (event === "problem") {
        const { code, detail } = JSON.parse(data);
        throw new ServerError(`${detail} Run: authrai explain ${code}`, { code });
      }
      if (event === "names") {
        onNames(JSON.parse(data));
      } else if (id !== undefined) {
        position = id;
        yield JSON.parse(data);
      } else if (position === undefined && comment.startsWith("after ")) {
        position = comment.slice("after ".length);
        yield;
      }
    }
    await sleep((RECONNECT_PAUSE_MS * (1 + Math.random())) / 2, call.signal);
  }
}

/** Yields the fields of each whole message, until the connection ends. A comment is the field without a name. */
async function* messagesOf(response: Response): AsyncGenerator<Record<string, string | undefined>> {
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for await (const piece of response.body ?? []) {
      const messages = (rest + decoder.decode(piece, { stream: true })).split("\n\n");
      rest = messages.pop() ?? "";
      for (const message of messages) yield Object.fromEntries(message.split("\n").map((it) => it.split(/: ?(.*)/s)));
    }
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
  }
}
