// Every page of the dashboard, as a person uses it: by role and label.

import { readFileSync } from "node:fs";
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { expect, type Node, test } from "./node";

async function signIn(page: Page, node: Node, key = node.key) {
  const errors: string[] = [];
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  await page.goto(`${node.url}/dashboard`);
  await page.getByLabel("API key or operator key").fill(key);
  await page.getByRole("button", { name: "Sign in" }).click();
  await expect(page.getByRole("navigation", { name: "Pages" })).toBeVisible();
  // The first request of a browser without a session is refused, as it should be.
  errors.length = 0;
  return errors;
}

/** Opens a page by its entry in the navigation. */
async function open(page: Page, title: string) {
  await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: title, exact: true }).click();
  await expect(page.getByRole("heading", { name: title, level: 1 })).toBeVisible();
}

/** Confirms the open question. */
async function confirm(page: Page, name: string) {
  await page.getByRole("alertdialog").getByRole("button", { name, exact: true }).click();
  await expect(page.getByRole("alertdialog")).toBeHidden();
}

test("a wrong key is refused with the reason", async ({ page, node }) => {
  await page.goto(`${node.url}/dashboard`);
  await page.getByLabel("API key or operator key").fill("hunter2");
  await page.getByRole("button", { name: "Sign in" }).click();
  await expect(page.getByRole("alert")).toContainText("not a complete key");
});

test("an agent gets a token, and loses it everywhere when it is revoked", async ({ page, node }) => {
  await signIn(page, node);
  await open(page, "Agents");
  await page.getByRole("button", { name: "Register agent" }).click();
  await page.getByLabel("Name", { exact: true }).fill("crawler");
  await page.getByLabel("Owner").fill("search");
  await page.getByRole("button", { name: "Register", exact: true }).click();
  await expect(page.getByText("sk_live_")).toBeVisible();
  const row = page.getByRole("row", { name: /crawler/ });
  const agent = (await row.textContent())?.match(/agent_[0-9a-z]{26}/)?.[0] ?? "";

  await open(page, "Tokens");
  await page.getByRole("button", { name: "Issue token" }).click();
  await page.getByLabel("Agent id").last().fill(agent);
  await page.getByLabel("Scopes").fill("db.read files.*");
  await page.getByRole("button", { name: "Issue", exact: true }).click();
  const token = (await page.getByText(/^rai_live_/).textContent()) ?? "";

  const verify = async (expected: string) => {
    await page.getByRole("button", { name: "Verify token" }).click();
    await page.getByLabel("Token", { exact: true }).fill(token);
    await page.getByRole("button", { name: "Verify", exact: true }).click();
    await expect(page.getByText(expected)).toBeVisible();
    await page.keyboard.press("Escape");
  };
  await verify("The token is valid.");
  await open(page, "Agents");
  await page.getByRole("button", { name: "Revoke crawler" }).click();
  await confirm(page, "Revoke");
  await expect(page.getByText(/No node has accepted them since \d+ ms/)).toBeVisible();
  await open(page, "Tokens");
  await verify("Not valid: agent_revoked");
});

test("approvals can be answered by keyboard alone", async ({ page, node, api }) => {
  const rules = [{ effect: "require_approval", scopes: ["prod.*"] }];
  await api.post("/policies", { name: "prod needs a person", rules });
  const agent = await api.post("/agents", { name: "deployer", owner: "platform" });
  for (const intent of ["first", "second"]) {
    await api.post("/tokens", { agent_id: agent.id, scope: ["prod.deploy"], intent });
  }
  // The key that requested a token cannot approve it.
  const approver = await api.post("/api-keys", { name: "approver", environment: "live" });
  await signIn(page, node, approver.key);
  await open(page, "Approvals");
  const queue = page.getByRole("list", { name: "Waiting requests" });
  await expect(queue.getByRole("listitem")).toHaveCount(2);
  await expect(queue.getByRole("listitem").first()).toContainText("prod.deploy");
  await queue.getByRole("listitem").first().focus();
  await page.keyboard.press("j");
  await expect(queue.getByRole("listitem").last()).toBeFocused();
  await page.keyboard.press("d");
  await expect(queue.getByRole("listitem")).toHaveCount(1);
  await queue.getByRole("listitem").focus();
  await page.keyboard.press("a");
  await expect(page.getByText("No request waits for an answer.")).toBeVisible();
  await expect(page.getByRole("row", { name: /approved/ })).toBeVisible();
});

