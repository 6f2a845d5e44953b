// Event types as select options.

import { events as sentences } from "virtual:sentences";
import { words } from "../ui/format";
import { labelOf } from "./values";

/** Display names for event nouns. These are listed first, in this order. */
const NOUNS: Record<string, string> = {
  token: "Token",
  call: "Call",
  approval: "Approval",
  agent: "Agent",
  policy: "Policy",
  person: "Person",
  grant: "Grant",
  resource: "Resource",
  api_key: "API key",
  organization: "Organization",
};

/** Nouns that appear only in the cluster log. */
const CLUSTER_NOUNS = ["cluster", "log_key", "operator_key", "plans", "signing_key"];

/** Returns event types grouped by noun. `withPatterns` adds a wildcard such as `token.*` to each group. */
export function eventKinds({ ofCluster = false, withPatterns = false } = {}) {
  const events = Object.keys(sentences).map((event) => event.split(".") as [string, string]);
  const nouns = [...new Set([...Object.keys(NOUNS), ...events.map(([noun]) => noun)])];
  return nouns
    .filter((noun) => ofCluster || !CLUSTER_NOUNS.includes(noun))
    .map((noun) => {
      const group = NOUNS[noun] ?? labelOf(noun);
      const own = events
        .filter(([eventNoun]) => eventNoun === noun)
        .map(([, verb]) => ({ value: `${noun}.${verb}`, label: `${group} ${words(verb)}` }));
      return {
        group,
        items: withPatterns && own.length > 1 ? [{ value: `${noun}.*`, label: `${group}: all events` }, ...own] : own,
      };
    });
}
