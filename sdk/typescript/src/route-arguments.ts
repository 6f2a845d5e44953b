/** Compares a token with the arguments of an HTTP request, for Express and Hono. */

import type { Caller } from "./caller.ts";
import { ConfigurationError, InvalidToken } from "./errors.ts";

/** Consumes the request's token if it matches these arguments. No token matches `undefined`. */
export type Consume = (args: unknown) => Promise<Caller>;

/** The inputs of a route. */
export interface RouteInputs {
  method: string;
  /** The route's path as it was declared, such as `/orders/:id?`. */
  pattern: string;
  path: Record<string, unknown>;
  query: Record<string, unknown>;
  body: unknown;
}

/** Each candidate costs one request to a node. */
const CANDIDATES_MAX = 32;
/** These limits bound the work for an unauthenticated request. */
const QUERY_MAX = 64;
const MEMBERS_MAX = 512;
const LITERAL = /^(true|false|0|-?[1-9]\d{0,14})$/;

/** Headers that carry the token or describe the message, and so say nothing about the action. */
const PROTOCOL_HEADER =
  /^(:.+|accept(-encoding)?|authorization|authrai-call-id|connection|content-(encoding|length|type)|host|traceparent|transfer-encoding)$/i;

/** Returns whether a route may see this header. Any other could carry an unapproved argument. */
export const isProtocolHeader = (name: string) => PROTOCOL_HEADER.test(name);

/** The error for a path with a variable part that the middleware cannot see. */
export function pathUnseen(remedy = "Add it to the route itself"): ConfigurationError {
  return new ConfigurationError(`consumeToken cannot check this path. ${remedy}, or pass args.`);
}

/** Tries each interpretation of the request. A mismatch does not consume the token. */
export async function consumeRoute(inputs: RouteInputs, consume: Consume): Promise<Caller> {
  let mismatch: InvalidToken | undefined;
  for (const args of candidatesOf(inputs)) {
    try {
      const caller = await consume(args);
      // The body need not repeat a path parameter, but a route that reads it there must get the approved value.
      for (const name of Object.keys(inputs.path)) {
        Object.defineProperty(inputs.body, name, { value: args[name], writable: true, configurable: true });
      }
      return caller;
    } catch (error) {
      if (!(error instanceof InvalidToken) || error.reason !== "wrong_details") throw error;
      mismatch ??= error;
    }
  }

  if (mismatch) throw mismatch;
  return consume(undefined);
}

/**
 * Merges the path parameters with the JSON body for POST, PUT and PATCH, or with the query for other methods. The
 * unused one must be empty, or a caller could hide an approved argument where the route does not look. Returns no
 * candidates if it is not empty, if the body is not an object, or if a name has two values.
 */
function candidatesOf({ method, pattern, path, query, body }: RouteInputs): Record<string, unknown>[] {
  const names = pattern.match(/(?<=[:*<]"?)[$\p{ID_Continue}]+/gu) ?? [];
  if (new Set(names).size < names.length) throw pathUnseen("Give each path parameter its own name");
  if (typeof body !== "object" || body === null || Array.isArray(body)) return [];

  const [used, unused] = /^(POST|PUT|PATCH)$/.test(method) ? [body, query] : [query, body];
  if (Object.keys(unused).length > 0) return [];
  // The route looks for an optional parameter only in the path, so the body or query must not supply it.
  if (names.some((name) => Object.hasOwn(used, name) && !Object.hasOwn(path, name))) return [];
  if (Object.keys(query).length > QUERY_MAX || Object.keys(body).length > MEMBERS_MAX) return [];

  let candidates: Record<string, unknown>[] = [{ ...body }];
  for (const [name, text] of [...Object.entries(path), ...Object.entries(query)]) {
    const withValue = (value: unknown) =>
      candidates
        .filter((candidate) => !Object.hasOwn(candidate, name) || candidate[name] === value)
        .map((candidate) => ({ ...candidate, [name]: value }));
    candidates = readingsOf(text).flatMap(withValue);
    // The first candidate is all strings and the last is all literals, so keep both.
    candidates.splice(CANDIDATES_MAX / 2, candidates.length - CANDIDATES_MAX);
  }
  return candidates;
}

/** URLs are untyped, so `8` may be a string or a number. */
function readingsOf(text: unknown): unknown[] {
  if (![text].flat().every((item) => typeof item === "string" && LITERAL.test(item))) return [text];
  return [text, JSON.parse(Array.isArray(text) ? `[${text}]` : `${text}`)];
}