test("an agent can neither reverse text nor move the facts away from the buttons", async ({ page, node, api }) => {
  await api.post("/policies", { name: "payments", rules: [{ effect: "require_approval", scopes: ["payments.*"] }] });
  const agent = await api.post("/agents", { name: "a\u202Eb", owner: "c\u200Bd" });
  const intent = `${"\n".repeat(120)}\u202Edocs.read`;
  const asked = await api.post("/tokens", {
    agent_id: agent.id,
    scope: ["payments.*"],
    intent,
    target_service: "b\u0430nk",
  });
  const disguised = await api.post("/tokens", {
    agent_id: agent.id,
    scope: ["payments.*"],
    target_service: "https://docs.example@bank.example/",
  });
  await signIn(page, node);
  await open(page, "Approvals");
  await expect(page.getByText("https://bank.example/", { exact: true })).toBeVisible();
  await api.post(`/approvals/${disguised.approval_id}/deny`, {});
  const request = page
    .getByRole("listitem", { name: String.raw`Request of a\u{202e}b` })
    .filter({ hasText: "docs.read" });
  await expect(request.getByRole("blockquote")).toContainText(String.raw`\n\u{202e}docs.read`);
  await expect(request.getByRole("definition").last()).toHaveText("payments.*");
  await expect(request).toContainText(String.raw`b\u{430}nk`);
  await api.post(`/approvals/${asked.approval_id}/deny`, { reason: "too\u202Ewide" });
  await page.reload();
  await expect(page.getByRole("cell", { name: String.raw`too\u{202e}wide` })).toBeVisible();
  for (const title of ["Agents", "Audit log"]) {
    await open(page, title);
    await expect(page.getByRole("table")).toContainText(String.raw`a\u{202e}b`);
    expect(await page.locator("body").textContent()).not.toMatch(/[\u202E\u200B]/);
  }
});

test("a request that has just moved under the pointer cannot be approved", async ({ page, node, api }) => {
  await api.post("/policies", { name: "moves", rules: [{ effect: "require_approval", scopes: ["moves"] }] });
  const agent = await api.post("/agents", { name: "mover", owner: "tests" });
  const ask = (intent: string) => api.post("/tokens", { agent_id: agent.id, scope: ["moves"], intent });
  const [first, second] = [await ask("harmless"), await ask("harmful")];
  await page.clock.install();
  await signIn(page, node);
  await open(page, "Approvals");
  const card = (hasText: string) => page.getByRole("listitem").filter({ hasText });
  const approve = card("harmful").getByRole("button", { name: "Approve", exact: true });
  await expect(approve).toBeEnabled();
  await page.clock.pauseAt((await page.evaluate(() => Date.now())) + 60_000);
  await api.post(`/approvals/${first.approval_id}/deny`, {});
  await expect(async () => {
    await page.clock.runFor(200);
    expect(await card("harmless").count()).toBe(0);
  }).toPass({ intervals: [50] });
  await expect(approve).toBeDisabled();
  await page.clock.resume();
  await expect(approve).toBeEnabled();
  await api.post(`/approvals/${second.approval_id}/deny`, {});
});

test("a verdict belongs to the input that was verified", async ({ page, node }) => {
  await signIn(page, node);
  await open(page, "Tokens");
  const verdict = page.getByText("Not valid: malformed");
  for (const field of ["Token", "Required scopes"]) {
    await page.getByRole("button", { name: "Verify token" }).click();
    await expect(verdict).toBeHidden();
    await page.getByLabel("Token", { exact: true }).fill("one");
    await page.getByRole("button", { name: "Verify", exact: true }).click();
    await expect(verdict).toBeVisible();
    await page.getByLabel(field, { exact: true }).fill("another");
    await expect(verdict).toBeHidden();
    await page.keyboard.press("Escape");
  }
});

test("the overview shows a count that the node has refused as unknown", async ({ page, node }) => {
  const problem = { status: 429, title: "Too many requests", detail: "Wait a second." };
  await page.route(/\/v1\/audit\?.*token\.denied/, (route) => route.fulfill({ status: 429, json: problem }));
  await signIn(page, node);
  await expect(page.getByRole("alert")).toContainText("Wait a second.");
  await expect(page.getByRole("img", { name: /^\d+ tokens issued/ })).toBeVisible();
  await expect(page.getByRole("img", { name: /^unknown tokens denied/ })).toBeVisible();
  await page.unrouteAll();
  await expect(page.getByRole("img", { name: /^\d+ tokens denied/ })).toBeVisible();
});

