/** Scopes as callers write them, and as nodes accept them. */

import { ConfigurationError } from "./errors.ts";

/** One scope such as `reports.read`, several with spaces between them, or a list. */
export type Scope = string | readonly string[];

/** Tells a verifier to accept every valid token for the service. An empty scope is an error: it can be an accident. */
export const NO_SCOPE = Symbol("NO_SCOPE");

/** What a service requires of a token. */
export type RequiredScope = Scope | typeof NO_SCOPE;

const NAME = /^(?=.{1,128}$)(\*|[!#-)+\-/-[\]-~]+(\.[!#-)+\-/-[\]-~]+)*(\.\*)?)$/;
/** The most scopes that one token can have. */
export const SCOPES_MAX = 64;

/**
 * Returns the distinct scopes, in a new list.
 *
 * @throws {ConfigurationError} If there is none, or one that a node would refuse.
 */
export function scopesOf(scope: RequiredScope): string[] {
  if (scope === NO_SCOPE) return [];
  const names: unknown = typeof scope === "string" ? scope.trim().split(/\s+/) : scope;
  if (Array.isArray(names) && names.length > 0 && names.length <= SCOPES_MAX) {
    const distinct = [...new Set(names)];
    if (distinct.every((name) => typeof name === "string" && NAME.test(name))) return distinct;
  }
  throw new ConfigurationError(`The scope must be a name such as "reports.read", or a list of 1 to ${SCOPES_MAX}.`);
}

/** Returns whether one of the granted scopes is `scope`, or a pattern such as `db.*` above it. */
export function covers(granted: readonly string[], scope: string): boolean {
  return granted.some((name) => name === scope || (name.endsWith("*") && scope.startsWith(name.slice(0, -1))));
}
