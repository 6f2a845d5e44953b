// Runs the code flow with oauth4webapi as a public client, refreshes, and revokes the grant. It prints the consent
// page's URL, and reads the URL that the browser was redirected to.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import * as oauth from "oauth4webapi";

const { AUTHRAI_ISSUER, CLIENT_ID, REDIRECT_URI, MCP_URL } = process.env;
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const issuer = new URL(AUTHRAI_ISSUER);
const http = { [oauth.allowInsecureRequests]: true };
const discovered = await oauth.discoveryRequest(issuer, { algorithm: "oauth2", ...http });
const server = await oauth.processDiscoveryResponse(issuer, discovered);
const [client, auth] = [{ client_id: CLIENT_ID }, oauth.None()];

const [verifier, state] = [oauth.generateRandomCodeVerifier(), oauth.generateRandomState()];
const query = new URLSearchParams({
  response_type: "code",
  client_id: CLIENT_ID,
  redirect_uri: REDIRECT_URI,
  code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
  code_challenge_method: "S256",
  state,
  scope: "files.read files.write",
  resource: MCP_URL,
});
console.log(`${server.authorization_endpoint}?${query}`);
const callback = new URL((await input.next()).value);

// The library requires `iss` only because the metadata advertises it.
const withoutIssuer = new URL(callback);
withoutIssuer.searchParams.delete("iss");
assert.throws(() => oauth.validateAuthResponse(server, client, withoutIssuer, state), /"iss"/);
const code = oauth.validateAuthResponse(server, client, callback, state);
const redeemed = await oauth.authorizationCodeGrantRequest(server, client, auth, code, REDIRECT_URI, verifier, http);
const first = await oauth.processAuthorizationCodeResponse(server, client, redeemed);
assert.equal(first.scope, "files.read files.write");

const request = new Request(MCP_URL, { headers: { authorization: `Bearer ${first.access_token}` } });
const claims = await oauth.validateJwtAccessToken(server, request, MCP_URL, http);
assert.match(claims.sub, /^usr_/);
assert.deepEqual([claims.client_id, claims.act], [CLIENT_ID, { sub: CLIENT_ID }]);

async function refresh(additionalParameters) {
  const options = { additionalParameters, ...http };
  const httpResponse = await oauth.refreshTokenGrantRequest(server, client, auth, first.refresh_token, options);
  return oauth.processRefreshTokenResponse(server, client, httpResponse);
}
assert.equal((await refresh({ scope: "files.read" })).scope, "files.read");
const details = [{ type: "file_access", arguments: { path: "report.txt" } }];
await assert.rejects(refresh({ authorization_details: JSON.stringify(details) }), {
  error: "invalid_authorization_details",
});

await oauth.processRevocationResponse(await oauth.revocationRequest(server, client, auth, first.refresh_token, http));
await assert.rejects(refresh({}), { error: "invalid_grant" });
console.log("passed");
