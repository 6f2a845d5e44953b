// The browser's check of exports, on the test vectors that it shares with the command line
// (tests/it/audit_vectors.rs).

import { readFileSync } from "node:fs";
import { expect, test } from "@playwright/test";
import { type Verdict, check } from "../src/sha";

const read = (name: string) => readFileSync(new URL(`../../tests/vectors/audit/${name}`, import.meta.url));

test("the check of an export gives the verdicts of the shared vectors", async () => {
  const cases: { file: string; head?: string; verdict: Verdict }[] = JSON.parse(read("verdicts.json").toString());
  expect(cases.length).toBeGreaterThan(20);
  for (const { file, head, verdict } of cases) {
    expect(await check(read(file), head), `${file} with the head ${head}`).toEqual(verdict);
  }
});
