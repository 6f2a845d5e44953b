/** The `authorization_details` (RFC 9396) that bind a token to one action. */

import { ConfigurationError } from "./errors.ts";

/** What a token allows. At most 2 KiB and 8 levels of JSON, in which every number is an integer below 2^53. */
export type Details = readonly { readonly type: string; readonly [member: string]: unknown }[];

/** The header in which an agent tells the service the id of its tool call. */
export const CALL_ID_HEADER = "AuthRAI-Call-Id";

/**
 * Returns the details of one tool call. The agent and the service both call it, in any language, and get equal
 * details for equal arguments. A number that is no integer below 2^53 becomes its shortest text.
 *
 * @param type The name of the tool.
 * @param args The arguments by name, as they travel in JSON.
 * @param callId The id of the call, which makes an approval count for this call alone.
 * @throws {ConfigurationError} If JSON would lose an argument, such as a `Map`, which the approver would not see.
 */
export function toolDetails(type: string, args: object, callId: string): Details {
  if (typeof type !== "string" || !type) throw new ConfigurationError("The type of the details must be a name.");
  if (kindOf(args) !== "Object") throw new ConfigurationError("The arguments of a tool call must be an object.");
  if (typeof callId !== "string" || /[^!-~]/.test(callId)) {
    throw new ConfigurationError("The id of a call must be a text in visible ASCII, because it travels in a header.");
  }
  return JSON.parse(JSON.stringify([{ type, arguments: args, call_id: callId }], portable));
}

function portable(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // `value` is what `toJSON` has made of the original.
  if (!isTransparent(this[name])) {
    throw new ConfigurationError(`JSON could hide part of "${name}" from a reviewer. Convert it to plain data first.`);
  }
  const kind = kindOf(value);
  if (kind === "Number" && !Number.isFinite(value)) throw new ConfigurationError(`JSON cannot show ${value}.`);
  if (kind === "Number" || kind === "BigInt") return Number.isSafeInteger(Number(value)) ? Number(value) : `${value}`;
  if (["Object", "Array", "String", "Boolean", "Null", "Undefined"].includes(kind)) return value;
  throw new ConfigurationError(`An argument of the tool call is a ${kind}, which JSON cannot show. Convert it first.`);
}

/** Returns whether JSON shows all of a value. A class, a getter or a `toJSON` can hide or change it. */
function isTransparent(value: unknown): boolean {
  if (typeof value !== "object" || value === null || value instanceof URL) return true;
  if (value instanceof Date) return !Number.isNaN(value.getTime());
  if (typeof Object(value).toJSON === "function") return false;
  if (Array.isArray(value)) return Object.keys(value).length === value.length;
  const prototype = Object.getPrototypeOf(value);
  const properties = Object.values(Object.getOwnPropertyDescriptors(value));
  return !(prototype && Object.getPrototypeOf(prototype)) && properties.every((it) => it.enumerable && !it.get);
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
