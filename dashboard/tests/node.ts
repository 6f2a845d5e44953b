// A real development node, and a browser that is signed in to it.

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type APIRequestContext, test as base, expect } from "@playwright/test";

export type Node = { url: string; key: string; operatorKey: string };

const BINARY = process.env.AUTHRAI ?? "../target/debug/authrai";

/** Starts a node, and returns it once it has printed its keys. */
function start(directory: string): Promise<[ChildProcess, Node]> {
  const process = spawn(BINARY, ["dev", "--listen", "127.0.0.1:0", "--data-dir", directory]);
  return new Promise((resolve, reject) => {
    let output = "";
    process.on("exit", () => reject(new Error(`the node ended: ${output}`)));
    process.stderr.on("data", (text) => (output += text));
    process.stdout.on("data", (text) => {
      output += text;
      const [url, key, operatorKey] = [/http:\/\/[\d.:]+/, /rai_pk_\S+/, /rai_op_\S+/].map(
        (it) => output.match(it)?.[0],
      );
      if (url && key && operatorKey && output.includes("Register an agent"))
        resolve([process, { url, key, operatorKey }]);
    });
  });
}

export const test = base.extend<{ api: Api }, { node: Node }>({
  node: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the needed fixtures from this pattern.
    async ({}, use) => {
      const directory = mkdtempSync(join(tmpdir(), "authrai-"));
      const [process, node] = await start(directory);
      await use(node);
      process.removeAllListeners("exit");
      const ended = new Promise((resolve) => process.on("exit", resolve));
      process.kill("SIGTERM");
      await ended;
      rmSync(directory, { recursive: true });
    },
    { scope: "worker" },
  ],
  api: async ({ node, request }, use) => use(new Api(node, request)),
});

/** Calls the API directly, to prepare what a page shows. */
export class Api {
  constructor(
    private readonly node: Node,
    private readonly request: APIRequestContext,
  ) {}

  async post(path: string, data: object): Promise<Record<string, string>> {
    const headers = { Authorization: `Bearer ${this.node.key}` };
    const answer = await this.request.post(`${this.node.url}/v1${path}`, { headers, data });
    expect(answer.ok(), await answer.text()).toBe(true);
    return answer.json();
  }
}

export { expect };
