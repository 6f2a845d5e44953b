// A webhook's filter by resource and by approver: the summary and the form fields.

import { Checkbox, SimpleGrid, TagsInput, Text } from "@mantine/core";
import type { UseFormReturnType } from "@mantine/form";
import { useAll } from "../api/hooks";
import { useCan } from "../api/session";
import { orNull } from "../ui/form";
import { Untrusted } from "../ui/untrusted";
import type { Webhook } from "./health";

export const filterValuesOf = (webhook?: Webhook) => ({
  resources: webhook?.resources ?? [],
  approver_groups: webhook?.approver_groups ?? [],
  include_self_confirmations: webhook?.include_self_confirmations ?? false,
});

type FilterValues = ReturnType<typeof filterValuesOf>;

export const filterBodyOf = ({ resources, approver_groups, include_self_confirmations }: FilterValues) => ({
  resources: orNull(resources),
  approver_groups: orNull(approver_groups),
  include_self_confirmations,
});

/** Whether a webhook with these events can get an approval's, to which the other two filters apply. */
export const getsApprovals = (events: string[]) =>
  events.some((event) => event === "*" || event.startsWith("approval."));

/** Returns the groups that approval rules name. A filter must spell a group the same way. */
function useApproverGroups(): string[] | undefined {
  const policies = useAll("/v1/policies", { enabled: useCan()("policies:read") });
  if (!policies.data) return undefined;

  const rules = policies.data.data.flatMap((policy) => policy.rules);
  const groups = rules.flatMap((rule) => (rule.effect === "require_approval" ? (rule.approvers?.groups ?? []) : []));
  return [...new Set(groups)].sort();
}

type FieldsProps = {
  form: Pick<UseFormReturnType<FilterValues>, "values" | "getInputProps">;
  events: string[];
};

export function FilterFields({ form, events }: FieldsProps) {
  const resources = useAll("/v1/resources", { enabled: useCan()("resources:read") });
  const groups = useApproverGroups();
  const unused = form.values.approver_groups.filter((group) => groups?.includes(group) === false);
  const hasApprovals = getsApprovals(events);

  return (
    <>
      <SimpleGrid cols={{ base: 1, xs: hasApprovals ? 2 : 1 }}>
        <TagsInput
          label="Only these resources"
          description="Events about no resource are still sent."
          placeholder={form.values.resources.length ? undefined : "All resources"}
          data={resources.data?.data.map((resource) => resource.name)}
          limit={50}
          splitChars={[]}
          {...form.getInputProps("resources")}
        />
        {hasApprovals && (
          <TagsInput
            label="Only these approver groups"
            description="Approvals that need a reviewer in one."
            placeholder={form.values.approver_groups.length ? undefined : "All reviewers"}
            data={groups}
            limit={50}
            splitChars={[]}
            {...form.getInputProps("approver_groups")}
          />
        )}
      </SimpleGrid>
      {hasApprovals && unused.length > 0 && (
        <Text role="status" size="xs" c="var(--waiting)">
          No rule asks <Untrusted text={unused.join(" or ")} /> for approval yet. Check the spelling.
        </Text>
      )}
      {hasApprovals && (
        <Checkbox
          label="Include self-confirmations"
          description="Requests that only the person the agent acts for must confirm. They see those in their own inbox."
          {...form.getInputProps("include_self_confirmations", { type: "checkbox" })}
        />
      )}
    </>
  );
}

const Only = ({ names }: { names: string[] }) => (
  <>
    Only <Untrusted text={names.join(", ")} most={2_000} />
  </>
);

/** Returns the rows of a webhook's filter, for its page. */
export function filterFacts({ events, resources, approver_groups, include_self_confirmations }: Webhook) {
  const hasApprovals = getsApprovals(events);
  return {
    Resources: resources ? <Only names={resources} /> : "All",
    "Approver groups": hasApprovals && (approver_groups ? <Only names={approver_groups} /> : "All"),
    "Self-confirmations": hasApprovals && (include_self_confirmations ? "Included" : "Skipped"),
  };
}

/** One line that tells webhooks with the same events apart in a list. */
export function FilterSummary({ webhook: { resources, approver_groups } }: { webhook: Webhook }) {
  const parts = [resources && `at ${resources.join(", ")}`, approver_groups && `for ${approver_groups.join(", ")}`];
  if (!parts.some(Boolean)) return null;

  return (
    <Text c="dimmed" size="xs" mt={2}>
      Only <Untrusted text={parts.filter(Boolean).join(", ")} most={80} />
    </Text>
  );
}
