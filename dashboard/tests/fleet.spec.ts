// Many agents: searching, sorting, paging, bulk actions, and telling namesakes apart.

import type { Page } from "@playwright/test";
import { type Api, expect, openTab, region, test } from "./node";

/** More than one request can list. */
const WORKERS = 110;
const worker = (n: number) => `x-worker-${String(n).padStart(4, "0")}`;

/** Creates an organization with two agents named `mailer`, and `workers` agents that Data Science owns. */
async function fleet(root: Api, workers: number) {
  const key = await root.newOrganization("Fleet", undefined, "unlimited");
  const api = root.as(key);
  const create = (name: string, owner: string) => api.post("/agents", { name, owner });
  const mailers = await Promise.all([create("mailer", "sales"), create("mailer", "support")]);
  const all = await Promise.all(Array.from({ length: workers }, (_, n) => create(worker(n), "Data Science")));
  const countOf = async (status: string) => (await api.get(`/agents?status=${status}`)).total;
  return { key, api, mailers, workers: all, countOf };
}

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const rows = (page: Page) => page.locator("tbody tr");

async function selectAll(page: Page, agents: number) {
  await expect(page.getByText(`Page 1 · ${agents} agents`)).toBeVisible();
  await page.getByLabel("Select the agents on this page").click();
  await button(page, `Select all ${agents} agents`).click();
}

test("Pause all of one owner's agents.", async ({ page, api, visit, clicks }) => {
  const { key, countOf } = await fleet(api, WORKERS);
  await visit("/agents", { key });
  await page.getByRole("textbox", { name: "Owner" }).click();
  await page.keyboard.type("data science");
  await selectAll(page, WORKERS);
  await button(page, "Pause…").click();
  await button(page, `Pause ${WORKERS} agents`).click();
  await expect(page.getByRole("dialog")).toContainText(`Paused ${WORKERS} agents.In effect on every node`);
  expect([await countOf("paused"), await countOf("active"), clicks()]).toEqual([WORKERS, 2, 5]);
  await expect(region(page, "Selection")).toBeHidden();
});

test("a bulk action affects only the selected rows that need it", async ({ page, api: root, visit }) => {
  const { key, api, mailers, workers, countOf } = await fleet(root, 1);
  for (const { id } of [...mailers, ...workers]) await api.post("/tokens", { agent_id: id, scope: ["mail.send"] });
  for (const { id } of [mailers[0], ...workers]) await api.send("PATCH", `/agents/${id}`, { status: "paused" });
  await visit("/agents", { key });
  for (const [verb, label, report] of [
    ["Resume…", "Resume 1 agent", "Resumed 1 agent."],
    ["Revoke tokens…", "Revoke the tokens of 2 agents", "Revoked the tokens of 2 agents."],
  ] as const) {
    for (const { id } of mailers) await page.getByLabel(`Select mailer (…${id.slice(-5)})`).click();
    await button(page, verb).click();
    await button(page, label).click();
    await expect(page.getByRole("dialog")).toContainText(report);
    await button(page, "Done").click();
  }
  expect(await countOf("paused")).toBe(1);
  expect((await api.get("/tokens")).data).toMatchObject([{ agent_id: workers[0].id }]);
});

