// Discovers the server, uses every grant, and validates, inspects and revokes the tokens with oauth4webapi.

import * as oauth from "oauth4webapi";

const keys = JSON.parse(process.env.KEYS);
const issuer = new URL(process.env.AUTHRAI_ISSUER);
const http = { [oauth.allowInsecureRequests]: true };
const discovered = await oauth.discoveryRequest(issuer, { algorithm: "oauth2", ...http });
const server = await oauth.processDiscoveryResponse(issuer, discovered);

const client = { client_id: keys.id };
const key = await crypto.subtle.importKey("jwk", keys.jwk.ES256, { name: "ECDSA", namedCurve: "P-256" }, false, [
  "sign",
]);
const auth = oauth.PrivateKeyJwt(key);
const resource = "https://files.example/mcp";

const form = { scope: "files.read files.write", resource };
const granted = await oauth.clientCredentialsGrantRequest(server, client, auth, form, http);
const token = await oauth.processClientCredentialsResponse(server, client, granted);

const request = new Request(resource, { headers: { authorization: `Bearer ${token.access_token}` } });
const claims = await oauth.validateJwtAccessToken(server, request, resource, http);
if (claims.client_id !== keys.id) throw new Error(JSON.stringify(claims));

const type = "urn:ietf:params:oauth:token-type:access_token";
const subject = { subject_token: token.access_token, subject_token_type: type, scope: "files.read" };
const exchange = "urn:ietf:params:oauth:grant-type:token-exchange";
const exchanged = await oauth.genericTokenEndpointRequest(server, client, auth, exchange, subject, http);
const narrow = await oauth.processGenericTokenEndpointResponse(server, client, exchanged);
if (narrow.scope !== "files.read") throw new Error(JSON.stringify(narrow));

async function isActive() {
  const httpResponse = await oauth.introspectionRequest(server, client, auth, narrow.access_token, http);
  return (await oauth.processIntrospectionResponse(server, client, httpResponse)).active;
}
if (!(await isActive())) throw new Error("the token is not active");
await oauth.processRevocationResponse(await oauth.revocationRequest(server, client, auth, token.access_token, http));
if (await isActive()) throw new Error("the derived token is active after the revocation");
console.log("passed");
