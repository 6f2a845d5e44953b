// An OAuth-only MCP server on Cloudflare's library, for workerd. Every login name works.
//
// `GET /exchanges` lists the token endpoint's requests and responses. `POST /forget?prefix=…` deletes stored records.

import { LOGIN_PAGE, respond } from "./notes-server.mjs";
import { OAuthProvider } from "./oauth-provider.js";

const exchanges = [];
const records = new Map();
const namesWith = (prefix = "") => [...records.keys()].filter((name) => name.startsWith(prefix));

// Plain workerd has no KV store. The library checks expiry itself.
const OAUTH_KV = {
  async get(name, options) {
    const value = records.get(name)?.value ?? null;
    return options?.type === "json" ? JSON.parse(value) : value;
  },
  put: async (name, value, options) => records.set(name, { value, metadata: options?.metadata }),
  delete: async (name) => records.delete(name),
  list: async ({ prefix }) => ({
    keys: namesWith(prefix).map((name) => ({ name, metadata: records.get(name).metadata })),
    list_complete: true,
  }),
};

async function serveMcp(request, _env, context) {
  if (request.method !== "POST") return new Response(null, { status: 405 });

  const message = await request.json();
  if (message.id === undefined) return new Response(null, { status: 202 });
  return Response.json(respond(message, context.props.account));
}

async function servePages(request, env) {
  const url = new URL(request.url);
  if (url.pathname === "/exchanges") return Response.json(exchanges);
  if (url.pathname === "/forget") {
    for (const name of namesWith(url.searchParams.get("prefix"))) records.delete(name);
    return new Response(null, { status: 204 });
  }
  if (url.pathname !== "/authorize") return new Response(null, { status: 404 });

  const authorization = await env.OAUTH_PROVIDER.parseAuthRequest(new Request(url));
  if (request.method === "GET") return new Response(LOGIN_PAGE, { headers: { "Content-Type": "text/html" } });

  const account = (await request.formData()).get("login");
  const { redirectTo } = await env.OAUTH_PROVIDER.completeAuthorization({
    request: authorization,
    userId: account,
    metadata: {},
    scope: authorization.scope,
    props: { account },
  });
  return Response.redirect(redirectTo, 303);
}

const providerAt = (origin) =>
  new OAuthProvider({
    apiRoute: "/mcp",
    apiHandler: { fetch: serveMcp },
    defaultHandler: { fetch: servePages },
    authorizeEndpoint: "/authorize",
    tokenEndpoint: "/token",
    clientRegistrationEndpoint: "/register",
    resourceMetadata: { resource: `${origin}/mcp`, authorization_servers: [origin] },
  });

export default {
  async fetch(request, _env, context) {
    const url = new URL(request.url);
    const form = url.pathname === "/token" && Object.fromEntries(await request.clone().formData());
    const response = await providerAt(url.origin).fetch(request, { OAUTH_KV }, context);
    if (form) exchanges.push({ form, response: await response.clone().json() });
    return response;
  },
};
