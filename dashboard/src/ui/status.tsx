// Badges for states and outcomes, and chips for scopes.

import { Badge, Code } from "@mantine/core";
import type { ReactNode } from "react";
import { Foreign } from "./foreign";
import { words } from "./format";

export type Tone = "good" | "bad" | "waiting" | "neutral";

const TONES: Record<Exclude<Tone, "neutral">, string[]> = {
  good: ["active", "valid", "verified", "approved", "allow", "allowed", "delivered", "succeeded", "healthy"],
  bad: ["revoked", "denied", "deny", "failed", "failing", "suspended", "blocked"],
  waiting: ["paused", "pending", "waiting", "approval"],
};

const toneOf = (status: string) => Object.entries(TONES).find(([, all]) => all.includes(status))?.[0] ?? "neutral";

/** Shows a state of the API in its usual colour, unless `tone` names another. */
export function Status({ status, tone }: { status: string; tone?: Tone }) {
  return (
    <Badge className="status" data-tone={tone ?? toneOf(status)}>
      {words(status)}
    </Badge>
  );
}

/** Shows scopes or patterns. Beyond `most`, it only says how many follow. */
export function Scopes({ scopes, most = 50 }: { scopes: readonly string[]; most?: number }) {
  const chips: ReactNode[] = scopes.slice(0, most).flatMap((scope) => [
    " ",
    <Code key={scope}>
      <Foreign text={scope} />
    </Code>,
  ]);
  return (
    <span className="scopes">
      {chips.slice(1)}
      {scopes.length > most && (
        <>
          {" "}
          <span className="dimmed">and {scopes.length - most} more</span>
        </>
      )}
    </span>
  );
}
