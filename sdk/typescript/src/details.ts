/** A tool call's arguments as JSON, and the `authorization_details` (RFC 9396) that bind a token to the call. */

import { ConfigurationError, InvalidRequest } from "./errors.ts";

/** The one call that a token allows. Its `type` is the tool. */
export type Details = readonly [{ readonly type: string; readonly arguments: object; readonly call_id?: string }];

/** The header that carries a tool call's id to the service. */
export const CALL_ID_HEADER = "AuthRAI-Call-Id";

/**
 * Builds the details for one tool call. The agent and the service both call this, from any SDK.
 *
 * @param args The arguments by name, as they are sent in JSON.
 * @param callId The call's id, which ties an approval to this one call.
 * @throws {InvalidRequest} If JSON would hide an argument, such as a `Map`, from rules and reviewers.
 */
export function toolDetails(tool: string, args: object, callId?: string): Details {
  if (typeof tool !== "string" || !tool) throw new ConfigurationError("tool must be a non-empty string.");
  if (callId !== undefined && (typeof callId !== "string" || !/^[!-~]+$/.test(callId))) {
    throw new ConfigurationError("The call id must be a visible ASCII string, because it is sent in a header.");
  }
  return [{ type: tool, arguments: toolArguments(args), ...(callId && { call_id: callId }) }];
}

/** Returns a copy of the arguments as plain JSON, or throws `InvalidRequest` if JSON cannot show all of them. */
export function toolArguments(args: unknown): object {
  if (kindOf(args) !== "Object") throw invalid("A tool's arguments must be an object.");
  return JSON.parse(JSON.stringify({ arguments: args }, portable)).arguments;
}

/** `value` is the result of calling `toJSON` on the original. */
function portable(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // Copying a `__proto__` member would give the copy arguments that rules did not see.
  if (name === "__proto__" || !isTransparent(this[name])) {
    throw invalid(`JSON could hide part of "${name}" from a reviewer. Convert it to plain data first.`);
  }

  const kind = kindOf(value);
  if (["Object", "Array", "String", "Boolean", "Null", "Undefined"].includes(kind)) return value;

  const isNumber = kind === "Number" || kind === "BigInt";
  if (isNumber && Math.abs(Number(value)) <= Number.MAX_SAFE_INTEGER) return Number(value);
  if (isNumber && Number.isFinite(Number(value))) {
    throw invalid(`"${name}" is beyond 2^53 - 1, where JavaScript rounds numbers. Use a string.`);
  }
  throw invalid(`"${name}" is ${isNumber ? Number(value) : `a ${kind}`}, which JSON cannot represent.`);
}

function invalid(message: string): InvalidRequest {
  return new InvalidRequest(message, { code: "invalid_arguments" });
}

/** Returns whether JSON shows the whole value. A class, a getter or `toJSON` could hide or change part of it. */
function isTransparent(value: unknown): boolean {
  if (typeof value !== "object" || value === null || value instanceof URL) return true;
  if (value instanceof Date) return !Number.isNaN(value.getTime());
  if (typeof Object(value).toJSON === "function") return false;
  if (Array.isArray(value)) return Object.keys(value).length === value.length;
  // Each realm has its own `Object.prototype`.
  const prototype = Object.getPrototypeOf(value);
  if (prototype && (Object.getPrototypeOf(prototype) || Object.keys(prototype).length > 0)) return false;
  return Object.values(Object.getOwnPropertyDescriptors(value)).every(
    (property) => property.enumerable && !property.get,
  );
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
