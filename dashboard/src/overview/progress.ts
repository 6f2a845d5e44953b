// Tracks an organization's progress through the onboarding checklist.

import { useLocalStorage } from "@mantine/hooks";
import type { Schema } from "../api/client";
import { EVERY, useAll, useGet } from "../api/hooks";
import { type Permission, useCan, useIdentity } from "../api/session";
import { useFirstToken } from "../stats/stats";

/** The checklist is hidden once an organization has issued this many tokens. */
const ONBOARDING_TOKENS_MAX = 20;

/** What following the checklist takes. */
const NEEDS: Permission[] = [
  "agents:read",
  "agents:write",
  "approvals:read",
  "policies:read",
  "policies:write",
  "resources:read",
  "resources:write",
];

/** The objects that the checklist creates. Later steps refer to them by name. */
export const SAMPLE = { resource: "Sample store", agent: "sample-bot", policy: "Sample refunds" };

export type Progress = NonNullable<ReturnType<typeof useProgress>>;

const isUsable = ({ status }: Schema<"Approval">) => status === "pending" || status === "approved";

/** Returns which steps are done, or `undefined` if the checklist does not apply, is finished, or has not loaded. */
export function useProgress() {
  const { organization_id, environment } = useIdentity();
  const can = useCan();
  const key = `authrai-first-steps-${organization_id}-${environment}`;
  const [isHidden, setHidden] = useLocalStorage({ key, defaultValue: false, getInitialValueInEffect: false });

  const mayBegin = !isHidden && NEEDS.every(can);
  const tokens = useFirstToken({ enabled: mayBegin }).data?.total;
  const enabled = mayBegin && typeof tokens === "number" && tokens < ONBOARDING_TOKENS_MAX;
  const options = { enabled, every: EVERY.often, extra: "your first steps" };
  const resources = useAll("/v1/resources", options).data?.data;
  const policies = useAll("/v1/policies", options).data?.data;
  const agents = useGet("/v1/agents", { query: { q: SAMPLE.agent, status: "active" } }, options).data?.data;
  const approvals = useGet("/v1/approvals", { query: { limit: ONBOARDING_TOKENS_MAX } }, options).data?.data;
  if (!enabled || !resources || !policies || !agents || !approvals) return undefined;

  const agent = agents.find(({ name }) => name === SAMPLE.agent);
  const calls = approvals.filter(({ tool }) => tool !== null);
  const own = calls.filter((approval) => agent && approval.request.agent_id === agent.id);
  const isFinished = own.some(({ status }) => status === "consumed");
  // An organization that got there with its own tools has no use for the sample.
  if (!isFinished && calls.some(({ status }) => status === "consumed")) return undefined;

  const approval = own.find(isUsable);
  const done = [
    resources.some(({ name }) => name === SAMPLE.resource) && agent !== undefined,
    policies.some(({ name }) => name === SAMPLE.policy),
    approval !== undefined,
    approval?.status === "approved",
    false,
  ];
  return { step: isFinished ? done.length : done.indexOf(false), agent, approval, hide: () => setHidden(true) };
}
