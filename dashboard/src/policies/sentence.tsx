// Turns a rule into a sentence. The tables have an entry for each effect and each field, so the compiler demands words
// for a new one.

import { Code, Flex } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import type { Schema } from "../api/client";
import { Foreign } from "../ui/foreign";
import { count, duration } from "../ui/format";
import { isId, Name, Target } from "../ui/name";
import { Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import { type Effect, type Rule, ruleName } from "./rules";

const LABELS: Record<Effect, string> = {
  allow: "allow",
  deny: "deny",
  throttle: "throttle",
  require_approval: "approval",
};

export const RuleBadge = ({ rule }: { rule: Pick<Rule, "effect"> }) => <Status status={LABELS[rule.effect]} />;

const code = (text: string) => (
  <Code>
    <Foreign text={text} most={1_024} />
  </Code>
);
const bold = (text: string) =>
  text.includes("*") ? (
    code(text)
  ) : (
    <b>
      <Foreign text={text || "(none)"} />
    </b>
  );
const agent = (text: string) => (isId(text) ? <Name id={text} /> : bold(text));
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

/** Returns "an hour" or "in 15 minutes". */
const within = (seconds: number) =>
  ({ 1: "a second", 60: "a minute", 3600: "an hour", 86400: "a day" })[seconds] ?? `in ${duration(seconds)}`;

/** Says who has to approve: "two reviewers of finance". */
export function Reviewers({ approvers }: { approvers?: Schema<"Approvers"> | null }) {
  if (approvers?.subject) return "the confirmation of the person for whom the agent acts";
  const needed = approvers?.count ?? 1;
  return (
    <>
      {["one reviewer", "two reviewers", "three reviewers"][needed - 1] ?? count(needed, "reviewer")}
      {approvers?.groups && (
        <>
          {" "}
          of{" "}
          {either(approvers.groups, (group) => (
            <b>
              <Foreign text={group} />
            </b>
          ))}
        </>
      )}
      {approvers?.allow_local && " (local people count as independent)"}
    </>
  );
}

/** Returns the words for a condition that is exactly one of the common ones. */
function inWords(condition: string) {
  const [, variable, limit] = condition.match(/^request\.(ttl|delegation\.depth) > ([1-9]\d{0,8})$/) ?? [];
  if (variable === "ttl") return `the token would last more than ${duration(Number(limit))}`;
  if (variable) return `the chain of delegations is deeper than ${limit}`;
  return /^request\.target_service == (['"])any\1$/.test(condition) ? "the token would work at any service" : undefined;
}

type Field = Exclude<keyof Rule, "effect">;
type Phrases = Partial<Record<Field, ReactNode>>;

const PHRASES: { [Key in Field]: (value: NonNullable<Rule[Key]>) => ReactNode } = {
  scopes: (all) => either(all, code),
  target_services: (all) => <> at {either(all, service)}</>,
  agents: (all) => either(all, agent),
  owners: (all) => <> of {either(all, bold)}</>,
  model_names: (all) => <> with the model {either(all, bold)}</>,
  model_providers: (all) => <> with a model by {either(all, bold)}</>,
  frameworks: (all) => <> built on {either(all, bold)}</>,
  groups: (all) => <> on behalf of people in {either(all, bold)}</>,
  signed: (signed) => `the request is ${signed ? "signed" : "not signed"}`,
  condition: (condition) => inWords(condition.trim()) ?? code(condition.replace(/\s*\n\s*/g, " ")),
  max_ttl: (seconds) => `, for tokens of at most ${duration(seconds)}`,
  limit: (limit) => count(limit, "token"),
  window_seconds: within,
  per: (per) => ({ agent: " per agent", person: " per person", owner: " per owner", organization: " in all" })[per],
  approvers: (approvers) => <Reviewers approvers={approvers} />,
  approval_ttl: (seconds) => seconds !== 3_600 && `; the request expires after ${duration(seconds)}`,
  single_use: (once) => once && "; the token works once",
};

const what = (it: Phrases) => (
  <>
    {it.scopes ?? "Every request"}
    {it.target_services}
  </>
);

const OPENINGS: Record<Effect, (phrases: Phrases) => ReactNode> = {
  allow: (it) => <>{what(it)} is allowed</>,
  deny: (it) => <>{what(it)} is denied</>,
  require_approval: (it) => (
    <>
      {what(it)} needs {it.approvers ?? "one reviewer"}
    </>
  ),
  throttle: (it) => (
    <>
      {it.limit ?? "… tokens"} {it.window_seconds}
      {it.per ?? " per agent"}
      {it.scopes && <> with {it.scopes}</>}
      {it.target_services}
    </>
  ),
};

function phrasesOf({ effect: _, ...fields }: Rule): Phrases {
  const given = Object.entries(fields).filter(([, value]) => value !== null && value !== undefined);
  return Object.fromEntries(given.map(([field, value]) => [field, PHRASES[field as Field]?.(value as never)]));
}

export function RuleSentence({ rule }: { rule: Rule }) {
  const it = phrasesOf(rule);
  const hasAgents = it.agents ?? it.owners ?? it.model_names ?? it.model_providers ?? it.frameworks;
  return (
    <>
      {OPENINGS[rule.effect](it)}
      {hasAgents && (
        <>
          {" "}
          for {it.agents ?? "agents"}
          {it.owners}
          {it.model_names}
          {it.model_providers}
          {it.frameworks}
        </>
      )}
      {it.groups}
      {it.max_ttl}
      {(it.signed || it.condition) && (
        <>
          {" "}
          if {it.signed}
          {it.signed && it.condition && " and "}
          {it.condition}
        </>
      )}
      {it.single_use}
      {it.approval_ttl}
    </>
  );
}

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