test("a bulk action spares exceptions, can be stopped, waits out a 429, and retries only what is left", async ({
  page,
  api,
  visit,
}) => {
  const { key, countOf } = await fleet(api, 30);
  const dialog = page.getByRole("dialog");
  const sent: string[] = [];
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route("**/v1/agents/*", async (route) => {
    const position = sent.push(route.request().url());
    await released;
    if (position !== 1 && position !== 5) return route.continue();
    const status = position === 1 ? 503 : 429;
    return route.fulfill({ status, json: { status, detail: "The node is busy." }, headers: { "Retry-After": "1" } });
  });
  await visit("/agents?q=worker", { key });
  await selectAll(page, 30);
  await rows(page).first().getByRole("checkbox").click();
  await button(page, "Revoke…").click();
  await expect(button(page, "Revoke 29 agents")).toBeDisabled();
  await dialog.getByLabel("Type 29 to confirm").fill("29");
  await button(page, "Revoke 29 agents").click();
  await expect.poll(() => sent.length).toBe(4);
  await page.keyboard.press("Escape");
  await button(page, "Stop").click();
  release();
  await expect(dialog).toContainText(/Revoked 3 agents.*Failed for 1 agentThe node is busy.x-worker.*25 agents left/);
  expect(await countOf("revoked")).toBe(3);

  await button(page, "Continue with 26 agents").click();
  await expect(dialog).toContainText("Revoked 29 agents.");
  expect([await countOf("revoked"), sent.length]).toEqual([29, 31]);
});

test("Back returns to the same filter, order, page and scroll position, and a new filter starts over", async ({
  page,
  api,
  visit,
}) => {
  const { key } = await fleet(api, 50);
  await visit("/agents?owner=Data+Science", { key });
  await button(page, "Agent").click();
  await expect(rows(page).first()).toContainText(worker(0));
  await button(page, "Agent").click();
  await expect(rows(page).first()).toContainText(worker(49));
  await button(page, "Next").click();
  const last = page.getByRole("link", { name: worker(0) });
  await last.scrollIntoViewIfNeeded();
  const scrolled = await page.evaluate("scrollY");
  expect(scrolled).toBeGreaterThan(0);
  await last.click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(worker(0));
  await page.goBack();
  await expect(rows(page).first()).toContainText(worker(24));
  await expect.poll(() => page.evaluate("scrollY")).toBe(scrolled);

  await rows(page).last().getByRole("checkbox").click();
  await page.getByLabel("Search agents").fill("0049 WORKER");
  await expect(rows(page)).toHaveText([/x-worker-0049/]);
  await page.getByLabel("Search agents").fill("");
  await expect(page.getByText("Page 1 · 50 agents")).toBeVisible();
  await button(page, "Next").click();
  await expect(rows(page).last()).toContainText(worker(0));
  await expect(region(page, "Selection")).toBeHidden();
});

test("the inbox filters, and namesakes differ in rows, pickers, search and sentences", async ({
  page,
  api: root,
  visit,
}) => {
  const { key, api, mailers, workers } = await fleet(root, 24);
  await api.post("/policies", { name: "Ask a person", rules: [{ effect: "require_approval" }] });
  const ask = ({ id }: { id: string }) => api.post("/tokens", { agent_id: id, scope: ["mail.send"] });
  await Promise.all(workers.map(ask));
  for (const mailer of mailers) await ask(mailer);
  const [sales = "", support = ""] = mailers.map(({ id, owner }) => `mailer (${owner} · …${id.slice(-5)})`);
  const requests = page.getByRole("region", { name: "Pending requests" }).getByRole("listitem");
  await visit("/approvals?tab=pending", { key });
  await expect(requests).toHaveCount(26);
  await expect(requests).toContainText([sales, support]);

  const picker = page.getByPlaceholder("Agent", { exact: true });
  await picker.fill("mailer");
  await page.getByRole("option", { name: "mailer support" }).click();
  await expect(picker).toHaveValue(support);
  await expect(requests).toHaveCount(1);
  await expect(page.getByRole("article")).toContainText(support);

  await openTab(page, "Activity", "Audit log");
  for (const name of [sales, support]) await expect(page.getByRole("main")).toContainText(name);
  await page.getByRole("link", { name: "Policies" }).click();
  await page.getByLabel("Search policies").fill("PERSON ask");
  await expect(page).toHaveURL(/q=PERSON/);
  await expect(rows(page)).toHaveCount(1);
  await page.keyboard.press("ControlOrMeta+k");
  await page.getByRole("dialog").getByLabel("Search").fill("mailer");
  for (const { id } of mailers) await expect(page.getByRole("dialog")).toContainText(`mailer (…${id.slice(-5)})`);
});
