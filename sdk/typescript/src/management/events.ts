/** A live stream of audit events, over server-sent events. The stream can resume on any node. */

import { ServerError, Unavailable } from "../errors.ts";
import type { AuditEvent, Names } from "../generated/models.ts";
import type { Call, Transport } from "../transport.ts";
import { sleep } from "../waiting.ts";
import { watched } from "./download.ts";

/** Events for `for await`. Leaving the loop or aborting the call's `signal` closes the connection. */
export interface EventStream extends AsyncGenerator<AuditEvent, void> {
  /** The current names, by id, of the objects that the most recently read event mentions. */
  readonly names: Names;
}

/** The maximum delay before reconnecting a stream. */
const RECONNECT_PAUSE_MS = 200;

/** Returns the stream once it has a position, so that it misses no later event. */
export async function openEvents(transport: Transport, call: Call): Promise<EventStream> {
  const stream: AsyncGenerator = eventsOf(transport, call, (names) => Object.assign(stream, { names }));
  await stream.next();
  return Object.assign(stream, { names: {} }) as EventStream;
}

/** Yields `undefined` once the stream has a position, then each event. Names arrive before the events that use them. */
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

/** Yields the fields of each complete message until the connection ends. Comments appear under the empty name. */
async function* messagesOf(response: Response): AsyncGenerator<Record<string, string | undefined>> {
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for await (const piece of response.body ?? []) {
      const messages = (rest + decoder.decode(piece, { stream: true })).split("\n\n");
      rest = messages.pop() ?? "";
      for (const message of messages)
        yield Object.fromEntries(message.split("\n").map((line) => line.split(/: ?(.*)/s)));
    }
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
  }
}
