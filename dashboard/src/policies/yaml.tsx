// YAML: serializing, parsing, and a policy editor field with inline errors.

import { yaml } from "@codemirror/lang-yaml";
import { lineNumbers } from "@codemirror/view";
import { Document, isNode, isScalar, LineCounter, type Pair, parseDocument, visit } from "yaml";
import { CodeField, type Mark } from "./code";
import { shapeErrors, type FieldError } from "./draft";

/** The keys that come first, as in `authrai export`. The API sorts keys, which would bury an object's name. */
const LEADING = [
  ...["name", "id", "effect", "agent", "owner", "identifier", "issuer", "description"],
  ...["settings", "agents", "resources", "policies", "webhooks"],
];

function rankOf({ key }: Pair) {
  const rank = LEADING.indexOf(String(key));
  return rank < 0 ? LEADING.length : rank;
}

/** Serializes a value, keeping scalar lists on one line. */
export function toYaml(value: object): string {
  const document = new Document(value, {
    aliasDuplicateObjects: false,
    sortMapEntries: (a, b) => rankOf(a) - rankOf(b),
  });
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar);
    },
  });
  return document.toString({ lineWidth: 0, flowCollectionPadding: false });
}

/** A span of the text, and the line on which it starts. */
export type Place = { from: number; to: number; line: number };

/** Parses YAML or JSON. Returns `value`, or else `marks` for the syntax errors, and functions that find fields. */
export function parseYaml(text: string) {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, prettyErrors: false });
  const placeOf = ([from = 0, end = 0]: number[]): Place => ({
    from,
    to: from + text.slice(from, end).search(/\n|$/),
    line: lineCounter.linePos(from).line,
  });
  const namesIn = (field: string): string[] => field.match(/[^.[\]]+/g) ?? [];
  /** Finds the value at a path such as `rules[0].scopes`, or its nearest existing ancestor. */
  const locate = (field: string) => {
    const nodes = namesIn(field).map((_, up, path) => document.getIn(path.slice(0, path.length - up), true));
    return placeOf(nodes.find(isNode)?.range ?? []);
  };
  const markOf = ({ field, message }: FieldError) => ({
    ...locate(field),
    message: `${namesIn(field).findLast((name) => !/^\d+$/.test(name)) ?? "document"}: ${message.replace(/^line 1, /, "")}`,
  });
  const marks = document.errors.map(({ pos, message }) => ({ ...placeOf(pos), message }));
  try {
    return { value: (marks.length ? undefined : document.toJS()) as unknown, marks, locate, markOf };
  } catch (error) {
    // An alias with no anchor, as in an unquoted `scopes: [*x]`.
    return { marks: [{ ...placeOf([]), message: (error as Error).message }], locate, markOf };
  }
}

const numbered = (mark: Mark & Place): Mark => ({ ...mark, message: `Line ${mark.line}, ${mark.message}` });

/** Parses YAML. Returns `value` if it has the given shape, and `marks` describing the errors otherwise. */
export function fromYaml<Value>(
  text: string,
  shape: Parameters<typeof shapeErrors>[1],
): { value?: Value; marks: Mark[] } {
  const { value, marks, markOf } = parseYaml(text);
  const wrong = marks.length ? marks : shapeErrors(value, shape).map(markOf);
  return { value: wrong.length ? undefined : (value as Value), marks: wrong.map(numbered) };
}

export const YAML = [yaml(), lineNumbers()];

type Props = {
  label: string;
  text: string;
  onChange: (text: string) => void;
  marks: Mark[];
  fieldErrors: FieldError[];
};

/** `marks` come from `fromYaml`, and `fieldErrors` from the server. */
export function YamlField({ label, text, onChange, marks, fieldErrors }: Props) {
  const all = fieldErrors.length ? [...marks, ...fieldErrors.map(parseYaml(text).markOf).map(numbered)] : marks;
  return <CodeField label={label} language={YAML} value={text} onChange={onChange} marks={all} />;
}
