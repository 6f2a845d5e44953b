/** An agent's client for one environment's OAuth endpoints. It does not cache tokens or wait for approvals. */

import { Calls } from "./calls.ts";
import { AuthenticationError, ConfigurationError, Denied, NotFound, unexpectedResponse } from "./errors.ts";
import { type Identity, type IdentityOptions, identityOf } from "./identity.ts";
import { type Fetch, variable } from "./platform.ts";
import { covers } from "./scope.ts";
import { type Tenant, tenantOf } from "./tenant.ts";
import { Token } from "./token.ts";
import { type CallOptions, TIMEOUT_MS, Transport, type TransportOptions } from "./transport.ts";
import { listOf, safeUrl } from "./urls.ts";

/** An agent's identity and issuer. At least one of `url` and `issuer` is required. */
export interface IssuerOptions extends Partial<TransportOptions>, IdentityOptions {
  /** The issuer shown by `authrai login`. Defaults to the first `url`, which is correct for `authrai dev`. */
  issuer?: string | undefined;
  /**
   * The agent's organization id (`org_…`). Guards need it if the issuer does not contain it, as with `authrai dev`.
   * Defaults to `AUTHRAI_ORGANIZATION`.
   */
  organization?: string | undefined;
}

/** Everything that distinguishes one token request from another. */
export interface TokenRequest {
  scope: readonly string[];
  resource: string | undefined;
  ttl: number | undefined;
  intent: string | undefined;
  /** The agent that may exchange the token. */
  mayAct: string | undefined;
  /** The raw token to exchange (RFC 8693). */
  subject: string | undefined;
}

type Parameters = Record<string, string | number | undefined>;

/** An authorization server, and the identity that one agent uses to call it. */
export class Issuer {
  readonly calls: Calls;
  readonly #transport: Transport;
  readonly #url: string;
  readonly #path: string;
  readonly #clientId: string | undefined;
  readonly #identity: Identity;
  readonly #organization: string | undefined;

  constructor(options: IssuerOptions, send: Fetch) {
    const urls = listOf(options.url);
    const issuer = (options.issuer || urls[0])?.replace(/\/+$/, "");
    if (!issuer)
      throw new ConfigurationError("The AuthRAI URL is missing. Pass url, or set AUTHRAI_URL or AUTHRAI_ISSUER.");

    this.#transport = new Transport({ ...options, url: urls.length > 0 ? urls : issuer });
    this.calls = new Calls(this.#transport, options.timeoutMs ?? TIMEOUT_MS);
    this.#url = issuer;
    // The issuer is only an identifier here. The transport has already checked the URLs that requests go to.
    this.#path = safeUrl(issuer, "The issuer", true).pathname.replace(/\/$/, "");
    this.#clientId = options.clientId || undefined;
    this.#identity = identityOf(options, issuer, send);
    this.#organization = options.organization ?? variable("AUTHRAI_ORGANIZATION");
  }

  /** Returns the agent's tenant. It comes from the configuration, and never from a token. */
  tenant(): Tenant {
    return tenantOf(this.#path, this.#organization);
  }

  /** Requests a token once. A node omits scopes that the agent may not have; this method treats that as a denial. */
  async token(request: TokenRequest, approvalId: string | undefined, options: CallOptions): Promise<Token> {
    const parameters = { ...parametersOf(request), approval_id: approvalId };
    const { body, sentAt } = await this.#post("token", parameters, options);

    const { access_token: text, token_id: id, expires_in: seconds, scope } = Object(body);
    if (typeof text !== "string" || typeof scope !== "string" || typeof seconds !== "number") {
      throw unexpectedResponse("a token");
    }

    const missing = request.scope.filter((name) => !covers(scope.split(" "), name));
    if (missing.length > 0) {
      const remedy =
        "Request fewer scopes, or add the scope to the agent's allowed_scope and to the resource's scopes.";
      const message = `The agent was granted ${scope}, but not ${missing.join(" ")}. ${remedy}`;
      throw new Denied(message, { code: "insufficient_scope" });
    }

    // The node counts the lifetime from the start of the second in which it issued the token.
    const expiresAt = new Date(sentAt + (seconds - 1) * 1000);
    const resource = request.resource;
    return new Token(text, { id, scope: scope.split(" "), expiresAt, resource });
  }

  /** Revokes a token and all derived tokens (RFC 7009). */
  async revoke(token: string, options: CallOptions): Promise<void> {
    await this.#post("revoke", { token }, options);
  }

  async #post(endpoint: string, parameters: Parameters, { signal, traceparent }: CallOptions) {
    let sentAt = 0;
    const form = async (signal: AbortSignal) => {
      const proof = {
        client_id: this.#clientId,
        client_assertion_type: "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        client_assertion: await this.#identity(signal),
      };
      sentAt = Date.now();
      const given = Object.entries({ ...parameters, ...proof }).filter(([, value]) => value !== undefined);
      return new URLSearchParams(given.map(([name, value]) => [name, `${value}`]));
    };

    const path = `${this.#path}/oauth/${endpoint}`;
    const { body } = await this.#transport
      .request({ method: "POST", path, form, signal, traceparent })
      .catch((error) => {
        throw this.#withIssuer(error);
      });
    return { body, sentAt };
  }

  /** A wrong issuer is the usual cause of both errors, and only the SDK knows how it was configured. */
  #withIssuer(error: unknown): unknown {
    if (!(error instanceof AuthenticationError || error instanceof NotFound)) return error;
    const { code, status, requestId, body } = error;
    const hint = `This agent uses the issuer ${this.#url}; if \`authrai login\` shows another, set AUTHRAI_ISSUER.`;
    const facts = { code, status, requestId, body };
    if (error instanceof NotFound) return new ConfigurationError(`The node has no such issuer. ${hint}`, facts);
    return new AuthenticationError(`${error.message} ${hint}`, facts);
  }
}

function parametersOf(request: TokenRequest): Parameters {
  const { resource, subject } = request;
  return {
    grant_type: subject === undefined ? "client_credentials" : "urn:ietf:params:oauth:grant-type:token-exchange",
    subject_token: subject,
    subject_token_type: subject && "urn:ietf:params:oauth:token-type:access_token",
    scope: request.scope.join(" "),
    [resource && URL.canParse(resource) ? "resource" : "audience"]: resource,
    ttl: request.ttl,
    intent: request.intent,
    may_act: request.mayAct,
  };
}
