/** Checks that an Express route sees every parameter in its routers' mount paths. */

import { isDeepStrictEqual } from "node:util";
import type { Request } from "express";

/** Express has no public API for its routing table. Any other shape fails the check. */
interface Layer {
  name: string;
  route?: unknown;
  handle: { stack?: Layer[] };
  matchers?: { name: string }[];
  /** Older releases return `true`, and store the result in the layer. */
  match(path: string): Match | boolean;
}

interface Match {
  path: string;
  params: object;
}

/** Returns whether `req.params` has every variable part of `req.baseUrl`. */
export function seesMounts(req: Request): boolean {
  if (!req.baseUrl) return true;
  const stacks: Layer[][] = [];
  // Express 4 has `_router`, and throws on `router`.
  for (let app = Object(req.app); app; app = app.parent) stacks.unshift((app._router ?? app.router).stack);
  return leadsToRoute(req, req.baseUrl, stacks);
}

function leadsToRoute(req: Request, path: string, [stack = [], ...subApps]: (Layer[] | undefined)[]): boolean {
  return stack.some((shared) => {
    if (shared.route) return path === "" && shared.route === req.route;

    const layer: Layer & Match = Object.create(shared);
    const found = layer.match(path || "/");
    if (!found || layer.matchers?.some(({ name }) => name === "regexpMatcher")) return false;

    const match = found === true ? layer : found;
    const isSeen = Object.entries(match.params).every(([name, value]) => isDeepStrictEqual(req.params[name], value));
    const rest = path.slice(match.path.replace(/\/$/, "").length);
    return isSeen && leadsToRoute(req, rest, layer.name === "mounted_app" ? subApps : [layer.handle.stack, ...subApps]);
  });
}
