// The MCP guide for a server that someone else wrote. The test runs the commands that the page shows.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { json } from "node:stream/consumers";
import { BINARY, expect, openTab, region, test } from "./node";

const SECRET = "the-key-of-the-upstream";
const RESULTS: Record<string, object> = {
  initialize: { protocolVersion: "2025-06-18", capabilities: { tools: {} }, serverInfo: { name: "x", version: "1" } },
  "tools/list": { tools: [{ name: "search", inputSchema: { type: "object" } }] },
};

/** An MCP server with one tool, which requires `SECRET`. */
const upstream = createServer(async (request, response) => {
  if (request.headers.authorization !== `Bearer ${SECRET}`) return response.writeHead(401).end();
  const { id, method } = (await json(request)) as { id?: number; method: string };
  response.writeHead(id === undefined ? 202 : 200, { "Content-Type": "application/json" });
  response.end(id === undefined ? "" : JSON.stringify({ jsonrpc: "2.0", id, result: RESULTS[method] }));
});

/** Pastes `commands` into a shell in the test's directory. */
function paste(commands: string, variables: object) {
  const cwd = test.info().outputPath();
  const env = { PATH: process.env.PATH, HOME: cwd, BINARY: resolve(BINARY), NOTES_KEY: SECRET, ...variables };
  return spawn("bash", ["-c", `authrai() { exec "$BINARY" "$@" 2>&1; }\n${commands}`], { cwd, env });
}

/** Returns a command's output once it contains `text`, or the command has exited. */
function outputOf(command: ChildProcess, text?: string) {
  return new Promise<string>((resolve) => {
    let output = "";
    command.on("close", () => resolve(output));
    command.stdout?.on("data", (chunk) => {
      output += chunk;
      if (text && output.includes(text)) resolve(output);
    });
  });
}

test("How do I protect an MCP server that someone else wrote?", async ({ page, api, visit, clicks }) => {
  await once(upstream.listen(0, "127.0.0.1").unref(), "listening");
  const key = await api.newOrganization("Borrowers");
  const permissions = ["agents:read", "resources:read", "resources:write", "policies:write"];
  const narrow = { name: "Gateway", environment: "live", permissions };
  const AUTHRAI_KEY = (await api.as(key).post("/api-keys", narrow)).key;
  await visit("/", { key });
  await openTab(page, "Resources", "Connect MCP");
  await page.getByRole("tab", { name: "Third-party server" }).click();
  const step = region(page, /Add the server/);
  const snippet = (name: string) => page.getByRole("figure", { name }).innerText();
  await expect(step).toContainText(/to do.*Choose who can connect to see the command/s);
  expect(clicks()).toBe(3);
  await step.getByRole("radio", { name: "Everyone in the organization" }).check();
  await expect(step).toContainText("--allow-everyone");
  await step.getByRole("radio", { name: "Members of a group" }).check();
  await expect(step).toContainText("Enter the group to see the command");
  await expect(step).not.toContainText("authrai gateway add");
  for (const [name, value] of Object.entries({
    Name: "Team notes",
    "Server URL": `http://127.0.0.1:${(upstream.address() as AddressInfo).port}/mcp`,
    "Environment variable with its API key": "NOTES_KEY",
    Group: "Dana's team; $HOME",
    "Gateway URL": "https://Gateway.example/",
  }))
    await step.getByRole("textbox", { name, exact: true }).fill(value);

  const identifier = "https://gateway.example/team-notes/mcp";
  await expect(page.getByRole("figure", { name: "the URL for hosts" })).toHaveText(identifier);
  await expect(region(page, /Connect Claude/)).toContainText(
    `claude mcp add --transport http team-notes ${identifier}`,
  );
  expect(await outputOf(paste(await snippet("the command that adds"), { AUTHRAI_KEY }))).toContain(identifier);
  await expect(step).toContainText(/done.*team-notes is registered with 1 tool/s);
  const allowed_people = { groups: ["Dana's team; $HOME"] };
  expect((await api.as(key).get("/resources")).data).toMatchObject([{ identifier, allowed_people }]);

  const running = paste(`${(await snippet("the command that starts")).trim()} --listen 127.0.0.1:0`, {});
  const ready = "The gateway is listening on";
  const output = await outputOf(running, ready);
  running.kill();
  expect(output).toContain(ready);
});
