// Carries a call's arguments as text, because `JSON.parse` rounds large integers and reorders integer-like names.

/** Starts a placeholder. It is random, so that no agent can forge one. */
const PREFIX = `verbatim-${crypto.getRandomValues(new Uint32Array(4)).join("-")}:`;
const STRINGS = /"[^"\\]*(?:\\.[^"\\]*)*"/g;
const TOKENS = new RegExp(`${STRINGS.source}|[{}[\\],:]`, "g");

/** Returns a placeholder for valid JSON, which `stringify` writes unchanged. */
export const verbatim = (json: string) => PREFIX + json;

/** Like `JSON.stringify`, but replaces each placeholder with its JSON. */
export function stringify(value: unknown, indent?: number): string {
  return JSON.stringify(value ?? null, null, indent).replace(STRINGS, (string) =>
    string.startsWith(PREFIX, 1) ? JSON.parse(string).slice(PREFIX.length) : string,
  );
}

/** Returns the name or value that begins at `start` within an object. */
function partAt(json: string, start: number): string {
  const rest = json.slice(start);
  let depth = 0;
  for (const { 0: token, index } of rest.matchAll(TOKENS)) {
    if (depth === 0 && ",:}".includes(token)) return rest.slice(0, index);
    if ("{[".includes(token)) depth += 1;
    if ("}]".includes(token)) depth -= 1;
  }
  return rest;
}

/** Replaces the arguments of each call in a node's response with a placeholder. */
export function keepArguments(json: string): string {
  let kept = "";
  let end = 0;
  for (const match of json.matchAll(/[{,]"arguments":(?=\{)/g)) {
    const start = match.index + match[0].length;
    if (start < end) continue;

    const value = partAt(json, start);
    kept += json.slice(end, start) + JSON.stringify(verbatim(value));
    end = start + value.length;
  }
  return kept + json.slice(end);
}
