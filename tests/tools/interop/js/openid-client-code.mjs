// Runs the code flow with openid-client as a confidential client, and refreshes. It prints the consent page's URL, and
// reads the URL that the browser was redirected to.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import * as client from "openid-client";

const { AUTHRAI_ISSUER, CLIENT_ID, CLIENT_SECRET, REDIRECT_URI, MCP_URL } = process.env;
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const options = { algorithm: "oauth2", execute: [client.allowInsecureRequests] };
const config = await client.discovery(new URL(AUTHRAI_ISSUER), CLIENT_ID, CLIENT_SECRET, undefined, options);
assert.ok(config.serverMetadata().supportsPKCE());

const checks = { pkceCodeVerifier: client.randomPKCECodeVerifier(), expectedState: client.randomState() };
const url = client.buildAuthorizationUrl(config, {
  redirect_uri: REDIRECT_URI,
  code_challenge: await client.calculatePKCECodeChallenge(checks.pkceCodeVerifier),
  code_challenge_method: "S256",
  state: checks.expectedState,
  resource: MCP_URL,
});
console.log(url.href);
const callback = new URL((await input.next()).value);

const mixedUp = new URL(callback);
mixedUp.searchParams.set("iss", "https://other.example");
await assert.rejects(client.authorizationCodeGrant(config, mixedUp, checks), { code: "OAUTH_INVALID_RESPONSE" });
const first = await client.authorizationCodeGrant(config, callback, checks, { resource: MCP_URL });
const second = await client.refreshTokenGrant(config, first.refresh_token);
assert.notEqual(second.access_token, first.access_token);
assert.deepEqual([first.scope, second.scope], ["files.read files.write", "files.read files.write"]);
assert.ok((await client.tokenIntrospection(config, first.access_token)).active);

const details = JSON.stringify([{ type: "file_access", arguments: { path: "report.txt" } }]);
await assert.rejects(client.clientCredentialsGrant(config, { resource: MCP_URL, authorization_details: details }), {
  error: "invalid_authorization_details",
});

// Reusing the code revokes the grant.
await assert.rejects(client.authorizationCodeGrant(config, callback, checks), { error: "invalid_grant" });
assert.ok(!(await client.tokenIntrospection(config, second.access_token)).active);
console.log("passed");
