/**
 * Protects a server of the MCP TypeScript SDK, version 1 or 2. It imports neither.
 *
 * The SDK's `requireBearerAuth` sees only the token, and can only accept or refuse it: it cannot require the scopes of
 * one tool, nor say that it cannot tell. So this module takes its place, and hands the SDK the `AuthInfo` together with
 * the very messages that it has checked.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { bearerToken, hasBody, headerOf, type RequestHeaders, refusalOf } from "./bearer.ts";
import type { Caller } from "./caller.ts";
import { ConfigurationError, InsufficientScope, InvalidToken } from "./errors.ts";
import { type Message, messagesIn, RpcError, readJson } from "./mcp-messages.ts";
import { variable } from "./platform.ts";
import { NO_SCOPE, type RequiredScope, SCOPES_MAX, scopesOf } from "./scope.ts";
import { safeUrl } from "./urls.ts";
import type { Verifier } from "./verifier.ts";

/** What a server requires. `NO_SCOPE` stands for none. */
export interface McpAuthOptions {
  /** What every request needs. It alone protects resources, prompts and the list of tools. */
  scope: RequiredScope;
  /** The further scopes of each tool, by its name. **A tool that is absent cannot be called.** */
  toolScopes: Readonly<Record<string, RequiredScope>>;
  /** Where hosts get their tokens. By default it is `AUTHRAI_ISSUER`, or else the verifier's first URL. */
  issuer?: string | undefined;
}

/** The `AuthInfo` of the MCP SDK. Logging it, or turning it into JSON, does not show `token`. */
export interface AuthInfo {
  token: string;
  clientId: string;
  scopes: string[];
  /** In seconds since 1970. */
  expiresAt: number;
  resource: URL;
  extra: { caller: Caller };
}

/** What the SDK needs to answer a request that has passed. */
export interface Admitted {
  authInfo: AuthInfo;
  parsedBody: unknown;
}

/** A request of Node.js, to which Express or the middleware has added something. */
type NodeRequest = IncomingMessage & { originalUrl?: string; body?: unknown; auth?: unknown };

interface Incoming {
  method: string | undefined;
  path: string | undefined;
  headers: RequestHeaders;
  /** Returns `undefined` if there is no body. */
  json(): Promise<unknown>;
}

const WELL_KNOWN = "/.well-known/oauth-protected-resource";

/**
 * Verifies every HTTP request to an MCP server, and publishes the server's metadata (RFC 9728). It answers 401 without
 * a valid token, 403 with a challenge if a scope is missing, and 503 if no node can tell.
 *
 * @example
 * const auth = new McpAuth(verifier, { scope: "files.read", toolScopes: { list: NO_SCOPE, remove: "files.write" } });
 * serve({ fetch: auth.protect(createMcpHandler(newServer).fetch), port: 8000 });
 */
export class McpAuth {
  readonly #verifier: Verifier;
  readonly #scope: string[];
  readonly #toolScopes: Map<unknown, string[]>;
  readonly #advertised: string[];
  readonly #issuer: string;
  readonly #metadataUrl: URL;

