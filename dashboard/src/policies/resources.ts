// The registered resources, as suggestions for rules and simulated requests.

import { EVERY, useAll } from "../api/hooks";
import { useCan } from "../api/session";
import { isForResource, isForTool } from "./applying";
import type { Rule } from "./rules";

/** Returns the resources that the caller can read. The fields accept any text, so they also work without any. */
export function useResources() {
  const enabled = useCan()("resources:read");
  return useAll("/v1/resources", { enabled, every: EVERY.never, extra: "the suggested resources" }).data?.data ?? [];
}

/** Returns the resources that a rule covers. */
export const useResourcesOf = (rule: Rule) => useResources().filter((resource) => isForResource(rule, resource));

/** Returns the tool and target with which to start simulating a call rule. What is unknown is left for the user. */
export function useSampleCall(rule?: Rule): { tool?: string; target_service?: string } {
  const resources = useResources();
  if (!rule?.tools) return {};

  const resource = rule.resources ? resources.find((candidate) => isForResource(rule, candidate)) : undefined;
  const listed = resource?.tools?.find((tool) => !tool.hidden && isForTool(rule, tool));
  const named = rule.tools.find((pattern) => !pattern.includes("*"));
  return { tool: listed?.name ?? named ?? "", target_service: resource?.identifier };
}
