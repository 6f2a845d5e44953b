// What ends with a person or an API key, and what containment suspends. Shared by offboarding and leaked keys.

import type { ReactNode } from "react";
import type { Schema } from "../api/client";
import { useIdentity } from "../api/session";
import { count } from "../ui/format";
import { Facts } from "../ui/page";
import { AffectedList } from "./secrets";

type Revokes = Schema<"RevokedAccess">;
type Counts = Schema<"Containment">["contains"];

/** Returns whether the caller's own access ends with the person or key `id`. */
export function useDependsOn(id: string, { api_keys, signs_out }: Revokes): boolean {
  const { person, key_id } = useIdentity();
  return [{ id }, ...api_keys, ...signs_out].some((affected) => affected.id === (person?.id ?? key_id));
}

const Box = ({ caption, facts }: { caption: string; facts: Record<string, ReactNode> }) => (
  <figure className="quote" aria-label={caption}>
    <figcaption className="dimmed">{caption}</figcaption>
    <Facts facts={facts} />
  </figure>
);

export function Revoked({ revokes: { sessions, grants, api_keys, signs_out, has_more } }: { revokes: Revokes }) {
  return (
    <Box
      caption={`Revoked in both environments${has_more ? " (the first 100 of each)" : ""}`}
      facts={{
        Sessions: sessions > 0 && sessions,
        Grants: grants > 0 && grants,
        "API keys": api_keys.length ? <AffectedList objects={api_keys} /> : "None",
        "Links issued to": signs_out.length > 0 && <AffectedList objects={signs_out} />,
      }}
    />
  );
}

/** What containment does to each kind of object, and the kind's singular and plural. */
const MEASURES: Record<keyof Counts, [verb: string, one: string, many?: string]> = {
  tokens: ["Revoked", "token"],
  agents: ["Paused", "agent"],
  api_keys: ["Disabled", "API key"],
  trusted_issuers: ["Disabled", "trusted issuer"],
  identity_providers: ["Disabled", "identity provider"],
  webhooks: ["Disabled", "webhook"],
  resources: ["Disconnected", "upstream"],
  identities: ["Removed", "workload identity", "workload identities"],
  people: ["Signed out", "person", "people"],
  roles: ["Removed", "assigned role"],
  approvals: ["Canceled", "approval"],
};

export function Contained({ counts, isDone = false }: { counts: Counts; isDone?: boolean }) {
  const facts: Record<string, string> = {};
  for (const [kind, [verb, one, many]] of Object.entries(MEASURES)) {
    const total = counts[kind as keyof Counts];
    if (total || kind === "tokens") facts[verb] = [facts[verb] ?? [], count(total, one, many)].flat().join(", ");
  }
  return (
    <Box caption={isDone ? "Contained in both environments" : "To be contained in both environments"} facts={facts} />
  );
}