  /**
   * @param verifier Its `service` is the public URL of the MCP endpoint.
   * @throws {ConfigurationError} If the service is no URL, or a scope is missing or malformed.
   */
  constructor(verifier: Verifier, options: McpAuthOptions) {
    const service = safeUrl(verifier.service, "The service of an MCP server's verifier", true);
    if (typeof options?.toolScopes !== "object" || !options.toolScopes) {
      throw new ConfigurationError("Name the scopes of each tool in toolScopes. No other tool can be called.");
    }
    this.#verifier = verifier;
    this.#scope = scopesOf(options.scope);
    this.#toolScopes = new Map(Object.entries(options.toolScopes).map(([name, scope]) => [name, scopesOf(scope)]));
    // Many hosts ask for consent only once, so they learn every scope up front, if one token can hold them all.
    const every = [...new Set([this.#scope, ...this.#toolScopes.values()].flat())].sort();
    this.#advertised = every.length <= SCOPES_MAX ? every : this.#scope;
    this.#issuer = `${options.issuer ?? variable("AUTHRAI_ISSUER") ?? verifier.urls[0]}`.replace(/\/+$/, "");
    safeUrl(this.#issuer, "The issuer", true);
    this.#metadataUrl = new URL(WELL_KNOWN + service.pathname.replace(/^\/$/, "") + service.search, service);
  }

  /**
   * Returns a `fetch` handler that passes only permitted requests on, whatever their path.
   *
   * @param handler The `fetch` of `createMcpHandler`, or a function that gives both of its arguments to the
   * `handleRequest` of a `WebStandardStreamableHTTPServerTransport`.
   */
  protect(
    handler: (request: Request, admitted: Admitted) => Response | Promise<Response>,
  ): (request: Request) => Promise<Response> {
    return async (request) => {
      const outcome = await this.#decide({
        method: request.method,
        path: new URL(request.url).pathname,
        headers: request.headers,
        json: () => readJson(request.body ?? []),
      });
      return "authInfo" in outcome ? handler(request, outcome) : outcome;
    };
  }

  /**
   * Is `protect` for Express: after `app.use(auth.middleware)`, it guards all later routes. A request that passes has
   * `req.auth` and `req.body`, for `transport.handleRequest(req, res, req.body)`.
   */
  readonly middleware = (req: NodeRequest, res: ServerResponse, next: (error?: unknown) => void): void => {
    const incoming: Incoming = {
      method: req.method,
      path: (req.originalUrl ?? req.url)?.split("?")[0],
      headers: req.headers,
      json: async () => {
        if (req.method !== "POST" && !hasBody(req.headers)) return undefined;
        // If another middleware has read the body, the SDK can only get what that one has parsed.
        return req.readableEnded ? req.body : readJson(req.iterator({ destroyOnReturn: false }));
      },
    };
    const follow = async (outcome: Response | Admitted) => {
      if ("authInfo" in outcome) {
        Object.assign(req, { auth: outcome.authInfo, body: outcome.parsedBody });
        next();
      } else {
        res.writeHead(outcome.status, Object.fromEntries(outcome.headers)).end(await outcome.text());
        req.resume();
      }
    };
    this.#decide(incoming)
      .then(follow)
      // Express takes `next` with a falsy value as leave to go on.
      .catch((error) => next(error instanceof Error ? error : new Error("The request could not be checked.")));
  };

  async #decide({ method, path, headers, json }: Incoming): Promise<Response | Admitted> {
    if (method === "GET" && path === this.#metadataUrl.pathname) return this.#metadata();
    try {
      const token = bearerToken(headerOf(headers, "authorization"));
      const caller = await this.#verifier.verify(token, NO_SCOPE, { traceparent: headerOf(headers, "traceparent") });
      // MCP accepts only tokens that name this very server (RFC 8707), and so none for every service.
      if (caller.targetService === "any") throw new InvalidToken("wrong_target");
      demand(caller, this.#scope);
      const parsedBody = await json();
      // The transport for SSE takes a message with any method.
      if (method === "POST" || parsedBody !== undefined) {
        demand(caller, messagesIn(parsedBody).flatMap(this.#scopeOf, this));
      }
      return { authInfo: authInfoOf(caller), parsedBody };
    } catch (error) {
      return error instanceof RpcError ? error.response() : this.#refusal(error);
    }
  }

  #scopeOf({ id, method, params }: Message): string[] {
    if (method !== "tools/call") return [];
    const scope = this.#toolScopes.get(Object(params).name);
    if (scope) return scope;
    // No consent can help, so this is an error of MCP, and no challenge.
    throw RpcError.unknownTool(id);
  }

  #refusal(error: unknown): Response {
    const { status, headers, body } = refusalOf(error);
    if (status !== 503) {
      const challenge = headers["WWW-Authenticate"];
      const scope = status === 401 && this.#advertised.length > 0 ? `scope="${this.#advertised.join(" ")}", ` : "";
      const joint = challenge === "Bearer" ? " " : ", ";
      headers["WWW-Authenticate"] = `${challenge}${joint}${scope}resource_metadata="${this.#metadataUrl}"`;
    }
    return new Response(body, { status, headers });
  }

  #metadata(): Response {
    const metadata = {
      resource: this.#verifier.service,
      authorization_servers: [this.#issuer],
      scopes_supported: this.#advertised.length > 0 ? this.#advertised : undefined,
      bearer_methods_supported: ["header"],
    };
    return Response.json(metadata, { headers: { "Access-Control-Allow-Origin": "*", "Cache-Control": "max-age=300" } });
  }
}

/**
 * Returns who calls a tool.
 *
 * @param authInfo `ctx.http?.authInfo` in version 2 of the SDK, and `extra.authInfo` in version 1.
 * @throws {ConfigurationError} If the request has not passed an `McpAuth`, as with the transport stdio.
 */
export function callerOf(authInfo: { extra?: Record<string, unknown> | undefined } | undefined): Caller {
  if (authInfo?.extra?.caller) return authInfo.extra.caller as Caller;
  throw new ConfigurationError("This request has no caller. Serve it behind McpAuth, and pass its authInfo on.");
}

/** Some hosts request exactly the scopes of a challenge, and are not to lose those that they have. */
function demand(caller: Caller, scope: string[]): void {
  const missing = scope.filter((name) => !caller.hasScope(name));
  if (missing.length > 0) throw new InsufficientScope([...new Set([...caller.scope, ...missing])].sort());
}

function authInfoOf(caller: Caller): AuthInfo {
  const authInfo = {
    token: caller.token.text,
    clientId: caller.agentId,
    scopes: [...caller.scope],
    expiresAt: Math.floor(caller.expiresAt.getTime() / 1000),
    resource: new URL(caller.targetService),
    extra: { caller },
  };
  return Object.defineProperty(authInfo, "token", { enumerable: false });
}
