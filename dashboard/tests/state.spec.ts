// The dashboard stays accurate: about its environment and its figures, and when the node freezes or the browser's
// clock is wrong.

import { expect, test } from "./node";

const DAY_MS = 86_400_000;

test("test mode shows on the page, in dialogs and in the tab's title", async ({ page, visit }) => {
  const banner = page.getByRole("complementary", { name: "Test mode" });
  await visit("/policies?env=test");
  await page.getByRole("link", { name: "Agents" }).click();
  await expect(page).toHaveTitle("[Test] Agents · AuthRAI");
  await expect(banner).toBeInViewport();
  await page.getByRole("button", { name: "New agent" }).first().click();
  await expect(page.getByRole("dialog").getByText("Test mode")).toBeInViewport();
  await page.keyboard.press("Escape");
  await banner.getByRole("link", { name: "Switch to live" }).click();
  await expect(page).toHaveTitle("Agents · AuthRAI");
  await page.getByRole("button", { name: "New agent" }).first().click();
  await expect(page.getByRole("dialog")).toBeVisible();
  await expect(page.getByText("Test mode")).toHaveCount(0);
});

test("a frozen node is not shown as ready", async ({ page, node, visit }) => {
  await visit("/agents");
  await expect(page.getByText(/^Node ready/)).toBeVisible();
  process.kill(node.pid, "SIGSTOP");
  try {
    await expect(page.getByText("Node not ready")).toHaveAttribute("title", /did not respond in time/);
  } finally {
    process.kill(node.pid, "SIGCONT");
  }
  await expect(page.getByText(/^Node ready/)).toBeVisible();
});

for (const days of [-3, 3]) {
  test(`times come from the server when the browser is ${days} days off`, async ({ page, api, visit }) => {
    const agent = await api.post("/agents", { name: `skewed${days}`, owner: "tests" });
    await page.clock.setSystemTime(Date.now() + days * DAY_MS);
    await visit(`/agents/${agent.id}`);
    await expect(page.locator("main time").first()).toHaveText(/just now|(s|min) ago/);
    await page.getByRole("button", { name: "Revoke…" }).click();
    // The button moves when the counts arrive.
    await expect(page.getByRole("dialog")).toContainText(/0 active tokens.*0 grants/);
    await page.getByRole("button", { name: "Revoke agent" }).click();
    const shown = await page.getByRole("dialog").getByRole("status").locator("time").getAttribute("datetime");
    expect(Math.abs(Date.parse(`${shown}`) - Date.parse(agent.created_at))).toBeLessThan(DAY_MS);
  });
}
