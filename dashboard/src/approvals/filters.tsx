// The filters that the queue and the list of all requests share.

import { useSearch } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { useCan } from "../api/session";
import { ToolFilter } from "../resources/filters";
import { Filters, ObjectFilter, TextFilter } from "../ui/filters";

export function useApprovalFilter() {
  const { q, agent_id, person_id, resource, tool } = useSearch({ from: "__root__" });
  const filter = { q, agent_id, person_id, resource, tool };
  return { filter, isFiltered: Object.values(filter).some(Boolean) };
}

export function ApprovalFilters({ children }: { children?: ReactNode }) {
  const { agent_id, person_id, resource } = useApprovalFilter().filter;
  const can = useCan();
  return (
    <Filters>
      <TextFilter param="q" label="Search requests" />
      {(can("agents:read") || agent_id) && <ObjectFilter param="agent_id" label="Agent" kind="agent" />}
      {person_id && <ObjectFilter param="person_id" label="Person" kind="person" />}
      {(can("resources:read") || resource) && <ObjectFilter param="resource" label="Resource" kind="resource" />}
      <ToolFilter />
      {children}
    </Filters>
  );
}
