// Links from the dashboard to the documentation.

import { existsSync } from "node:fs";
import type { Page } from "@playwright/test";
import { GUIDES } from "../src/ui/guides";
import { expect, test } from "./node";

/** Makes the dashboard behave as if it was built with this AUTHRAI_DOCS_URL. */
async function setDocsUrl(page: Page, url: string) {
  await page.addInitScript((content) => {
    // This fires after parsing, and before modules run.
    document.addEventListener("readystatechange", () => {
      document.querySelector("meta[name=docs-url]")?.setAttribute("content", content);
    });
  }, url);
}

test("every guide that the dashboard links to exists", () => {
  const missing = Object.keys(GUIDES).filter((guide) => !existsSync(`../docs/${guide}.md`));
  expect(missing).toEqual([]);
});

test("a page and its empty state link to guides on the site", async ({ page, visit }) => {
  await setDocsUrl(page, "https://docs.example.com/authrai");
  await page.route("**/v1/webhooks?*", (route) => route.fulfill({ json: { data: [], total: 0 } }));
  await visit("/webhooks");

  const inHeader = page.getByRole("link", { name: "Guide", exact: true });
  await expect(inHeader).toHaveAttribute("href", "https://docs.example.com/authrai/webhooks/");
  const inEmptyState = page.getByRole("link", { name: "Read the guide" });
  await expect(inEmptyState).toHaveAttribute("href", "https://docs.example.com/authrai/slack/");
});

test("a build without a site says where to read the guide", async ({ page, visit }) => {
  await setDocsUrl(page, "");
  await visit("/policies");
  await page.getByRole("button", { name: "Guide", exact: true }).click();

  const dialog = page.getByRole("dialog", { name: GUIDES.policies });
  await expect(dialog).toContainText("docs/policies.md");
  await expect(dialog).toContainText("scripts/docs serve");
});
