/** Parses the JSON-RPC messages in a request to an MCP server, and rejects any other body. */

/** A request, a notification or a response. */
export interface Message {
  id?: unknown;
  method?: string;
  params?: unknown;
}

/** The MCP SDK's default limit. */
const BODY_MAX_BYTES = 4 * 1024 * 1024;
/** The error codes of JSON-RPC 2.0, section 5.1. */
const INVALID_REQUEST = -32600;
const INVALID_PARAMS = -32602;

/** A rejection that a different token would not fix. */
export class RpcError extends Error {
  readonly #status: number;
  readonly #code: number;
  readonly #id: unknown;

  constructor(message: string, status = 400, code = INVALID_REQUEST, id: unknown = null) {
    super(message);
    this.#status = status;
    this.#code = code;
    this.#id = typeof id === "string" || typeof id === "number" ? id : null;
  }

  /** Rejects a call the way MCP rejects a call to a nonexistent tool. */
  static unknownTool(id: unknown): RpcError {
    const message = "Unknown tool. Only tools listed in the server's toolScopes can be called.";
    return new RpcError(message, 200, INVALID_PARAMS, id);
  }

  /** Returns the response to the whole request. */
  response(): Response {
    const error = { code: this.#code, message: this.message };
    return Response.json({ jsonrpc: "2.0", id: this.#id, error }, { status: this.#status });
  }
}

/** Parses a body of at most 4 MiB, regardless of its `Content-Type`. An empty body is `undefined`. */
export async function readJson(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<unknown> {
  const decoder = new TextDecoder();
  let text = "";
  let size = 0;
  for await (const chunk of chunks) {
    size += chunk.byteLength;
    if (size > BODY_MAX_BYTES) throw new RpcError("The request exceeds the 4 MiB limit.", 413);
    text += decoder.decode(chunk, { stream: true });
  }

  try {
    return size === 0 ? undefined : JSON.parse(text + decoder.decode());
  } catch {
    throw new RpcError("The body must be JSON.");
  }
}

/**
 * Returns the messages in a body. Strings and nested arrays are rejected, since later code might find calls in them.
 */
export function messagesIn(body: unknown): Message[] {
  const messages: unknown[] = Array.isArray(body) ? body : [body];
  if (messages.length > 0 && messages.every(isMessage)) return messages;
  throw new RpcError("The body must be a JSON-RPC 2.0 message or an array of them.");
}

function isMessage(value: unknown): value is Message {
  const { jsonrpc, method } = Object(value);
  return jsonrpc === "2.0" && (method === undefined || typeof method === "string");
}
