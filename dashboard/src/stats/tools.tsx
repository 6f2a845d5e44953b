// Call counts per tool.

import { Text } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import { useCan } from "../api/session";
import { count, number } from "../ui/format";
import { type Column, DataTable } from "../ui/list";
import { Loaded } from "../ui/loaded";
import { Panel } from "../ui/page";
import type { Search } from "../ui/params";
import { Scopes } from "../ui/status";
import { Untrusted } from "../ui/untrusted";
import { usePeriod } from "./chart";
import { callsOf, PERIODS, type Stats, useStats } from "./stats";

const TOOLS_SHOWN = 6;

const COUNTS = {
  Allowed: "calls_allowed",
  Held: "calls_held",
  Denied: "calls_denied",
  "Over budget": "calls_throttled",
} as const;

/** Returns a column per outcome. A tool that is missing from an incomplete response is not shown as zero. */
export function countColumns({ groups, groups_total }: Stats): Column<{ name: string }>[] {
  const byTool = new Map(groups.map((it) => [it.key, it]));
  return Object.entries(COUNTS).map(([title, field]) => ({
    title,
    end: true,
    cell({ name }) {
      const value = byTool.get(name)?.[field];
      if (value) return number(value);
      const isUnknown = value === undefined && groups.length < groups_total;
      return isUnknown ? <span className="dimmed">unknown</span> : <span className="dimmed zero">0</span>;
    },
  }));
}

/** Shows a tool's name, linked to its events among those that `search` selects. */
export function ToolLink({ name, search }: { name: string; search?: Search }) {
  if (!useCan()("audit:read")) return <Scopes scopes={[name]} />;
  return (
    <Link to="/audit" search={{ ...search, tool: name }}>
      <Untrusted text={name} />
    </Link>
  );
}

/** The most called tools of one agent, or of all. Renders nothing in a period without calls. */
export function BusiestTools({ agent_id }: { agent_id?: string }) {
  const [period] = usePeriod();
  const stats = useStats({ agent_id, group_by: "tool", order_by: "calls", limit: TOOLS_SHOWN }, period);
  if (!stats.error && !(stats.data && callsOf(stats.data.totals))) return null;
  const tool: Column<{ name: string }> = {
    title: "Tool",
    cell: ({ name }) => <ToolLink name={name} search={{ agent_id }} />,
  };
  return (
    <Panel title="Calls by tool" action={<span className="dimmed">{PERIODS[period].label}</span>}>
      <Loaded query={stats} what="the counts by tool">
        {(stats) => (
          <>
            <DataTable
              label="Calls by tool"
              items={stats.groups.map(({ key }) => ({ name: key }))}
              columns={[tool, ...countColumns(stats)]}
              keyOf={({ name }) => name}
            />
            {stats.groups_total > TOOLS_SHOWN && (
              <Text c="dimmed" mt="xs">
                And {count(stats.groups_total - TOOLS_SHOWN, "more tool")}.
              </Text>
            )}
          </>
        )}
      </Loaded>
    </Panel>
  );
}
