// A resource's tools with their call counts, and the call rules that apply to them.

import { Button, Group } from "@mantine/core";
import { useState } from "react";
import { useAll } from "../api/hooks";
import { useCan } from "../api/session";
import { type CalledTool, callRulesAt, isForTool, type PlacedRule } from "../policies/applying";
import { RuleLink } from "../policies/origin";
import { RuleBadge, RuleSentence } from "../policies/sentence";
import { TemplateMenu } from "../policies/templates";
import { usePeriod } from "../stats/chart";
import { GROUPS_MAX, PERIODS, type Stats, useStats } from "../stats/stats";
import { countColumns, ToolLink } from "../stats/tools";
import { Nothing } from "../ui/empty";
import { number } from "../ui/format";
import { type Column, DataTable, Lead } from "../ui/list";
import { Loaded } from "../ui/loaded";
import { Panel, Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import type { Resource } from "./form";

const TOOLS_SHOWN = 12;
const HEADER_HEIGHT = 38;
const ROW_HEIGHT = 57.5;

const usePolicies = () => useAll("/v1/policies", { enabled: useCan()("policies:read") });

/** Returns the tools that were called, busiest first, and then the other listed ones. */
function itemsOf({ tools }: Resource, stats?: Stats): CalledTool[] {
  const called = stats?.groups.map(({ key }) => ({ name: key })) ?? [];
  return [...new Map([...called, ...(tools ?? [])].map((it) => [it.name, it])).values()];
}

function Effects({ rules, tool }: { rules: PlacedRule[]; tool: CalledTool }) {
  const own = new Map(rules.flatMap(({ rule }) => (isForTool(rule, tool) ? [[rule.effect, rule]] : [])));
  if (!own.size) return <span className="dimmed">None</span>;
  return (
    <Group gap={4}>
      {[...own].map(([effect, rule]) => (
        <RuleBadge key={effect} rule={rule} />
      ))}
    </Group>
  );
}

function ToolTable({ resource, stats }: { resource: Resource; stats?: Stats }) {
  const policies = usePolicies().data?.data;
  const [isAll, showAll] = useState(false);
  const items = itemsOf(resource, stats);
  const rules = policies && callRulesAt(resource, policies);
  const columns: (Column<CalledTool> | false)[] = [
    {
      title: "Tool",
      cell: ({ name, scope }) => (
        <Lead detail={scope}>
          <ToolLink name={name} search={{ resource: resource.id }} />{" "}
          {resource.tools && !scope && <Status status="not listed" tone="bad" />}
          {resource.tools?.some((tool) => tool.hidden && tool.name === name) && <Status status="hidden" tone="bad" />}
        </Lead>
      ),
    },
    rules !== undefined && { title: "Rules", cell: (tool) => <Effects rules={rules} tool={tool} /> },
    ...(stats ? countColumns(stats) : []),
  ];
  if (!items.length) return <Nothing>{stats ? "No tool was called in this period." : "No tools are listed."}</Nothing>;
  return (
    <>
      <DataTable
        label="Tools"
        items={items.slice(0, isAll ? undefined : TOOLS_SHOWN)}
        columns={columns}
        keyOf={({ name }) => name}
      />
      {!isAll && items.length > TOOLS_SHOWN && (
        <Button variant="subtle" size="compact-sm" mt="xs" onClick={() => showAll(true)}>
          Show {number(items.length - TOOLS_SHOWN)} more
        </Button>
      )}
    </>
  );
}

export function Tools({ resource }: { resource: Resource }) {
  const [period] = usePeriod();
  const filter = {
    target_service: resource.identifier,
    group_by: "tool",
    order_by: "calls",
    limit: GROUPS_MAX,
  } as const;
  const stats = useStats(filter, period);

  // Without this space, the table would push "Add a rule" off the screen, which hides its open menu.
  const rows = Math.min(resource.tools?.length ?? 1, TOOLS_SHOWN);
  const height = HEADER_HEIGHT + rows * ROW_HEIGHT;
  return (
    <Panel
      title="Tools"
      description={
        resource.tools ? "Only the listed tools can be called." : "It lists no tools, so any tool can be called."
      }
      action={stats.isEnabled && <span className="dimmed">{PERIODS[period].label}</span>}
    >
      {stats.isEnabled ? (
        <Loaded query={stats} what="the counts by tool" height={height}>
          {(stats) => <ToolTable resource={resource} stats={stats} />}
        </Loaded>
      ) : (
        <ToolTable resource={resource} />
      )}
    </Panel>
  );
}

function RuleList({ rules }: { rules: PlacedRule[] }) {
  if (!rules.length)
    return <Nothing>No call rule applies, so a token's scopes alone decide which calls are allowed.</Nothing>;
  return (
    <Rows>
      {rules.map(({ policy: { id, name }, index, rule }) => (
        <Row
          key={`${id} ${index}`}
          before={<RuleBadge rule={rule} />}
          after={<RuleLink id={id} name={name} rule={index} />}
        >
          <RuleSentence rule={rule} />
        </Row>
      ))}
    </Rows>
  );
}

export function CallRules({ resource }: { resource: Resource }) {
  const policies = usePolicies();
  const canWrite = useCan()("policies:write");
  if (!policies.isEnabled) return null;
  return (
    <Panel
      title="Call rules"
      description="They apply only if the service asks AuthRAI about each call, as the MCP adapters do. Verifying a token is not enough."
      action={canWrite && <TemplateMenu resource={resource} />}
    >
      <Loaded query={policies} what="the rules">
        {({ data }) => <RuleList rules={callRulesAt(resource, data)} />}
      </Loaded>
    </Panel>
  );
}
