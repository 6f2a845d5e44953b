/** Agent authentication, with an assertion (RFC 7523, section 2.2) signed by the agent or its platform. */

import { base64url, calculateJwkThumbprint, exportJWK, SignJWT } from "jose";
import { ConfigurationError, Unavailable } from "./errors.ts";
import { type Fetch, readFile, variable } from "./platform.ts";
import { causeOf } from "./transport.ts";

/** An agent's credentials. The first of `clientSecret`, `assertionFile` and `githubActions` that is set wins. */
export interface IdentityOptions {
  /** The agent's id (`agent_…`). A workload needs it only if its token matches several agents. */
  clientId?: string | undefined;
  /** The agent's secret key (`sk_…`). It signs assertions, and is never sent. */
  clientSecret?: string | undefined;
  /** The path to a workload token, such as one from Kubernetes. The file is reread for each request. */
  assertionFile?: string | undefined;
  /** The URL and bearer token that a GitHub Actions job uses to request its workload token. */
  githubActions?: { url: string; token: string } | undefined;
}

/** Returns an assertion for one attempt. */
export type Identity = (signal: AbortSignal) => Promise<string>;

const SECRET_KEY = /^sk_(?:live|test)_([\w-]{43})[0-9A-Za-z]{6}$/;
/** The bytes before the seed in a PKCS #8 Ed25519 key (RFC 8410, section 7). */
const PKCS8_PREFIX = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
const ASSERTION_TTL = "60s";

/** Reads the identity from the same environment variables as the CLI. */
export function identityInEnvironment(): IdentityOptions {
  const url = variable("ACTIONS_ID_TOKEN_REQUEST_URL");
  const token = variable("ACTIONS_ID_TOKEN_REQUEST_TOKEN");
  return {
    clientId: variable("AUTHRAI_CLIENT_ID"),
    clientSecret: variable("AUTHRAI_CLIENT_SECRET"),
    assertionFile: variable("AUTHRAI_ASSERTION_FILE"),
    githubActions: url && token ? { url, token } : undefined,
  };
}

/** Returns the source of assertions for `issuer`. */
export function identityOf(options: IdentityOptions, issuer: string, send: Fetch): Identity {
  const { clientId, clientSecret, assertionFile, githubActions } = options;
  if (clientSecret) return signer(clientId, clientSecret, issuer);
  if (assertionFile) return async () => readFile(assertionFile, "The file in AUTHRAI_ASSERTION_FILE").trim();
  if (githubActions) return gitHubJob(githubActions, issuer, send);
  throw new ConfigurationError(
    "No agent credentials found. Set AUTHRAI_CLIENT_ID and AUTHRAI_CLIENT_SECRET, or " +
      "AUTHRAI_ASSERTION_FILE. A GitHub Actions job needs the id-token: write permission.",
  );
}

function signer(clientId: string | undefined, secret: string, issuer: string): Identity {
  const seed = SECRET_KEY.exec(String(secret).trim())?.[1];
  if (!seed) {
    throw new ConfigurationError(
      "The client secret (AUTHRAI_CLIENT_SECRET) is not an agent secret key, which starts with sk_live_ or " +
        "sk_test_ and has 57 characters.",
    );
  }
  if (!clientId) throw new ConfigurationError("Set clientId or AUTHRAI_CLIENT_ID to the agent's id.");

  let imported: Awaited<ReturnType<typeof importSeed>> | undefined;
  return async () => {
    imported ??= await importSeed(seed);
    const { key, kid } = imported;
    return new SignJWT({ iss: clientId, sub: clientId, aud: issuer, jti: crypto.randomUUID() })
      .setProtectedHeader({ alg: "EdDSA", typ: "client-authentication+jwt", kid })
      .setIssuedAt()
      .setExpirationTime(ASSERTION_TTL)
      .sign(key);
  };
}

async function importSeed(seed: string): Promise<{ key: CryptoKey; kid: string }> {
  const pkcs8 = Uint8Array.of(...PKCS8_PREFIX, ...base64url.decode(seed));
  const key = await crypto.subtle.importKey("pkcs8", pkcs8, "Ed25519", true, ["sign"]);
  return { key, kid: await calculateJwkThumbprint(await exportJWK(key)) };
}

function gitHubJob(job: { url: string; token: string }, issuer: string, send: Fetch): Identity {
  if (!URL.canParse(job.url)) throw new ConfigurationError("ACTIONS_ID_TOKEN_REQUEST_URL is not a URL.");
  const url = new URL(job.url);
  url.searchParams.set("audience", issuer);
  const headers = { authorization: `Bearer ${job.token}` };

  return async (signal) => {
    const response = await send(url.href, { headers, signal, redirect: "manual" }).catch((error) => {
      throw new Unavailable(
        `GitHub did not respond to the request for the job's token (${causeOf(error)}). Try again.`,
      );
    });

    const body = await response.json().catch(() => undefined);
    if (response.ok && typeof body?.value === "string") return body.value;

    const message = `GitHub returned ${response.status} without a token for this job.`;
    if (response.status >= 500 || response.status === 429) throw new Unavailable(`${message} Try again.`);
    throw new ConfigurationError(`${message} The job needs the id-token: write permission.`);
  };
}
