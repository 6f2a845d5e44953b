// Rule fields that are specific to one effect.

import { Checkbox, NumberInput, Select, SimpleGrid, Stack, Text, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { amount, budgetUnit } from "../resources/units";
import { visible } from "../ui/untrusted";
import { ExpressionField } from "./condition";
import { Pairs, SecondsField, StringListField, unlessEmpty } from "./fields";
import { useResources } from "./resources";
import type { Effect, Rule } from "./rules";

/** A rule, a setter for its fields, and the server's error for each field. */
export type Fields = { rule: Rule; set: (fields: Partial<Rule>) => void; error: (field: string) => string | undefined };

const Allow = ({ rule, set, error }: Fields) => (
  <Pairs>
    <SecondsField
      label="Maximum lifetime"
      otherwise="Any"
      value={rule.max_ttl}
      onChange={(max_ttl) => set({ max_ttl })}
      error={error("max_ttl")}
    />
    <Text c="dimmed" size="xs" mt={{ sm: 28 }}>
      Requests for a longer lifetime do not match this rule. It does not shorten tokens.
    </Text>
  </Pairs>
);

const Message = ({ rule, set, error }: Fields) => (
  <TextInput
    label="Message to the caller"
    placeholder="Optional"
    description="Tell the model why, or what to do instead."
    value={rule.message ?? ""}
    onChange={({ target }) => set({ message: target.value || undefined })}
    error={error("message")}
  />
);

/** Says what a budget's limit amounts to, if its cost has a unit. */
function LimitInUnit({ rule }: { rule: Rule }) {
  const unit = budgetUnit(rule, useResources());
  if (!unit || typeof rule.limit !== "number") return null;
  return (
    <Text c="dimmed" size="xs">
      The limit is {visible(amount(rule.limit, unit))}.
    </Text>
  );
}

const Throttle = (fields: Fields) => {
  const { rule, set, error } = fields;
  return (
    <>
      <Limit {...fields} />
      {rule.cost && <LimitInUnit rule={rule} />}
      {rule.tools && (
        <ExpressionField kind="cost" value={rule.cost} onChange={(cost) => set({ cost })} error={error("cost")} />
      )}
      <Pairs>
        <TextInput
          label="Counter name"
          placeholder={rule.tools ? "Such as daily-refunds" : "Optional"}
          description="Edits keep what was spent under this name."
          value={rule.name ?? ""}
          onChange={({ target }) => set({ name: target.value || undefined })}
          error={error("name")}
        />
        <Message {...fields} />
      </Pairs>
    </>
  );
};

const Limit = ({ rule, set, error }: Fields) => (
  <SimpleGrid cols={{ base: 1, sm: 3 }} verticalSpacing="sm">
    <NumberInput
      label={rule.tools ? "Limit" : "Token limit"}
      hideControls
      allowDecimal={false}
      allowNegative={false}
      thousandSeparator=","
      value={rule.limit ?? ""}
      onChange={(limit) => set({ limit: limit === "" ? undefined : Number(limit) })}
      error={error("limit")}
    />
    <SecondsField
      label="Window"
      value={rule.window_seconds}
      onChange={(window_seconds) => set({ window_seconds })}
      error={error("window_seconds")}
    />
    <Select
      label="Counted for"
      allowDeselect={false}
      data={[
        { value: "agent", label: "Each agent" },
        { value: "person", label: "Each person" },
        { value: "owner", label: "Each owner" },
        { value: "organization", label: "All agents together" },
      ]}
      value={rule.per ?? (rule.tools ? null : "agent")}
      onChange={(per) => set({ per: per as Rule["per"] })}
      error={error("per")}
    />
  </SimpleGrid>
);

const APPROVERS = [
  { value: "1", label: "One reviewer" },
  { value: "2", label: "Two reviewers" },
  { value: "3", label: "Three reviewers" },
  { value: "subject", label: "The person the agent is acting for" },
];

function Approval({ rule, set, error }: Fields) {
  const approvers = rule.approvers ?? {};
  const choose = (who: string | null) =>
    set({
      approvers: who === "subject" ? { subject: true } : { ...approvers, subject: undefined, count: Number(who) },
    });
  return (
    <Pairs>
      <Select
        label="Who approves"
        allowDeselect={false}
        data={APPROVERS}
        value={approvers.subject ? "subject" : String(approvers.count ?? 1)}
        onChange={choose}
        error={error("approvers") ?? error("approvers.count") ?? error("approvers.subject")}
      />
      <SecondsField
        label="Request expires after"
        otherwise={3_600}
        value={rule.approval_ttl}
        onChange={(approval_ttl) => set({ approval_ttl })}
        error={error("approval_ttl")}
      />
      {!approvers.subject && (
        <StringListField
          label="Reviewer groups"
          placeholder="Anyone who can approve"
          value={approvers.groups ?? []}
          onChange={(groups) => set({ approvers: { ...approvers, groups: unlessEmpty(groups) } })}
          error={error("approvers.groups")}
        />
      )}
      <Stack gap={8} justify="end">
        {!rule.tools && (
          <Checkbox
            label="Single-use token"
            checked={rule.single_use ?? false}
            onChange={({ target }) => set({ single_use: target.checked })}
          />
        )}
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
  throttle: Throttle,
  allow: Allow,
};
