// Checks that apply to every page. Pages are discovered as a user would: through the sidebar, each list's first row,
// and tabs.

import AxeBuilder from "@axe-core/playwright";
import type { Locator, Page } from "@playwright/test";
import { seedWithName } from "./long-names";
import { type Caller, expect, region, test, top } from "./node";

/** Size budget for the first page, compressed. */
const FIRST_PAGE_MAX_BYTES = 300_000;

const sidebar = (page: Page) => page.getByRole("navigation", { name: "Pages" });
const sectionTabs = (page: Page) => page.locator(".section-tabs").getByRole("link");

async function untilLoaded(page: Page) {
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.getByRole("status", { name: /^Loading/ })).toHaveCount(0);
}

/** Follows a link and waits for its page. The link becomes the current one while the previous page still shows. */
async function follow(page: Page, link: Locator) {
  if (await link.getAttribute("aria-current")) return;
  const heading = page.getByRole("heading", { level: 1 });
  const previous = await heading.innerText();
  await link.click();
  await expect(heading).not.toHaveText(previous);
  await expect(link).toHaveAttribute("aria-current", "page");
  await untilLoaded(page);
}

const hrefs = (links: Locator) => links.evaluateAll((all: HTMLAnchorElement[]) => all.map(({ href }) => href));

/** Calls `check` on every page of every section, the detail page of its first row, and all their tabs. */
async function everyPage(page: Page, check: () => Promise<void>) {
  const main = page.getByRole("main");
  const checkTabs = async () => {
    for (let tab = 0; tab === 0 || tab < (await main.getByRole("tab").count()); tab++) {
      if (tab > 0) await main.getByRole("tab").nth(tab).click();
      if (tab > 0) await expect(main.getByRole("tab").nth(tab)).toHaveAttribute("aria-selected", "true");
      await untilLoaded(page);
      await test.step(page.url(), check);
    }
  };
  const targets = new Set(await hrefs(sidebar(page).getByRole("link")));
  expect(targets.size).toBeGreaterThan(1);
  for (const target of targets) {
    await page.goto(target);
    await untilLoaded(page);
    for (const sibling of await hrefs(sectionTabs(page))) targets.add(sibling);

    const [object] = await hrefs(main.locator(`a[href^="${new URL(target).pathname}/"]:is([href*="_"], .quiet)`));
    await checkTabs();
    if (!object) continue;
    await page.goto(object);
    await checkTabs();
  }
}

async function expectAccessibleAndFitting(page: Page) {
  const { violations } = await new AxeBuilder({ page })
    .options({ resultTypes: ["violations"] })
    .setLegacyMode()
    .analyze();
  expect.soft(violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)).toEqual([]);
  const size = page.viewportSize();
  await page.setViewportSize({ width: 380, height: 800 });
  await expect.poll(() => page.evaluate("document.documentElement.scrollWidth")).toBeLessThanOrEqual(380);
  if (size) await page.setViewportSize(size);
}

/** Normalizes a request URL to its path without IDs, plus its parameter names. */
function kindOf(url: string) {
  const { pathname, searchParams } = new URL(url);
  return `${pathname.replaceAll(/\w+_\w{26}/g, "id")}?${[...searchParams.keys()]}`;
}

/** Fails the kind of request named in the page's URL fragment. `page.route` would disable the cache. */
const FAILING = `{
  const [kindOf, failing, send] = [${kindOf}, location.hash.slice(1), fetch];
  fetch = async (request, ...rest) =>
    kindOf(request.url ?? new URL(request, location)) === failing ? new Response("Bad Gateway", { status: 502 }) : send(request, ...rest);
}`;

/** Returns everything the page has loaded since it opened. */
const loadedBy = (page: Page): Promise<PerformanceResourceTiming[]> =>
  page.evaluate("performance.getEntriesByType('resource').map((it) => it.toJSON())");

/** Returns the URLs of the page's API requests. */
async function requestsOf(page: Page) {
  const urls = (await loadedBy(page)).map(({ name }) => name);
  return urls.filter((url) => /\/v1\/|\/readyz/.test(url));
}

/** Name lookups depend on the order of other responses, so a reload may not make them. */
const NAME_LOOKUP = /^\/v1\/search\?q,limit$/;
/** The requests that every page makes. */
const SHELL_REQUESTS = /^\/(v1\/(session|me)\?|readyz|v1\/approvals\?decidable,limit,order$)/;

test.describe.configure({ timeout: 900_000 });

for (const [caller, colorScheme, tag] of [
  ["admin", "light", "@nightly"],
  ["operator", "dark", undefined],
] as const) {
  test(`every page for the ${caller} is accessible, fits a phone, and shows each failed request`, { tag }, async ({
    page,
    visit,
  }) => {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    await visit("/", caller);
    const failing = await page.context().newPage();
    await failing.addInitScript(FAILING);
    const shown = failing
      .getByText("status 502")
      .or(failing.getByTitle(/^Could not/))
      .first();

    // Fail each kind of request once per page. Do so right away, before a token on the page expires.
    const failed = new Set<string>();
    await everyPage(page, async () => {
      await expectAccessibleAndFitting(page);
      for (const kind of (await requestsOf(page)).map(kindOf)) {
        const key = SHELL_REQUESTS.test(kind) ? kind : `${new URL(page.url()).pathname} ${kind}`;
        if (failed.has(key) || NAME_LOOKUP.test(kind)) continue;
        failed.add(key);

        const address = `${page.url()}#${kind}`;
        await failing.goto(address);
        await expect.soft(shown, `the failure at ${address}`).toBeVisible();
        await failing.goto("about:blank");
      }
    });
  });
}

