// Discovers an issuer through OpenID Connect, with openid-client and with the MCP SDK's strict parser.

import assert from "node:assert/strict";
import { discoverAuthorizationServerMetadata } from "@modelcontextprotocol/sdk/client/auth.js";
import { createRemoteJWKSet, jwtVerify } from "jose";
import * as client from "openid-client";

const { AUTHRAI_ISSUER: issuer, AGENT_ID, AGENT_KEY } = process.env;
const options = { algorithm: "oidc", execute: [client.allowInsecureRequests] };
const config = await client.discovery(new URL(issuer), AGENT_ID, AGENT_KEY, undefined, options);
const { jwks_uri, id_token_signing_alg_values_supported: algorithms } = config.serverMetadata();
const { access_token } = await client.clientCredentialsGrant(config, { scope: "files.read", audience: "files" });
const keys = createRemoteJWKSet(new URL(jwks_uri));
const { payload } = await jwtVerify(access_token, keys, { issuer, audience: "files", algorithms });
assert.equal(payload.sub, AGENT_ID);

// An MCP client falls back to these URLs if the OAuth metadata returns 404, as it does on a starting node.
const { origin } = new URL(issuer);
const path = "/.well-known/openid-configuration";
for (const only of [issuer + path, issuer.replace(origin, origin + path)]) {
  const fetchFn = async (url, init) => (url.href === only ? fetch(url, init) : new Response(null, { status: 404 }));
  const found = await discoverAuthorizationServerMetadata(issuer, { fetchFn });
  assert.deepEqual([found?.issuer, found?.code_challenge_methods_supported], [issuer, ["S256"]], only);
}
console.log("passed");
