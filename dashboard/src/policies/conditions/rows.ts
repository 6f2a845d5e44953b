// Condition rows, and the CEL that they write. The CEL is the only state: `read.ts` turns it back into rows.

import { ITEM, type Path } from "../../resources/signature";
import { quote, selection } from "./syntax";

/** What an operator tests. */
export type Family = "number" | "text" | "boolean" | "list" | "presence";

type Definition = {
  family: Family;
  words: string;
  /** The value that the user enters, if any. */
  takes?: "number" | "count" | "text" | "texts";
  /** The CEL, in which `$x` stands for the subject and `$v` for the value. */
  cel: string;
};

const DEFINITIONS = {
  above: { family: "number", words: "is above", takes: "number", cel: "$x > $v" },
  atLeast: { family: "number", words: "is at least", takes: "number", cel: "$x >= $v" },
  below: { family: "number", words: "is below", takes: "number", cel: "$x < $v" },
  atMost: { family: "number", words: "is at most", takes: "number", cel: "$x <= $v" },
  equals: { family: "number", words: "equals", takes: "number", cel: "$x == $v" },
  differs: { family: "number", words: "does not equal", takes: "number", cel: "$x != $v" },
  is: { family: "text", words: "is", takes: "text", cel: "$x == $v" },
  isNot: { family: "text", words: "is not", takes: "text", cel: "$x != $v" },
  oneOf: { family: "text", words: "is one of", takes: "texts", cel: "$x in [$v]" },
  noneOf: { family: "text", words: "is none of", takes: "texts", cel: "!($x in [$v])" },
  contains: { family: "text", words: "contains", takes: "text", cel: "$x.contains($v)" },
  lacks: { family: "text", words: "does not contain", takes: "text", cel: "!$x.contains($v)" },
  startsWith: { family: "text", words: "starts with", takes: "text", cel: "$x.startsWith($v)" },
  startsOtherwise: { family: "text", words: "does not start with", takes: "text", cel: "!$x.startsWith($v)" },
  endsWith: { family: "text", words: "ends with", takes: "text", cel: "$x.endsWith($v)" },
  endsOtherwise: { family: "text", words: "does not end with", takes: "text", cel: "!$x.endsWith($v)" },
  empty: { family: "text", words: "is empty", cel: "$x == ''" },
  filled: { family: "text", words: "is not empty", cel: "$x != ''" },
  isTrue: { family: "boolean", words: "is true", cel: "$x == true" },
  isFalse: { family: "boolean", words: "is false", cel: "$x == false" },
  includes: { family: "list", words: "includes", takes: "text", cel: "$v in $x" },
  excludes: { family: "list", words: "does not include", takes: "text", cel: "!($v in $x)" },
  longer: { family: "list", words: "has a length above", takes: "count", cel: "size($x) > $v" },
  shorter: { family: "list", words: "has a length below", takes: "count", cel: "size($x) < $v" },
  given: { family: "presence", words: "is given", cel: "$x != null" },
  omitted: { family: "presence", words: "is omitted", cel: "$x == null" },
} satisfies Record<string, Definition>;

export type Operator = keyof typeof DEFINITIONS;

export const OPERATORS: Record<Operator, Definition> = DEFINITIONS;

export type Row = {
  /** The subject, such as `["call", "arguments", "cents"]`. Empty until one is chosen. With `ITEM`, any item counts. */
  path: Path;
  operator: Operator;
  /** Strings, or the digits of a number. Empty until entered. */
  values: string[];
  /** The lengths of the prefixes of `path` that are tested for presence first. */
  guards: number[];
  /** Whether the row is true for a call that omits one of those. */
  holdsIfOmitted: boolean;
  /** The CEL that the row was read from. It is written back verbatim until the row itself is edited. */
  source?: Source;
};

export type Source = { text: string; from: number; to: number; needsParentheses: boolean };

/** Alternatives, each of which holds if all its rows do. */
export type Groups = Row[][];

export const BLANK_ROW: Row = { path: [], operator: "is", values: [], guards: [], holdsIfOmitted: true };

export const lacksValue = ({ operator, values }: Row) => OPERATORS[operator].takes !== undefined && !values.length;

export const isIncomplete = (row: Row) => row.path.length === 0 || lacksValue(row);

const ITEM_VARIABLE = "item";

/** Spells a path. One that leads through a list starts at the loop's variable. */
export function pathCode(path: Path): string {
  if (path.length === 0) return "<argument>";

  const [root, ...names] = path.slice(Math.max(0, path.indexOf(ITEM)));
  return (root ?? ITEM_VARIABLE) + names.map((name) => selection(name ?? "")).join("");
}

function valueCode({ operator, values }: Row): string {
  const { takes } = OPERATORS[operator];
  if (takes === "number" || takes === "count") return values[0] ?? "<number>";
  return values.map(quote).join(", ") || "<text>";
}

/** Tests for `null` rather than with `has`, which fails on the explicit `null` that many clients send. */
function guarded(code: string, depths: number[], { path, holdsIfOmitted }: Row): string {
  const test = holdsIfOmitted ? "== null ||" : "!= null &&";
  return [...depths.map((depth) => `${pathCode(path.slice(0, depth))} ${test}`), code].join(" ");
}

function sourceOf(row: Row): Pick<Source, "text" | "needsParentheses"> {
  const { path, operator, guards, holdsIfOmitted } = row;
  const { cel, family } = OPERATORS[operator];
  const test = cel.replace(/\$[xv]/g, (slot) => (slot === "$x" ? pathCode(path) : valueCode(row)));

  const listDepth = path.includes(ITEM) ? path.indexOf(ITEM) : path.length;
  const outer = guards.filter((depth) => depth <= listDepth);
  const inner = guards.filter((depth) => depth > listDepth);
  const code = path.includes(ITEM)
    ? `${pathCode(path.slice(0, listDepth))}.exists(${ITEM_VARIABLE}, ${guarded(test, inner, row)})`
    : test;

  // Without parentheses, a row that tests presence would read as the guard of the next one.
  const needsParentheses = family === "presence" || (holdsIfOmitted && outer.length > 0);
  return { text: guarded(code, outer, row), needsParentheses };
}

/** Writes the CEL for some rows, or undefined if there are none. */
export function write(groups: Groups): string | undefined {
  const hasSeveral = groups.flat().length > 1;

  function rowCode(row: Row): string {
    const { text, needsParentheses } = row.source ?? sourceOf(row);
    return needsParentheses && hasSeveral ? `(${text})` : text;
  }

  const alternatives = groups.filter((rows) => rows.length > 0).map((rows) => rows.map(rowCode).join(" && "));
  return alternatives.join(" || ") || undefined;
}
