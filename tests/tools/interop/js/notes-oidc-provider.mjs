// An OAuth-only MCP server on oidc-provider. The arguments are its origin, and its access tokens' lifetime in seconds.
//
// Refresh tokens rotate, and replaying one ends its whole family. Without `prompt=consent`, there is none.
// Every login name works. `GET /exchanges` lists the token endpoint's requests and responses.

import { json, text } from "node:stream/consumers";
import Provider from "oidc-provider";
import { LOGIN_PAGE, respond } from "./notes-server.mjs";

const [ISSUER, SECONDS] = process.argv.slice(2);
const RESOURCE = `${ISSUER}/mcp`;
const METADATA_PATH = "/.well-known/oauth-protected-resource/mcp";
const SCOPES = ["notes", "offline_access"];
const exchanges = [];

const provider = new Provider(ISSUER, {
  scopes: SCOPES,
  ttl: { AccessToken: Number(SECONDS) },
  rotateRefreshToken: true,
  pkce: { required: () => true },
  features: {
    devInteractions: { enabled: false },
    registration: { enabled: true },
    resourceIndicators: { enabled: true, getResourceServerInfo: () => ({ scope: "notes" }) },
  },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
});

async function logIn(context) {
  const { params } = await provider.interactionDetails(context.req, context.res);
  if (context.method === "GET") {
    context.body = LOGIN_PAGE;
    return;
  }

  const accountId = new URLSearchParams(await text(context.req)).get("login");
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  grant.addResourceScope(RESOURCE, "notes");

  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(context.req, context.res, result));
}

async function serveMcp(context) {
  const token = await provider.AccessToken.find(context.get("Authorization").replace("Bearer ", ""));
  if (token?.aud !== RESOURCE) {
    context.status = 401;
    context.set("WWW-Authenticate", `Bearer resource_metadata="${ISSUER}${METADATA_PATH}"`);
    return;
  }
  if (context.method !== "POST") {
    context.status = 405;
    return;
  }

  const message = await json(context.req);
  if (message.id === undefined) context.status = 202;
  else context.body = respond(message, token.accountId);
}

const documents = {
  "/exchanges": exchanges,
  [METADATA_PATH]: { resource: RESOURCE, authorization_servers: [ISSUER], scopes_supported: SCOPES },
};

provider.use(async (context, next) => {
  if (context.path.startsWith("/interaction/")) return logIn(context);
  if (context.path === "/mcp") return serveMcp(context);
  if (context.path in documents) {
    context.body = documents[context.path];
    return;
  }

  await next();
  if (context.path === "/token") exchanges.push({ form: context.oidc.body, response: context.body });
});
provider.listen(Number(new URL(ISSUER).port), "127.0.0.1");
