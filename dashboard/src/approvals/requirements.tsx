// An approval's requirements, and how far each is met.

import { RuleLink } from "../policies/origin";
import { Reviewers } from "../policies/sentence";
import { Name } from "../ui/name";
import type { Approval } from "./request";

type Requirement = Approval["requirements"][number];

const isUsual = ({ approvers }: Requirement) => !approvers.subject && !approvers.groups && (approvers.count ?? 1) === 1;

/** Shows one line per requirement. A lone requirement for any one reviewer shows only its rules. */
export function Requirements({ of: { requirements, reviews } }: { of: Approval }) {
  const isPlain = requirements.length === 1 && requirements.every(isUsual);
  const nameOf = (id: string) => reviews.find(({ by }) => by === id)?.name;
  return requirements.map(({ approvers, rules, approved_by, missing }) => (
    <div key={JSON.stringify(approvers)}>
      Required by{" "}
      {rules.map(({ policy_id, rule }, index) => (
        <span key={`${policy_id} ${rule}`}>
          {index > 0 && " and "}
          <RuleLink id={policy_id} rule={rule} />
        </span>
      ))}
      .{" "}
      {!isPlain && (
        <>
          It needs <Reviewers approvers={approvers} />: <b>{missing ? `${missing} missing` : "met"}</b>
          {approved_by.map((id, index) => (
            <span key={id}>
              {index === 0 ? ", given by " : ", "}
              <Name id={id} name={nameOf(id)} />
            </span>
          ))}
          .
        </>
      )}
    </div>
  ));
}
