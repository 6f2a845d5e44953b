// Fixtures: a real node seeded by `authrai dev --demo`, and a browser to visit it.
//
// All tests share the node, so each test must create any objects it modifies or revokes.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type APIRequestContext, test as base, expect, type Locator, type Page } from "@playwright/test";

export type Node = { url: string; key: string; operatorKey: string; pid: number };

/** A demo person by role, one of the node's two keys, or any other key. */
export type Caller = "admin" | "member" | "approver" | "auditor" | "key" | "operator" | { key: string };

// biome-ignore lint/suspicious/noExplicitAny: a test that reads a wrong field fails anyway.
type Json = any;

export const BINARY = process.env.AUTHRAI ?? "../target/debug/authrai";

/** How to start a node: its extra arguments and variables, and what it prints once it is ready. */
type Launch = { args: string[]; variables: Record<string, string>; readyText: string };

/** Runs a node on a new data directory for as long as `use` takes. */
async function withNode(launch: Launch, use: (node: Node) => Promise<void>) {
  const directory = mkdtempSync(join(tmpdir(), "authrai-"));
  const [process, node] = await start(directory, launch);
  await use(node);
  process.kill("SIGTERM");
  await once(process, "exit");
  rmSync(directory, { recursive: true });
}

function start(directory: string, { args, variables, readyText }: Launch): Promise<[ChildProcess, Node]> {
  const env = { ...globalThis.process.env, ...variables };
  const process = spawn(BINARY, ["dev", ...args, "--listen", "127.0.0.1:0", "--data-dir", directory], { env });
  return new Promise((resolve, reject) => {
    let [output, log] = ["", ""];
    process.on("exit", () => reject(new Error(`the node exited: ${log}`)));
    process.stderr.on("data", (text) => (log += text));
    process.stdout.on("data", (text) => {
      output += text;
      if (output.includes(readyText)) resolve([process, nodeOf(output, Number(process.pid))]);
    });
  });
}

/** Parses the URL and keys from a dev node's output. */
function nodeOf(output: string, pid: number): Node {
  const find = (pattern: RegExp) => output.match(pattern)?.[0] ?? "";
  return { url: find(/http:\/\/[\d.:]+/), key: find(/rai_pk_\S+/), operatorKey: find(/rai_op_\S+/), pid };
}

/** Calls the API directly, to set up data or check a page's effects. Paths are relative to `/v1`. */
export class Api {
  constructor(
    private readonly node: Node,
    private readonly request: APIRequestContext,
    private readonly key = node.key,
  ) {}

  /** Returns a client that uses a different key. */
  as = (key: string) => new Api(this.node, this.request, key);
  get = (path: string) => this.send("GET", path);
  post = (path: string, data: object = {}) => this.send("POST", path, data);

  /** Returns the response, whatever its status. */
  fetch(method: string, path: string, data?: object) {
    const headers = { Authorization: `Bearer ${this.key}` };
    return this.request.fetch(`${this.node.url}/v1${path}`, { method, headers, data });
  }

  async send(method: string, path: string, data?: object): Promise<Json> {
    const response = await this.fetch(method, path, data);
    expect(response.ok(), await response.text()).toBe(true);
    return response.json();
  }

  /** Verifies a token as its own resource would. */
  verdict(token: string) {
    const { aud, org, env } = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
    return this.post("/tokens/verify", { token, target_service: aud, organization_id: org, environment: env });
  }

  /** Returns the fields that name the caller's tenant in `POST /v1/calls`. */
  async tenant() {
    const { organization_id, environment } = await this.get("/session");
    return { organization_id, environment };
  }

  /** Creates an empty organization and returns a key, by default with every permission but `billing:write`. */
  async newOrganization(name: string, permissions?: string[], plan?: string): Promise<string> {
    const operator = this.as(this.node.operatorKey);
    const { id } = await operator.post("/organizations", { name, plan });
    return (await operator.post(`/organizations/${id}/api-keys`, { name: "Setup", environment: "live", permissions }))
      .key;
  }
}

