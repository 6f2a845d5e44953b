// The overview page: what needs attention, counts of tokens and calls, and recent events.

import { SimpleGrid } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import { lazy, Suspense } from "react";
import { EVERY, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { EventRows } from "../audit/events";
import { Chart, Ranking, usePeriod } from "../stats/chart";
import { blockedCallsOf, callsOf, mapCounts, type Stats, useStats } from "../stats/stats";
import { count, number } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Name } from "../ui/name";
import { Columns, Page, Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Attention } from "./attention";
import { useProgress } from "./progress";

const BusiestTools = lazy(async () => ({ default: (await import("../stats/tools")).BusiestTools }));
const FirstSteps = lazy(() => import("./first-steps"));

/** Rows per list. */
const ROWS = 6;
const CHART_HEIGHT = 130;

export function Overview() {
  const [period, periodField] = usePeriod();
  const stats = useStats({ group_by: "agent", limit: ROWS }, period);
  const events = useGet("/v1/audit", { query: { order: "desc", limit: ROWS } }, { every: EVERY.live });
  const progress = useProgress();
  const hasCalls = Boolean(stats.data && callsOf(stats.data.totals));
  const now = stats.data && (
    <span className="dimmed">
      Now: <ActiveAgents />
      {count(stats.data.live_tokens, "active token")}
    </span>
  );
  const busiest = (
    <Panel title="Busiest agents" action={<span className="dimmed">Tokens issued</span>}>
      <Loaded query={stats} what="the busiest agents">
        {({ groups }) => <Ranking groups={groups} name={(id) => <Name id={id} />} />}
      </Loaded>
    </Panel>
  );
  return (
    <Page title="Overview" actions={periodField}>
      <Suspense>{progress && <FirstSteps progress={progress} />}</Suspense>
      <Attention />
      <SimpleGrid cols={{ base: 1, lg: hasCalls ? 2 : 1 }}>
        {hasCalls && stats.data && (
          <Panel
            title="Tool calls"
            action={
              <Link to="/audit" search={{ event: "call.*" }}>
                See all
              </Link>
            }
          >
            <Calls stats={stats.data} />
          </Panel>
        )}
        <Panel title="Tokens" action={now}>
          <Loaded query={stats} what="the counts" height={196}>
            {(stats) => <Tokens stats={stats} />}
          </Loaded>
        </Panel>
      </SimpleGrid>
      <Columns aside={busiest}>
        <Panel
          title="Activity"
          badge={events.isSuccess && <Status status="real time" tone="good" />}
          action={<Link to="/audit">Audit log</Link>}
        >
          <Loaded query={events} what="the events">
            {({ data }) => <EventRows events={data} />}
          </Loaded>
        </Panel>
      </Columns>
      <Suspense>{hasCalls && <BusiestTools />}</Suspense>
    </Page>
  );
}

function Calls({ stats }: { stats: Stats }) {
  const calls = mapCounts(stats, (it) => ({ issued: it.calls_allowed, denied: blockedCallsOf(it) }));
  const { issued, denied, calls_held } = calls.totals;
  return (
    <>
      <Figures figures={{ Allowed: issued, "Denied or over budget": denied, "Held for approval": calls_held }} />
      <Chart stats={calls} of="call" height={CHART_HEIGHT} />
    </>
  );
}

function Tokens({ stats }: { stats: Stats }) {
  const { issued, denied, revoked } = stats.totals;
  return (
    <>
      <Figures figures={{ Issued: issued, Denied: denied, "Revoked directly": revoked }} />
      <Chart stats={stats} height={CHART_HEIGHT} />
    </>
  );
}

/** Counts the agents that are active now. `stats.active_agents` includes those that were paused or revoked since. */
function ActiveAgents() {
  const { data, isSuccess } = useGet(
    "/v1/agents",
    { query: { status: "active", limit: 1 } },
    { enabled: useCan()("agents:read"), extra: "the number of active agents" },
  );
  return isSuccess && `${count(data.total, "active agent")} · `;
}

function Figures({ figures }: { figures: Record<string, number> }) {
  return (
    <dl className="figures">
      {Object.entries(figures).map(([label, value]) => (
        <div key={label} data-figure={label}>
          <dt>{label}</dt>
          <dd>{number(value)}</dd>
        </div>
      ))}
    </dl>
  );
}
