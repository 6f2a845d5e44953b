// Runs the tests in the locally installed Chromium.

import { execFileSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

const chromium = process.env.CHROMIUM ?? execFileSync("which", ["chromium"], { encoding: "utf8" }).trim();

export default defineConfig({
  testDir: "tests",
  outputDir: "../target/dashboard",
  workers: 1,
  timeout: 120_000,
  expect: { timeout: 20_000 },
  // scripts/test lists the failures in this report.
  reporter: [["line"], ["junit", { outputFile: "../target/playwright.xml" }]],
  use: {
    permissions: ["clipboard-read", "clipboard-write"],
    launchOptions: { executablePath: chromium, args: ["--disable-background-networking"] },
  },
});
