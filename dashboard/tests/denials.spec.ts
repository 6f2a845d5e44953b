// A hijacked agent is visible on the overview.

import { expect, region, test } from "./node";

test("out-of-scope requests and wrong secrets are flagged on the overview", async ({ page, api, visit }) => {
  const agent = await api.post("/agents", { name: "prowler", owner: "night", allowed_scope: ["door.knock"] });
  for (let n = 0; n < 20; n++)
    await expect(api.post("/tokens", { agent_id: agent.id, scope: ["door.open"] })).rejects.toThrow();
  await visit();
  const body = new URLSearchParams({ grant_type: "client_credentials", client_id: agent.id, client_secret: "guess" });
  expect((await fetch(new URL("/oauth/token", page.url()), { method: "POST", body })).status).toBe(401);
  await page.reload();
  const attention = region(page, "Needs attention");
  await expect(attention).toContainText(/prowler was denied 20 tokens.*not allowed to have/);
  await expect(attention).toContainText("A wrong secret or signature was sent for prowler 1 time");
  await attention.getByRole("link", { name: "prowler" }).first().click();
  await expect(region(page, "Tokens requested")).toContainText("20 denied");
  await expect(region(page, "About")).toContainText("1 attempt in 24 hours");
});
