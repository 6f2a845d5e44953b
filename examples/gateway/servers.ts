/** Starts the filesystem server and the gateway in front of it. Both stop when this process exits. */

import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout } from "node:timers/promises";

const AUTHRAI = process.env.AUTHRAI_BIN ?? "authrai";
const PATH = `${import.meta.dirname}/node_modules/.bin:${process.env.PATH}`;
/** mcp-proxy requires this key in X-API-Key, and only the gateway sends it. */
const env = { PATH, MCP_PROXY_API_KEY: randomBytes(32).toString("hex") };

/** Serves the directory `files` over HTTP, and returns the server's URL. mcp-proxy bridges to its stdio. */
export async function startFilesystem(): Promise<string> {
  const port = await freePort();
  const bridge = ["--host", "127.0.0.1", "--port", port, "--server", "stream"];
  await start(port, "mcp-proxy", [...bridge, "--", "mcp-server-filesystem", "files"]);
  return `http://127.0.0.1:${port}/mcp`;
}

/** Puts the server at `upstream` behind a gateway as the resource `name`, and returns the protected URL. */
export async function startGateway(name: string, upstream: string): Promise<string> {
  const port = await freePort();
  const secret = ["--secret-env", "MCP_PROXY_API_KEY", "--secret-header", "X-API-Key"];
  const add = ["gateway", "add", name, upstream, ...secret, "--public-url", `http://127.0.0.1:${port}`];
  // Only `add` needs the AuthRAI key.
  execFileSync(AUTHRAI, add, { env: { ...process.env, ...env } });
  await start(port, AUTHRAI, ["gateway", "run"]);
  return `http://127.0.0.1:${port}/${name}/mcp`;
}

/** Starts a server, and waits until it responds on `port`. */
async function start(port: string, program: string, args: string[]): Promise<void> {
  const server = spawn(program, args, { env, stdio: ["ignore", "ignore", "pipe"] });
  process.on("exit", () => server.kill());
  let log = "";
  server.stderr.on("data", (text) => {
    log += text;
  });
  while (!(await fetch(`http://127.0.0.1:${port}`).catch(() => undefined))) {
    if (server.exitCode !== null) throw new Error(`${program} exited:\n${log}`);
    await setTimeout(50);
  }
}

async function freePort(): Promise<string> {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return `${port}`;
}
