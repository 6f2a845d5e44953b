// What a reviewer weighs besides the request itself: why it needs approval, who must give it, and its budgets.

import { Code, Title } from "@mantine/core";
import { IconCircleCheckFilled, IconCircleDashed } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { useIdentity } from "../api/session";
import { RuleLink } from "../policies/origin";
import { Reviewers } from "../policies/sentence";
import { amount } from "../resources/units";
import { Meter } from "../ui/meter";
import { Name } from "../ui/name";
import { Scopes } from "../ui/status";
import { Time } from "../ui/time";
import { Untrusted } from "../ui/untrusted";
import type { Approval } from "./request";

type Requirement = Approval["requirements"][number];
type Rule = Requirement["rules"][number];
export type Budget = Approval["budgets"][number];

function Ground({ title, children }: { title: string; children: ReactNode }) {
  return (
    <div className="ground">
      <Title order={3}>{title}</Title>
      {children}
    </div>
  );
}

function Condition({ condition, condition_words }: Rule) {
  if (condition_words) return <Untrusted text={condition_words} most={1_024} />;
  return (
    <Code>
      <Untrusted text={condition?.replace(/\s*\n\s*/g, " ") ?? ""} most={1_024} />
    </Code>
  );
}

function Reason({ of }: { of: Rule }) {
  const { policy_id, policy_name, rule, condition, message } = of;
  return (
    <div>
      {message && (
        <div>
          <Untrusted text={message} most={1_000} />
        </div>
      )}
      <RuleLink id={policy_id} name={policy_name} rule={rule} />, rule {rule + 1}
      {condition && (
        <>
          , applies if <Condition {...of} />
        </>
      )}
    </div>
  );
}

function Progress({ requirement, of: { reviews, request } }: { requirement: Requirement; of: Approval }) {
  const { approvers, approved_by, missing } = requirement;
  const isOwn = useIdentity().person?.id === request.subject && approvers.subject;
  const Icon = missing ? IconCircleDashed : IconCircleCheckFilled;
  const given = reviews.filter(({ by }) => approved_by.includes(by));
  return (
    <div className="requirement" data-met={!missing || undefined}>
      <Icon size={16} role="img" aria-label={missing ? "Open" : "Met"} />
      <div>
        {isOwn ? "you, since the agent acts for you" : <Reviewers approvers={approvers} />}
        {missing > 0 && given.length > 0 && <b> ({missing} missing)</b>}
        {given.map(({ by, name, comment }) => (
          <div key={by} className="dimmed">
            <Name id={by} name={name} /> approved
            {comment && (
              <>
                : “<Untrusted text={comment} most={1_000} />”
              </>
            )}
          </div>
        ))}
      </div>
    </div>
  );
}

export const BudgetName = ({ budget: { name, policy_id } }: { budget: Budget }) =>
  name ? <Untrusted text={name} /> : <Name id={policy_id} />;

function Charge({ budget }: { budget: Budget }) {
  const { cost, spent, limit, unit, resets_at, exceeded, text } = budget;
  if (spent === null || limit === null) {
    return (
      <div>
        <BudgetName budget={budget} />
        <div className={exceeded ? "danger" : "dimmed"}>{text}</div>
      </div>
    );
  }

  const note = (
    <>
      <span className={exceeded ? "danger" : undefined}>
        This adds {amount(cost, unit)}
        {exceeded && ", which exceeds it"}.
      </span>{" "}
      {resets_at && (
        <>
          Resets <Time at={resets_at} />.
        </>
      )}
    </>
  );
  return (
    <Meter
      label={<BudgetName budget={budget} />}
      used={spent}
      limit={limit}
      show={(value) => amount(value, unit)}
      note={note}
    />
  );
}

export function Grounds({ of }: { of: Approval }) {
  const { tool, request, requirements, budgets, evaluation_error } = of;
  const rules = requirements.flatMap((requirement) => requirement.rules);
  return (
    <div className="grounds">
      <Ground title="Why it needs approval">
        {rules.map((rule) => (
          <Reason key={`${rule.policy_id} ${rule.rule}`} of={rule} />
        ))}
        {evaluation_error && (
          <div>
            <b>A rule applies only because it could not be evaluated:</b>{" "}
            <Untrusted text={evaluation_error.detail} most={1_000} />.
          </div>
        )}
      </Ground>
      <Ground title="Who must approve">
        {requirements.map((requirement) => (
          <Progress key={JSON.stringify(requirement.approvers)} requirement={requirement} of={of} />
        ))}
      </Ground>
      {budgets.length > 0 && (
        <Ground title={budgets.length === 1 ? "Budget" : "Budgets"}>
          {[...budgets.entries()].map(([index, budget]) => (
            <Charge key={index} budget={budget} />
          ))}
        </Ground>
      )}
      {tool && request.ttl === null && request.scope.length > 0 && (
        <Ground title={request.scope.length === 1 ? "Scope" : "Scopes"}>
          <Scopes scopes={request.scope} most={request.scope.length} />
        </Ground>
      )}
    </div>
  );
}
