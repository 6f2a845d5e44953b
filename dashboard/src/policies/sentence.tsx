// Renders a rule as a sentence, using the templates in the OpenAPI document.

import { effects, reviewers } from "virtual:sentences";
import { Code, Flex } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import type { Schema } from "../api/client";
import { Untrusted } from "../ui/untrusted";
import { duration } from "../ui/format";
import { isId, Name, Target } from "../ui/name";
import { Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import { type Field, fill } from "../ui/template";
import { type Rule, ruleName } from "./rules";

export function RuleBadge({ rule }: { rule: Pick<Rule, "effect" | "tools"> }) {
  const { label = "rule", tone } = effects[rule.effect] ?? {};
  return <Status status={rule.tools && rule.effect === "throttle" ? "budget" : label} tone={tone} />;
}

const code = (text: string) => (
  <Code>
    <Untrusted text={text} most={1_024} />
  </Code>
);
const bold = (text: string) =>
  text.includes("*") ? (
    code(text)
  ) : (
    <b>
      <Untrusted text={text || "(none)"} />
    </b>
  );
/** Events record a resource by its ID. */
const named = (text: string) => (isId(text) ? <Name id={text} /> : bold(text));
const service = (text: string) => (text.includes("*") || text === "any" ? code(text) : <Target target={text} />);

/** Returns "a, b or c". */
function either(texts: string[], show: (text: string) => ReactNode) {
  return [...new Set(texts)].map((text, index, all) => (
    <Fragment key={text}>
      {index > 0 && (index === all.length - 1 ? " or " : ", ")}
      {show(text)}
    </Fragment>
  ));
}

/** Returns the words for a condition that is exactly one of the common ones. */
function inWords(condition: string) {
  const [, variable, limit] = condition.match(/^request\.(ttl|delegation\.depth) > ([1-9]\d{0,8})$/) ?? [];
  if (variable === "ttl") return `the token would last more than ${duration(Number(limit))}`;
  if (variable) return `the chain of delegations is deeper than ${limit}`;
  return /^request\.target_service == (['"])any\1$/.test(condition) ? "the token would work at any service" : undefined;
}

function shown({ value, path, format }: Field): ReactNode {
  if (format === "cel") return inWords(String(value).trim()) ?? code(String(value).replace(/\s*\n\s*/g, " "));
  if (format === "name") return bold(String(value));
  const show =
    format === "patterns" ? code : ({ agents: named, resources: named, target_services: service }[path] ?? bold);
  return either(value as string[], show);
}

export function RuleSentence({ rule }: { rule: Rule }) {
  const { text = "", call_text = text } = effects[rule.effect] ?? {};
  return fill(rule.tools ? call_text : text, rule, shown);
}

/** Says who has to approve: "2 reviewers in finance". */
export const Reviewers = ({ approvers }: { approvers?: Schema<"Approvers"> | null }) =>
  fill(reviewers, approvers ?? {}, shown);

/** Shows a rule outside a list: its badge, and its sentence beside it. */
export const RuleLine = ({ rule }: { rule: Rule }) => (
  <Flex gap={{ base: 2, sm: 8 }} align="baseline" direction={{ base: "column", sm: "row" }}>
    <RuleBadge rule={rule} />
    <div>
      <RuleSentence rule={rule} />
    </div>
  </Flex>
);

/** Lists rules. `marked` is the index of one that stands out. */
export function RuleRows({ rules, marked }: { rules: Rule[]; marked?: number }) {
  return (
    <Rows>
      {[...rules.entries()].map(([index, rule]) => (
        <Row
          key={index}
          before={<RuleBadge rule={rule} />}
          after={rules.length > 1 && ruleName(index)}
          isCurrent={index === marked}
        >
          <RuleSentence rule={rule} />
        </Row>
      ))}
    </Rows>
  );
}
