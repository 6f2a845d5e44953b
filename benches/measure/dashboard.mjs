// Loads dashboard pages in Chromium for dashboard.py. Reads the job from standard input, and prints each page's load
// times in milliseconds.

import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { json } from "node:stream/consumers";

const { chromium } = createRequire(new URL("../../dashboard/", import.meta.url))("@playwright/test");

/** Runs in the page. Returns the time since navigation once `text` is shown and nothing is loading. */
function usableAt(text) {
  const main = document.querySelector("main");
  const isUsable = main?.textContent.includes(text) && !main.querySelector('[role="status"][aria-label^="Loading"]');
  return isUsable && performance.now();
}

async function signIn(page, signInUrl) {
  const { origin, hash } = new URL(signInUrl);
  await page.request.post(`${origin}/sign-in/link`, {
    form: { secret: hash.slice(1) },
    headers: { Origin: origin },
    maxRedirects: 0,
  });
  await page.goto(`${origin}/dashboard`, { waitUntil: "networkidle" });
}

async function load(page, url, text) {
  await page.goto("about:blank");
  await page.goto(url, { waitUntil: "commit" });
  const usable = await page.waitForFunction(usableAt, text);

  // The next load must not compete with the rest of this one.
  await page.waitForLoadState("networkidle");
  return usable.jsonValue();
}

/** Loads a page twice: with an empty cache, and then with the dashboard's files cached. */
async function visit(page, url, text) {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Network.clearBrowserCache");
  await devtools.detach();

  const first = await load(page, url, text);
  const cached = await load(page, url, text);
  return { first, cached };
}

const { signInUrl, times, pages } = await json(process.stdin);
const executablePath = process.env.CHROMIUM ?? execFileSync("which", ["chromium"], { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--disable-background-networking"] });

// All loads share one window, because opening one keeps Chromium busy for about a second.
const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
await signIn(page, signInUrl);

const results = pages.map(() => []);
for (let round = 0; round < times; round++) {
  for (const [index, { path, text }] of pages.entries()) {
    results[index].push(await visit(page, new URL(`/dashboard${path}`, signInUrl).href, text));
  }
}
await browser.close();
console.log(JSON.stringify(results));
