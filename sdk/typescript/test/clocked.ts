/** A node whose clock a test advances. It needs a test build of the binary. */

import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { DevNode } from "@authrai/sdk/testing";

/** Starts a node for one test. `advance` moves its clock, and `Date`, because agents sign with the time. */
export async function clockedNode(t: TestContext): Promise<{ node: DevNode; advance: (seconds: number) => void }> {
  const folder = mkdtempSync(join(tmpdir(), "authrai-clock-"));
  const clock = join(folder, "clock");
  writeFileSync(clock, "0");

  // `DevNode` passes no `AUTHRAI_` variable to its node, so a script sets this one.
  const bin = join(folder, "authrai");
  const program = process.env.AUTHRAI_BIN ?? "authrai";
  writeFileSync(bin, `#!/bin/sh\nAUTHRAI_TEST_CLOCK_FILE='${clock}' exec '${program}' "$@"\n`, { mode: 0o700 });

  const node = await DevNode.start({ bin });
  t.after(async () => {
    await node.stop();
    rmSync(folder, { recursive: true });
  });

  let advancedMs = 0;
  function advance(seconds: number): void {
    advancedMs += seconds * 1000;
    t.mock.timers.reset();
    t.mock.timers.enable({ apis: ["Date"], now: Date.now() + advancedMs });

    // The node must never see a partly written file.
    writeFileSync(`${clock}.next`, String(advancedMs));
    renameSync(`${clock}.next`, clock);
  }
  return { node, advance };
}