/** Signs in `page`'s browser. */
export async function signIn({ request }: Page, node: Node, caller: Caller) {
  const key = caller instanceof Object ? caller.key : { key: node.key, operator: node.operatorKey }[caller as string];
  if (key) {
    const headers = { Authorization: `Bearer ${key}`, "AuthRAI-Session": "1" };
    return expect(await request.post(`${node.url}/v1/session`, { headers })).toBeOK();
  }
  const api = new Api(node, request);
  const people: Json[] = (await api.get("/people?limit=100")).data;
  const { id } = people.find(({ email, roles }) => email?.endsWith("@acme.example") && roles[0] === caller);
  const secret = (await api.post(`/people/${id}/sign-in-link`)).sign_in_url.split("#")[1];
  const options = { form: { secret }, headers: { Origin: node.url }, maxRedirects: 0 };
  const response = await request.post(`${node.url}/sign-in/link`, options);
  expect(response.headers()["set-cookie"], await response.text()).toBeDefined();
}

/** Returns an element's distance from the top of the viewport. */
export const top = async (element: Locator) => (await element.boundingBox())?.y ?? Number.NaN;

export const region = (page: Page, name: string | RegExp) => page.getByRole("region", { name });

/**
 * Replaces the text in a code editor, with the keyboard.
 *
 * Do not use `fill` there. It selects the old text without telling CodeMirror, whose next redraw drops that selection.
 */
export async function fillCode(editor: Locator, text: string) {
  await editor.press("ControlOrMeta+a");
  await editor.page().keyboard.insertText(text);
}

/** Opens a page that is a tab of a sidebar section, in two clicks. */
export async function openTab(page: Page, section: string, tab: string) {
  await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: section }).click();
  await page.getByRole("navigation", { name: section }).getByRole("link", { name: tab }).click();
}

/** Opens search with the keyboard, types `text` and follows the first result. */
export async function find(page: Page, text: string, expected: string | RegExp) {
  await page.keyboard.press("ControlOrMeta+k");
  await page.getByRole("dialog").getByLabel("Search").fill(text);
  await expect(page.getByRole("dialog").getByRole("button").first()).toContainText(expected);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog")).toBeHidden();
}

type Fixtures = {
  api: Api;
  /** Signs in and opens a path under `/dashboard`. Defaults to the admin and the overview. */
  visit: (path?: string, caller?: Caller) => Promise<void>;
  /** Returns the number of mouse clicks so far in this test. */
  clicks: () => number;
};

export const test = base.extend<Fixtures, { node: Node }>({
  node: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the needed fixtures from this pattern.
    ({}, use) => withNode({ args: ["--demo"], variables: {}, readyText: "The demo is running." }, use),
    { scope: "worker", timeout: 180_000 },
  ],
  api: async ({ node, request }, use) => use(new Api(node, request)),
  // Any test that visits a page fails if the page throws or violates the content security policy.
  visit: async ({ node, context, page }, use) => {
    const pageErrors: string[] = [];
    context.on("weberror", (event) => pageErrors.push(event.error().stack ?? event.error().message));
    context.on("console", (message) => {
      if (/Content Security Policy/.test(message.text())) pageErrors.push(message.text());
    });
    await use(async (path = "/", caller = "admin") => {
      await signIn(page, node, caller);
      await page.goto(`${node.url}/dashboard${path}`);
      await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
    });
    // Pages poll, so a route handler may be running. Closing the browser context would make it throw.
    await page.unrouteAll({ behavior: "ignoreErrors" });
    expect(pageErrors).toEqual([]);
  },
  clicks: async ({ page }, use) => {
    let count = 0;
    await page.exposeFunction("countClick", () => count++);
    await page.addInitScript("addEventListener('mousedown', () => countClick(), true)");
    await use(() => count);
  },
});

/** Like `test`, on a node without demo data whose clock `advanceClock` moves by some seconds. */
export const testWithClock = test.extend<{ advanceClock: (seconds: number) => void }, { clockFile: string }>({
  clockFile: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the needed fixtures from this pattern.
    async ({}, use) => {
      const directory = mkdtempSync(join(tmpdir(), "authrai-clock-"));
      const file = join(directory, "clock");
      writeFileSync(file, "0");
      await use(file);
      rmSync(directory, { recursive: true });
    },
    { scope: "worker" },
  ],
  node: [
    ({ clockFile }, use) =>
      withNode({ args: [], variables: { AUTHRAI_TEST_CLOCK_FILE: clockFile }, readyText: "Register an agent" }, use),
    { scope: "worker" },
  ],
  advanceClock: ({ clockFile }, use) =>
    use((seconds) => {
      // The node must never see a partly written file.
      writeFileSync(`${clockFile}.next`, String(Number(readFileSync(clockFile, "utf8")) + seconds * 1000));
      renameSync(`${clockFile}.next`, clockFile);
    }),
});

export { expect };
