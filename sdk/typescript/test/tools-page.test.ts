/** Runs the commands and every TypeScript block of docs/tools.md, as one program. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { DevNode } from "@authrai/sdk/testing";

const page = readFileSync(new URL("../../../docs/tools.md", import.meta.url), "utf8");
const blocks = (language: string) =>
  Array.from(page.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms")), ([, text]) => text);

const MODEL = `
  import { botWith } from "./build/support-bot.js";
  const { model } = botWith({ name: "refund" }, { order: 8, cents: 14900 });`;
const APPROVE = `
  import { AuthRAI } from "@authrai/sdk";
  const reviewer = { name: "reviewer", environment: "live", permissions: ["approvals:read", "approvals:write"] };
  const { key } = await AuthRAI.fromEnv().apiKeys.create(reviewer);
  await AuthRAI.fromEnv({ apiKey: key }).approvals.approve(approvalOf(result.interruptions[0]).approvalId);`;

test("a small refund is paid immediately, and a large one after approval", async (t) => {
  const [node, folder] = [await DevNode.start(), mkdtempSync(join(tmpdir(), "authrai-"))];
  t.after(() => node.stop().then(() => rmSync(folder, { recursive: true })));
  const probe = createServer().listen(0);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");

  const [shop = ""] = blocks('yaml title="shop.yaml"');
  writeFileSync(join(folder, "shop.yaml"), shop.replaceAll("8000", `${port}`));

  const [guard, start, resume, list, atService, service, ...others] = blocks("typescript");
  assert.deepEqual(others, []);
  const program = [service, guard, MODEL, start, APPROVE, resume, list, atService, "process.exit();"].join("\n");
  const script = `
    authrai() { command "\${AUTHRAI_BIN:-authrai}" "$@"; }
    pushd "$1" >&2; { ${blocks("sh")[0]?.replaceAll("8000", `${port}`)} } >&2; popd >&2
    "$2" --input-type=module`;
  const printed = execFileSync("bash", ["-ec", script, "bash", folder, process.execPath], {
    cwd: new URL("..", import.meta.url),
    env: { ...process.env, ...node.env },
    input: program.replaceAll("8000", `${port}`),
    stdio: "pipe",
  });
  assert.match(
    `${printed}`,
    /^Order 7 is refunded.\nApprove at http\S+\nOrder 8 is refunded.\n\[{"name":"refund".*"cents".*\]\nOrder 9 is refunded.\n$/,
  );
});
