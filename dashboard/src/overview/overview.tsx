// The overview page: what needs attention, the latest calls, pending approvals and budgets.

import { Box } from "@mantine/core";
import { lazy, Suspense } from "react";
import { RecentCalls } from "../activity/calls";
import { PendingApprovals } from "../approvals/pending";
import { Budgets } from "../budgets/meters";
import { BusiestAgents } from "../stats/agents";
import { CHART_HEIGHT, Chart, Requests, usePeriod } from "../stats/chart";
import { BY_AGENT, blockedCallsOf, mapCounts, useChartStats } from "../stats/stats";
import { Loaded } from "../ui/loaded";
import { Columns, Page } from "../ui/page";
import { Attention } from "./attention";
import { useProgress } from "./progress";

const FirstSteps = lazy(() => import("./first-steps"));

export function Overview() {
  const progress = useProgress();
  const aside = (
    <>
      <Budgets filter={{}} />
      <PendingApprovals filter={{}} />
      <BusiestAgents filter={BY_AGENT} />
    </>
  );
  return (
    <Page title="Overview">
      <Suspense>{progress && <FirstSteps progress={progress} />}</Suspense>
      <Attention />
      <Columns aside={aside}>
        <RecentCalls filter={{}} chart={<CallChart />} />
        <Requests filter={BY_AGENT} />
      </Columns>
    </Page>
  );
}

function CallChart() {
  const [period] = usePeriod();
  const stats = useChartStats(BY_AGENT, period);
  return (
    <Box mb="sm">
      <Loaded query={stats} what="the chart" height={CHART_HEIGHT}>
        {(stats) => {
          const calls = mapCounts(stats, (counts) => ({
            issued: counts.calls_allowed,
            denied: blockedCallsOf(counts),
          }));
          return <Chart stats={calls} of="call" height={CHART_HEIGHT} />;
        }}
      </Loaded>
    </Box>
  );
}
