// Runs the tests in Chromium's headless shell, or in the browser at $CHROMIUM. The full browser takes two thirds more
// CPU time, because it opens a window for each test.

import { defineConfig } from "@playwright/test";

const chromium = process.env.CHROMIUM ?? "/usr/bin/chromium-headless-shell";

export default defineConfig({
  testDir: "tests",
  outputDir: "../target/dashboard",
  workers: 1,
  timeout: 120_000,
  expect: { timeout: 20_000 },
  // scripts/test lists the failures in this report.
  reporter: [["line"], ["junit", { outputFile: "../target/playwright.xml" }]],
  use: {
    // Without it, a click on a missing element waits for the whole test, whose failure does not name the element.
    actionTimeout: 60_000,
    permissions: ["clipboard-read", "clipboard-write"],
    launchOptions: { executablePath: chromium, args: ["--disable-background-networking"] },
  },
});
