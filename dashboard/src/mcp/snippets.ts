// The code samples from docs/mcp.md and docs/connect-mcp-hosts.md, filled in with a resource's values.
//
// With the docs' values, they must match those tested samples exactly, which `tests/access.spec.ts` enforces.

import type { Schema } from "../api/client";
import { word } from "../ui/format";
import { literal, type Place, verifier } from "../resources/snippets";

export type Server = Pick<Schema<"Resource">, "name" | "identifier" | "scopes" | "default_scope">;

export const EXAMPLE: Server = {
  name: "Files",
  identifier: "http://127.0.0.1:8000/mcp",
  scopes: [{ name: "files.read" }, { name: "files.write" }],
  default_scope: null,
};

/** Returns a local server's port. Any other server is assumed to listen on port 8000 behind a proxy. */
function portOf(url: string): string {
  return url.match(/^http:\/\/(?:127\.0\.0\.1|localhost):(\d+)/)?.[1] ?? "8000";
}

/** Returns the scope every request needs, and a scope for a tool that writes. */
function scopesOf({ scopes, default_scope }: Server): [string, string] {
  const basic = default_scope?.[0] ?? scopes[0]?.name ?? "files.read";
  return [literal(basic), literal(scopes.find(({ name }) => name !== basic)?.name ?? basic)];
}

export function python(server: Server, place: Place): string {
  const [read, write] = scopesOf(server);
  const path = URL.parse(server.identifier)?.pathname ?? "/mcp";
  return `from authrai import Verifier
from authrai.fastmcp import ProtectedServer

verifier = ${verifier.python(server.identifier, place)}
tool_scopes = {"list_files": ${read}, "delete_file": ${write}}
mcp = ProtectedServer(${literal(server.name)}, verifier, scope=${read}, tool_scopes=tool_scopes)


@mcp.tool
def list_files() -> str:
    return "report.txt"


@mcp.tool
def delete_file(name: str) -> str:
    return f"{name} is deleted"


mcp.run(transport="http", host="127.0.0.1", port=${portOf(server.identifier)}${path === "/mcp" ? "" : `, path=${literal(path)}`})`;
}

export function typescript(server: Server, place: Place): string {
  const [read, write] = scopesOf(server);
  return `import { Verifier } from "@authrai/sdk";
import { McpAuth } from "@authrai/sdk/mcp";
import { serve } from "@hono/node-server";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import { z } from "zod";

const verifier = ${verifier.typescript(server.identifier, place)};
const toolScopes = { list_files: ${read}, delete_file: ${write} };
const auth = new McpAuth(verifier, { scope: ${read}, toolScopes });

const handler = createMcpHandler(() => {
  const server = auth.guard(new McpServer({ name: ${literal(server.name)}, version: "1.0.0" }));
  server.registerTool("list_files", {}, () => ({ content: [{ type: "text", text: "report.txt" }] }));
  server.registerTool("delete_file", { inputSchema: z.object({ name: z.string() }) }, ({ name }) => ({
    content: [{ type: "text", text: \`\${name} is deleted\` }],
  }));
  return server;
});
serve({ fetch: auth.protect(handler.fetch), hostname: "127.0.0.1", port: ${portOf(server.identifier)} });`;
}

/** Turns a name into one that hosts and the gateway accept. */
const keyOf = (name: string) =>
  name
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join("-") ?? "server";

export type Upstream = Record<"name" | "url" | "secretVariable" | "publicUrl", string>;

/** Who can connect. There is no default, so that a server is never opened to everyone by accident. */
export type Audience = "everyone" | { group: string } | undefined;

/** The values for fields that are left empty. `publicUrl` is the default of `authrai gateway add`. */
export const UPSTREAM = { name: "grafana", url: "http://127.0.0.1:8000/mcp", publicUrl: "http://127.0.0.1:8090" };

/** Returns the command that puts a server behind the gateway, once it has an audience, and the server as hosts see it. */
export function gateway(
  { name, url, secretVariable, publicUrl }: Partial<Upstream>,
  audience: Audience,
  nodeUrl: string,
) {
  const allow =
    audience === "everyone" ? "--allow-everyone" : audience?.group && `--allow-group ${word(audience.group)}`;
  const key = keyOf(name || UPSTREAM.name);
  const origin = URL.parse(publicUrl || UPSTREAM.publicUrl)?.origin ?? publicUrl;
  const parts = [
    `authrai gateway add ${key} ${word(url || UPSTREAM.url)}`,
    secretVariable && `--secret-env ${word(secretVariable)}`,
    allow,
    publicUrl && `--public-url ${word(publicUrl)}`,
  ];
  return {
    add: allow && `export AUTHRAI_URL=${word(nodeUrl)}\n${parts.filter(Boolean).join(" \\\n  ")}`,
    server: { name: key, identifier: `${origin}/${key}/mcp` },
  };
}

/** Each host's instructions and the snippet to copy. */
export type Hosts = Record<string, [string, string]>;

const UNTESTED = "This setup has not been tested.";

/** `method` is the request that the Inspector sends. */
export function hosts(
  { name, identifier }: Pick<Server, "name" | "identifier">,
  method = "tools/call --tool-name list_files",
): Hosts {
  const key = keyOf(name);
  const url = word(identifier);
  const json = literal(identifier);
  return {
    "Claude Code": [
      `Run these commands. The list then shows ${key} as connected.`,
      `claude mcp add --transport http ${key} ${url}\nclaude mcp login ${key}\nclaude mcp list`,
    ],
    "Claude.ai and ChatGPT": [
      `Add this URL as a custom connector. These hosts connect from the internet, so your server and AuthRAI need public HTTPS URLs. ${UNTESTED}`,
      identifier,
    ],
    Codex: ["Run this command.", `codex mcp add ${key} --url ${url}`],
    "Gemini CLI": [
      `Run this command, start gemini, and enter /mcp auth ${key}.`,
      `gemini mcp add --scope user --transport http ${key} ${url}`,
    ],
    Cursor: [
      `Save this as .cursor/mcp.json in your project, and connect ${key} in the MCP settings. ${UNTESTED}`,
      `{ "mcpServers": { "${key}": { "url": ${json} } } }`,
    ],
    "VS Code": [
      `Save this as .vscode/mcp.json in your project, and start ${key}. ${UNTESTED}`,
      `{ "servers": { "${key}": { "type": "http", "url": ${json} } } }`,
    ],
    Inspector: [
      "The MCP Inspector needs no account, so it is the quickest way to try the server.",
      `mcp-inspector --cli ${url} --method ${method}`,
    ],
  };
}