test("a policy is written, simulated and switched off", async ({ page, node, api }) => {
  const agent = await api.post("/agents", { name: "reporter", owner: "finance" });
  await signIn(page, node);
  await open(page, "Policies");
  await page.getByRole("button", { name: "Create policy" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("no writes");
  await dialog.getByLabel("Rules").fill('[{"effect": "never"}]');
  await expect(dialog.getByText("rule 1: effect must be one of")).toBeVisible();
  await dialog.getByLabel("Rules").fill('[{"effect": "deny", "scopes": ["ledger.write"]}]');
  await dialog.getByLabel("Agent id").fill(agent.id ?? "");
  await dialog.getByLabel("Scopes").fill("ledger.write");
  await dialog.getByRole("button", { name: "Simulate" }).click();
  await expect(dialog.getByRole("status")).toContainText("no writes, rule 1: deny");
  await dialog.getByLabel("Priority").fill("7");
  await expect(dialog.getByRole("status")).toBeEmpty();
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(dialog).toBeHidden();

  const simulator = page.getByRole("region", { name: "Simulator" });
  await simulator.getByLabel("Agent id").fill(agent.id ?? "");
  await simulator.getByLabel("Scopes").fill("ledger.write");
  await simulator.getByRole("button", { name: "Simulate" }).click();
  await expect(simulator.getByRole("status")).toContainText("deny");
  await simulator.getByLabel("Target service").fill("ledger");
  await expect(simulator.getByRole("status")).toBeEmpty();
  const active = page.getByRole("switch", { name: "no writes is active" });
  await active.click();
  await expect(active).not.toBeChecked();
  await simulator.getByRole("button", { name: "Simulate" }).click();
  await expect(simulator.getByRole("status")).toContainText("allow");
});

test("an export of the audit log is checked in the browser", async ({ page, node }) => {
  await signIn(page, node);
  await open(page, "Audit log");
  await page.getByRole("button", { name: "Verify chain" }).click();
  await expect(page.getByText(/The chain is intact/)).toBeVisible();
  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Export JSON" }).click();
  const path = await (await download).path();
  await page.getByLabel("A JSON export without filters").setInputFiles(path);
  await expect(page.getByText(/is intact and has all/)).toBeVisible();
  await page.getByLabel("A known head").fill("a".repeat(64));
  await expect(page.getByText(/ends before the given head/)).toBeVisible();
  await page.getByLabel("A known head").fill("");
  const whole = readFileSync(path, "utf8");
  for (const [text, verdict] of [
    [whole.replace('"at":"2', '"at":"1'), /is not intact/],
    [JSON.stringify(JSON.parse(whole).slice(0, -1)), /is incomplete/],
    [readFileSync(new URL("../../tests/vectors/audit/whole.json", import.meta.url), "utf8"), /does not match the log/],
    ["[]", /is incomplete: it has only the first 0 /],
  ] as const) {
    const file = { name: "changed.json", mimeType: "application/json", buffer: Buffer.from(text) };
    await page.getByLabel("A JSON export without filters").setInputFiles(file);
    await expect(page.getByText(verdict)).toBeVisible();
  }
});

test("forms and buttons can be copied as curl", async ({ page, node, api }) => {
  await api.post("/agents", { name: "lister", owner: "search" });
  await signIn(page, node);
  await open(page, "Agents");
  await page
    .getByRole("row", { name: /lister/ })
    .getByRole("button", { name: "Copy as curl" })
    .click();
  await expect(page.getByText("Copied")).toBeVisible();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toContain(`-d '{"status":"paused"}'`);
  await open(page, "Domains");
  await page.getByRole("button", { name: "Add domain" }).click();
  await page.getByLabel("Domain", { exact: true }).fill("acme.example");
  await page.getByRole("button", { name: "Copy as curl" }).click();
  await expect(page.getByText("Copied")).toBeVisible();
  const command = await page.evaluate(() => navigator.clipboard.readText());
  expect(command).toContain(`curl -X POST '${node.url}/v1/domains'`);
  expect(command).toContain(`-d '{"domain":"acme.example"}'`);
});

const PAGES = {
  api_key: [
    "Overview",
    "Agents",
    "Tokens",
    "Policies",
    "Approvals",
    "Audit log",
    "API keys",
    "Webhooks",
    "Domains",
    "Billing",
  ],
  operator_key: ["Cluster", "Organisations", "Audit log"],
};

for (const scheme of ["light", "dark"] as const) {
  test(`every page is accessible and fits a phone, in the ${scheme} theme`, async ({ page, node }) => {
    await page.emulateMedia({ colorScheme: scheme });
    for (const [kind, titles] of Object.entries(PAGES)) {
      await page.context().clearCookies();
      const errors = await signIn(page, node, kind === "api_key" ? node.key : node.operatorKey);
      for (const title of titles) {
        await open(page, title);
        await expect(page.getByText("Loading…")).toHaveCount(0);
        await page.screenshot({ path: `../target/dashboard/${scheme}-${title.replace(" ", "-")}.png`, fullPage: true });
        const { violations } = await new AxeBuilder({ page }).analyze();
        const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
        expect(serious.map(({ id, nodes }) => `${title}: ${id} ${nodes[0]?.html}`)).toEqual([]);
        await page.setViewportSize({ width: 380, height: 800 });
        const excess = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
        expect(excess, `${title} is too wide for a phone`).toBeLessThanOrEqual(0);
        await page.setViewportSize({ width: 1280, height: 800 });
      }
      expect(errors).toEqual([]);
    }
  });
}

test("a page says which permission is missing", async ({ page, node, api }) => {
  const key = await api.post("/api-keys", { name: "narrow", environment: "live", permissions: ["agents:read"] });
  await signIn(page, node, key.key);
  await open(page, "Tokens");
  await expect(page.getByText("Your key cannot see this")).toBeVisible();
  await expect(page.getByText(/tokens:read/)).toBeVisible();
});
