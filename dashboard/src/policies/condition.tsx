// The condition and cost fields of a rule: CEL editors with highlighting, completion and inline server errors.

import { autocompletion, type CompletionContext, snippetCompletion } from "@codemirror/autocomplete";
import { StreamLanguage } from "@codemirror/language";
import { placeholder } from "@codemirror/view";
import { CodeField, type Mark } from "./code";
import type { Stage } from "./rules";
import { FUNCTIONS, METHODS, VARIABLES } from "./variables";

const TOKENS: [RegExp, string | null][] = [
  [/^\/\/.*/, "comment"],
  [/^(['"])(\\.|(?!\1).)*\1?/, "string"],
  [/^\d[\w.]*/, "number"],
  [/^(true|false|in)\b/, "keyword"],
  [/^\w+(?=\()/, null],
  [/^\w+/, "variableName"],
  [/^./, null],
];

const cel = StreamLanguage.define({ token: (stream) => TOKENS.find(([form]) => stream.match(form))?.[1] ?? null });

const call = (label: string) => snippetCompletion(`${label}(#{})`, { label, boost: -1 });

function complete(context: CompletionContext, stage: Stage) {
  const word = context.matchBefore(/[\w.]*/);
  const before = context.state.sliceDoc(0, context.pos);
  const isInText = /['"]/.test(before.replace(/(['"])(\\.|(?!\1).)*\1/g, ""));
  if (!word || isInText || !(context.explicit || /^[a-z.]/i.test(word.text))) return null;
  const stem = word.text.slice(0, word.text.lastIndexOf(".") + 1);
  const variables = Object.entries(VARIABLES[stage]).map(([label, detail]) => ({ label, detail }));
  const names = [...variables, ...FUNCTIONS.map(call)];
  if (!stem || names.some(({ label }) => label.startsWith(stem))) return { from: word.from, options: names };
  return { from: word.from + stem.length, options: METHODS.map(call) };
}

const languageOf = (stage: Stage, whenEmpty: string) => [
  cel,
  autocompletion({ override: [(context) => complete(context, stage)], icons: false }),
  placeholder(whenEmpty),
];

const FIELDS = {
  token: {
    label: "Condition",
    description:
      "A CEL expression, such as request.ttl > 600. Type request, agent or person to see the available fields.",
    language: languageOf("token", "Always"),
  },
  call: {
    label: "Condition",
    description:
      "A CEL expression, such as call.arguments.cents > 100. Type call, request, agent or person to see the available fields. If it fails, for example on a missing argument, the rule applies.",
    language: languageOf("call", "Always"),
  },
  cost: {
    label: "Cost of a call",
    description:
      "A CEL expression, such as call.arguments.cents. A call is denied if its cost is missing, negative or a fraction.",
    language: languageOf("call", "1, which counts calls"),
  },
};

/** Locates an error of the form "[is not valid. At ]line 1, column 6: …". Any other marks the whole condition. */
function markOf(text: string, error: string): Mark {
  const [, line, column, message] = error.match(/^(?:is not valid\. At )?line (\d+), column (\d+): (.*)/s) ?? [];
  if (!message) return { from: 0, to: text.length, message: error };
  const lines = text.split("\n").slice(0, Number(line));
  const last = [...(lines.pop() ?? "")].slice(0, Number(column) - 1).join("");
  const from = [...lines, last].join("\n").length;
  return { from, to: from + (text.slice(from).match(/^.\w*/)?.[0].length ?? 0), message };
}

type Props = {
  /** The condition of a token rule or a call rule, or a budget's cost. */
  kind: keyof typeof FIELDS;
  value: string | null | undefined;
  onChange: (value: string | undefined) => void;
  error?: string;
};

export function ExpressionField({ kind, value, onChange, error }: Props) {
  const text = value ?? "";
  return (
    <CodeField
      {...FIELDS[kind]}
      value={text}
      onChange={(typed) => onChange(typed || undefined)}
      marks={error ? [markOf(text, error)] : []}
    />
  );
}
