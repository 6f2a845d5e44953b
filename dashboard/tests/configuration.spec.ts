// Exporting, planning and applying the configuration.

import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { expect, fillCode, region, test } from "./node";

const open = (page: Page, text: string) =>
  page.getByLabel("File").setInputFiles({ name: "authrai.yaml", mimeType: "text/yaml", buffer: Buffer.from(text) });

const DOCUMENT = `agents:
  - name: mailer
    owner: marketing
    description: Sends mail
policies:
  - name: No mail
    rules:
      - {effect: deny, scopes: [mail.send]}
      - {effect: deny, owners: [marketting]}
`;

test("an export plans no changes, and a file is checked, replayed and applied", async ({ page, api: root, visit }) => {
  const key = await root.newOrganization("Gitops");
  const api = root.as(key);
  const mailer = await api.post("/agents", { name: "mailer", owner: "sales", description: "Sends mail" });
  const stray = await api.post("/agents", { name: "stray", owner: "sales" });
  await api.post("/tokens", { agent_id: mailer.id, scope: ["mail.send"] });
  await api.post("/configuration/apply", { configuration: await api.get("/configuration") });
  await visit("/configuration", { key });
  const [plan, apply] = [region(page, "Plan"), page.getByRole("button", { name: "Apply…" })];
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Download" }).click(),
  ]);
  const exported = readFileSync(await file.path(), "utf8");
  expect(exported).toContain("- name: mailer\n    owner: sales\n    description: Sends mail");
  await open(page, exported);
  await expect(plan).toContainText("No changes.");
  await expect(apply).toBeDisabled();

  await open(page, DOCUMENT.replace("effect: deny, owners", "effect: forbid, owners"));
  await expect(plan.getByRole("alert").getByRole("listitem")).toHaveText([/effect.*Line 9$/]);
  await open(page, DOCUMENT);
  await expect(plan.getByRole("status")).toHaveText(/1 to create, 1 to update\. Pruning would delete 1 object/);
  await expect(plan.getByRole("deletion")).toHaveText("owner: sales");
  await expect(plan.getByRole("listitem").filter({ hasText: "matches no agent" })).toHaveText(
    /warning.*marketting.*Line 9$/,
  );
  await expect(region(page, "What this would have changed")).toContainText("1 of 1 request would have been denied");

  await page.getByRole("checkbox", { name: "Prune" }).check();
  await apply.click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("listitem").first()).toHaveText(/revoke.*stray/);
  await dialog.getByRole("button", { name: "Apply changes" }).click();
  await expect(dialog.getByRole("status")).toContainText("1 created, 1 updated, 1 deleted");
  expect(await api.get(`/agents/${stray.id}`)).toMatchObject({ status: "revoked" });
  await dialog.getByRole("button", { name: "Done" }).click();
  await expect(plan).toContainText("No changes.");
});

test("a manual change is undone only after choosing to overwrite it", async ({ page, api: root, visit }) => {
  const key = await root.newOrganization("Responders");
  const api = root.as(key);
  const mailer = await api.post("/agents", { name: "mailer", owner: "sales" });
  await api.send("PATCH", `/agents/${mailer.id}`, { owner: "quarantine" });

  await visit("/configuration?only=agents", { key });
  await open(page, "agents: [{name: mailer, owner: sales}]");
  const apply = page.getByRole("button", { name: "Apply…" });
  await expect(region(page, "Plan")).toContainText("applying would change owner");
  await expect(apply).toBeDisabled();

  await page.getByRole("button", { name: "Overwrite" }).click();
  await apply.click();
  await page.getByRole("button", { name: "Apply changes" }).click();
  await expect.poll(async () => (await api.get(`/agents/${mailer.id}`)).owner).toBe("sales");
});

test("applying never does more than the plan showed", async ({ page, api: root, visit }) => {
  const key = await root.newOrganization("Racers");
  const api = root.as(key);
  await api.post("/configuration/apply", { configuration: { agents: [{ name: "old", owner: "sales" }] } });
  await visit("/configuration?only=agents", { key });
  await fillCode(page.getByRole("textbox", { name: "Document" }), "agents: []");
  await page.getByRole("checkbox", { name: "Prune" }).check();
  await page.getByRole("button", { name: "Apply…" }).click();
  await api.post("/agents", { name: "new", owner: "sales" });
  await page.getByRole("button", { name: "Apply changes" }).click();
  await expect(page.getByRole("dialog").getByRole("alert")).toBeVisible();
  expect((await api.get("/agents?status=active")).total).toBe(2);
  await page.getByRole("button", { name: "Cancel" }).click();
  await expect(region(page, "Plan")).toContainText("2 to delete");
});

test("a reader sees only their sections, and can plan but not apply", { tag: "@nightly" }, async ({
  page,
  api,
  visit,
}) => {
  await visit("/configuration", { key: await api.newOrganization("Readers", ["policies:read"]) });
  const document = page.getByRole("textbox", { name: "Document" });
  await expect(document).toContainText("policies: []");
  await expect(document).not.toContainText("agents:");
  await fillCode(document, "policies: [{name: Lockdown, rules: [{effect: deny}]}]");
  await expect(region(page, "Plan").getByRole("note")).toContainText("It requires policies:write");
  await expect(page.getByRole("button", { name: "Apply…" })).toBeDisabled();
});
