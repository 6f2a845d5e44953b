// Rule fields that are specific to one effect.

import { Checkbox, Select, Stack, Text, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { EVERY, PAGE_MAX, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { BudgetFields } from "./budget-fields";
import { type Fields, Pairs, SecondsField, StringListField, unlessEmpty } from "./fields";
import { findingProps } from "./findings";
import type { Effect } from "./rules";

const Allow = ({ rule, set, findings }: Fields) => (
  <Pairs>
    <SecondsField
      label="Maximum lifetime"
      otherwise="Any"
      value={rule.max_ttl}
      onChange={(max_ttl) => set({ max_ttl })}
      {...findingProps(findings("max_ttl"))}
    />
    <Text c="dimmed" size="xs" mt={{ sm: 28 }}>
      Requests for a longer lifetime do not match this rule. It does not shorten tokens.
    </Text>
  </Pairs>
);

const Message = ({ rule, set, findings }: Fields) => (
  <TextInput
    label="Message to the caller"
    placeholder="Optional"
    value={rule.message ?? ""}
    onChange={({ target }) => set({ message: target.value || undefined })}
    {...findingProps(findings("message"), "Tell the model why, or what to do instead.")}
  />
);

const Budget = (fields: Fields) => (
  <>
    <BudgetFields {...fields} />
    <Message {...fields} />
  </>
);

const APPROVERS = [
  { value: "1", label: "One reviewer" },
  { value: "2", label: "Two reviewers" },
  { value: "3", label: "Three reviewers" },
  { value: "subject", label: "The person the agent is acting for" },
];

/** Returns the groups of the first page of people, as suggestions. */
function useGroups(): string[] {
  const options = { enabled: useCan()("people:read"), every: EVERY.never, extra: "the suggested groups" };
  const people = useGet("/v1/people", { query: { limit: PAGE_MAX } }, options).data?.data ?? [];
  return [...new Set(people.flatMap(({ groups }) => groups))].toSorted();
}

function Approval({ rule, set, findings }: Fields) {
  const approvers = rule.approvers ?? {};
  const groups = useGroups();
  const remarks = findingProps(findings("approvers"));

  function choose(who: string | null) {
    set({
      approvers: who === "subject" ? { subject: true } : { ...approvers, subject: undefined, count: Number(who) },
    });
  }

  return (
    <Pairs>
      <Select
        label="Who approves"
        allowDeselect={false}
        data={APPROVERS}
        value={approvers.subject ? "subject" : String(approvers.count ?? 1)}
        onChange={choose}
        {...(approvers.subject && remarks)}
      />
      {!approvers.subject && (
        <StringListField
          label="Reviewer groups"
          placeholder="Anyone who can approve"
          data={groups}
          value={approvers.groups ?? []}
          onChange={(chosen) => set({ approvers: { ...approvers, groups: unlessEmpty(chosen) } })}
          {...remarks}
        />
      )}
      <SecondsField
        label="Request expires after"
        otherwise={3_600}
        value={rule.approval_ttl}
        onChange={(approval_ttl) => set({ approval_ttl })}
        {...findingProps(findings("approval_ttl"))}
      />
      <Stack gap={8} justify="end" pb={8}>
        {!approvers.subject && (
          <Checkbox
            label="Trust whoever issues sign-in links"
            title="Treats a local person as independent of whoever issued their sign-in link, even though the issuer could have used it."
            checked={approvers.allow_local ?? false}
            onChange={({ target }) => set({ approvers: { ...approvers, allow_local: target.checked } })}
          />
        )}
      </Stack>
    </Pairs>
  );
}

export const OWN_FIELDS: Record<Effect, (fields: Fields) => ReactNode> = {
  deny: Message,
  require_approval: Approval,
  throttle: Budget,
  allow: Allow,
};
