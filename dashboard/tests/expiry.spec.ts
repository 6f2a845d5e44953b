// What pages show once time has passed. These tests have their own node, because they advance its clock.

import { expect, find, testWithClock as test } from "./node";

test("a token's page outlasts the token", async ({ page, api, visit, advanceClock }) => {
  const agent = await api.post("/agents", { name: "brief", owner: "tests" });
  const { token, token_id } = await api.post("/tokens", { agent_id: agent.id, scope: ["notes.read"] });
  await visit("/", "key");
  await find(page, token, "brief");
  const main = page.getByRole("main");
  await expect(main.getByText("valid", { exact: true })).toBeVisible();

  // A minute after a token expires, only the audit log has it.
  advanceClock(600);
  await expect.poll(async () => (await api.get(`/search?kind=token&q=${token_id}`)).data).toEqual([]);
  await page.reload();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Token for brief");
  await expect(main.getByRole("note")).toContainText("It has expired or was revoked");
});