for (const [caller, landing] of [
  ["member", "Overview"],
  ["approver", "Overview"],
  ["auditor", "Overview"],
] satisfies [Caller, string][]) {
  test(`the ${caller} lands on "${landing}", and no sidebar page makes a rejected request`, async ({ page, visit }) => {
    await visit("/", caller);
    await expect(sidebar(page).getByRole("link", { name: landing })).toHaveAttribute("aria-current", "page");
    const rejected: string[] = [];
    page.on("response", (response) => response.status() >= 400 && rejected.push(response.url()));
    for (const link of await sidebar(page).getByRole("link").all()) {
      await follow(page, link);
      for (const tab of await sectionTabs(page).all()) {
        await follow(page, tab);
        await expect(link).toHaveAttribute("aria-current", "page");
      }
    }
    expect(rejected).toEqual([]);
  });
}

test("an admin's sidebar has eight entries", async ({ page, visit }) => {
  await visit();
  const titles = ["Overview", "Approvals", "Activity", "Agents", "Resources", "Policies", "People", "Settings"];
  await expect(sidebar(page).getByRole("link")).toContainText(titles);
  await expect(sidebar(page).getByRole("link")).toHaveCount(titles.length);
});

/** Leaves room for a full page of events. Cards on a phone may take three times as much. */
const HEIGHT_MAX = 3_600;

/** Describes whatever overflows the window or its box, and any text that is squeezed into a narrow column. */
function layoutFlaws() {
  const flaws = document.documentElement.scrollWidth > innerWidth ? ["the page scrolls sideways"] : [];
  for (const box of document.querySelectorAll(".table, .panel, .requested, .sidebar"))
    if (box.scrollWidth > box.clientWidth + 1)
      flaws.push(`overflows: ${box.className} ${box.textContent.slice(0, 40)}`);
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const range = document.createRange();
  while (texts.nextNode()) {
    range.selectNode(texts.currentNode);
    const [text, lines] = [range.toString(), range.getClientRects().length];
    const isHidden = texts.currentNode.parentElement?.closest(".mantine-VisuallyHidden-root");
    if (lines > 2 && text.length / lines < 9 && !isHidden) flaws.push(`${lines} lines: ${text.slice(0, 40)}`);
  }
  return [...new Set(flaws)];
}

for (const [spelling, name] of [
  ["with", "Quarterly revenue reconciliation for the wholesale business in Europe, the Middle East and Africa v2"],
  ["without", "QuarterlyRevenueReconciliation_".repeat(4).slice(0, 100)],
] as const) {
  test(`every page fits duplicate names of 100 characters ${spelling} spaces`, { tag: "@nightly" }, async ({
    page,
    api,
    visit,
  }) => {
    await visit("/", { key: await seedWithName(page, api, name) });
    await everyPage(page, async () => {
      for (const width of [380, 1_280]) {
        await page.setViewportSize({ width, height: 800 });
        const where = `${page.url()} at ${width} px`;
        expect.soft(await page.evaluate(layoutFlaws), where).toEqual([]);
        const height = await page.evaluate(() => document.documentElement.scrollHeight);
        expect.soft(height, where).toBeLessThan(width === 380 ? 3 * HEIGHT_MAX : HEIGHT_MAX);
      }
    });
  });
}

test("the first page is small and loads only from the node", async ({ page, node, visit }) => {
  await visit();
  await untilLoaded(page);
  await expect(page.getByRole("region", { name: "Calls" }).getByRole("img", { name: /calls allowed/ })).toBeVisible();
  const loaded = await loadedBy(page);
  expect(loaded.filter(({ name }) => !name.startsWith(node.url))).toEqual([]);
  const files = loaded.filter(({ name }) => name.includes("/dashboard/"));
  expect(files.reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0)).toBeLessThan(FIRST_PAGE_MAX_BYTES);
});

test("the overview finds the one expiring key among 1,000", async ({ page, api, visit }) => {
  const [key] = (await api.get("/api-keys")).data;
  const expiring = { ...key, name: "Oldest", enabled: true, expires_at: new Date(Date.now() + 86_400_000) };
  await page.route("**/v1/api-keys?*", (route) => {
    const next = Number(new URL(route.request().url()).searchParams.get("starting_after")) + 1;
    const data = Array(100).fill({ ...key, expires_at: null });
    return route.fulfill({
      json: next < 10 ? { data, next_starting_after: String(next) } : { data: data.with(99, expiring) },
    });
  });
  await visit();
  await expect(region(page, "Needs attention")).toContainText("The API key Oldest expires");
});

test("on a phone, an object's facts come before its history", async ({ page, api, visit }) => {
  await page.setViewportSize({ width: 380, height: 800 });
  await visit(`/people/${(await api.get("/people")).data[0].id}`);
  expect(await top(region(page, "About"))).toBeLessThan(await top(region(page, "History")));
});

test("a wrong key is rejected with a reason, and the right one opens the requested page", async ({ page, node }) => {
  await page.goto(`${node.url}/dashboard/policies`);
  const [field, button] = [page.getByLabel("API key or operator key"), page.getByRole("button", { name: "Sign in" })];
  await field.fill("hunter2");
  await button.click();
  await expect(page.getByRole("alert")).toContainText("not a complete key");
  await field.fill(node.key);
  await button.click();
  await expect(page.getByRole("heading", { name: "Policies", level: 1 })).toBeVisible();
});

test("a rate-limited page retries its requests instead of showing an error", async ({ page, visit }) => {
  const problem = { status: 429, code: "rate_limited", detail: "Too many requests." };
  await page.route("**/v1/policies?*", (route) => route.fulfill({ status: 429, json: problem }), { times: 1 });
  await visit("/policies");
  await expect(page.getByRole("main").locator('a[href*="/policies/pol_"]').first()).toBeVisible({ timeout: 10_000 });
  await expect(page.getByText(problem.detail)).toHaveCount(0);
});
