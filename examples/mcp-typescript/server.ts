/** An MCP server whose tool calls are checked against your policies. */

import { NO_SCOPE, Verifier } from "@authrai/sdk";
import { callerOf, McpAuth } from "@authrai/sdk/mcp";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import { z } from "zod";

const files = new Set(["report.txt", "scratch.tmp"]);
const said = (text: string) => ({ content: [{ type: "text" as const, text }] });

function newServer(auth: McpAuth): McpServer {
  const server = auth.guard(new McpServer({ name: "Files", version: "1.0.0" }));
  server.registerTool("list_files", { description: "Lists the files." }, (ctx) =>
    said(`${[...files].join(", ")} (for the team ${callerOf(ctx.http?.authInfo).owner})`),
  );
  server.registerTool(
    "delete_file",
    { description: "Deletes a file.", inputSchema: z.object({ name: z.string() }) },
    ({ name }) => said(files.delete(name) ? `Deleted ${name}.` : `There is no ${name}.`),
  );
  return server;
}

/** Returns the `fetch` handler for the server at `url`, and the tools to register. */
export async function filesAt(url: string) {
  const toolScopes = { list_files: NO_SCOPE, delete_file: "files.write" } as const;
  const auth = new McpAuth(Verifier.fromEnv({ service: url }), { scope: "files.read", toolScopes });
  const fetch = auth.protect(createMcpHandler(() => newServer(auth)).fetch);
  return { fetch, tools: await auth.toolList(newServer(auth)) };
}
