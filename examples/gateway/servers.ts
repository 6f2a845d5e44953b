/** Starts the gateway, which starts the filesystem server. Both stop when this process exits. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { resolve } from "node:path";
import { setTimeout } from "node:timers/promises";

const AUTHRAI = process.env.AUTHRAI_BIN ?? "authrai";
const PATH = `${import.meta.dirname}/node_modules/.bin:${process.env.PATH}`;

/** Serves the directory `files` through a gateway as the resource `name`, and returns the protected URL. */
export async function startGateway(name: string): Promise<string> {
  const port = await freePort();
  const add = ["gateway", "add", name, "--public-url", `http://127.0.0.1:${port}`];
  // Only `add` needs the AuthRAI key.
  execFileSync(AUTHRAI, [...add, "--", "mcp-server-filesystem", resolve("files")], {
    env: { ...process.env, PATH },
    stdio: "pipe",
  });
  await start(port, AUTHRAI, ["gateway", "run"]);
  return `http://127.0.0.1:${port}/${name}/mcp`;
}

/** Starts a server, and waits until it responds on `port`. */
async function start(port: string, program: string, args: string[]): Promise<void> {
  const server = spawn(program, args, { env: { PATH }, stdio: ["ignore", "ignore", "pipe"] });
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
