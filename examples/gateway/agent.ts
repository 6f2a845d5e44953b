/** An agent that keeps notes with an ordinary MCP client and an AuthRAI token. */

import type { Agent } from "@authrai/sdk";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";

/** Reads a file on the server `name` at `url`, and tries to write two. */
export async function takeNotes(agent: Agent, name: string, url: string): Promise<void> {
  const client = new Client({ name: "scribe", version: "1.0.0" });
  const fetch = agent.fetch(`${name}.read ${name}.write`, { resource: url });
  await client.connect(new StreamableHTTPClientTransport(new URL(url), { fetch }));
  await use(client, "read_text_file", { path: "todo.txt" });
  await use(client, "write_file", { path: "done.txt", content: "Bought milk" });
  await use(client, "write_file", { path: "todo.txt", content: "" });
  await client.close();
}

/** Calls a tool, and follows the gateway's instructions as a model would: show the link, then resume the call. */
async function use(client: Client, tool: string, args: Record<string, string>): Promise<void> {
  let result = await call(client, tool, args);
  const [link, id] = (result.isError && result.text.match(/http\S+\/approvals\/(\w+)/)) || [];
  if (link) console.log(`${tool} ${args.path} is waiting for your approval at ${link}`);
  // Each attempt waits up to 25 seconds for your decision.
  while (id && result.isError && result.text.includes("authrai_resume")) {
    result = await call(client, "authrai_resume", { approval_id: id });
  }
  console.log(`${tool} ${args.path}: ${result.text}`);
}

async function call(client: Client, name: string, args: Record<string, string>) {
  const { content, isError } = await client.callTool({ name, arguments: args });
  return { isError, text: content.map((part) => (part.type === "text" ? part.text : "")).join("") };
}
