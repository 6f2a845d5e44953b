// Simulates a token request or a call against the saved policies. The agent, scopes, target, tool and lifetime are
// kept in the URL. Arguments are not, because they may be personal data.

import { SimpleGrid } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { createFileRoute } from "@tanstack/react-router";
import { useState } from "react";
import { type Request, RequestForm } from "../policies/request-form";
import { Decision, SimulationMenu, useSimulation } from "../policies/simulator";
import { Nothing } from "../ui/empty";
import { Page, Panel } from "../ui/page";

export const Route = createFileRoute("/policies/try")({ component: TryRequest });

function TryRequest() {
  const { agent_id, scope, target_service, tool, ttl } = Route.useSearch();
  const [request, setRequest] = useState<Request>({
    agent_id,
    scope: scope?.split(" "),
    target_service,
    ...(tool === undefined ? { ttl: Number(ttl) || undefined } : { call: { tool, arguments: "" } }),
  });
  const navigate = Route.useNavigate();
  const remember = useDebouncedCallback(({ agent_id, scope, target_service, call, ttl }: Request) => {
    const search = {
      agent_id,
      scope: scope?.join(" ") || undefined,
      target_service: target_service ?? undefined,
      tool: call?.tool,
      ttl: ttl?.toString(),
    };
    void navigate({ search, replace: true, resetScroll: false });
  }, 300);
  const change = (next: Request) => {
    setRequest(next);
    remember(next);
  };
  const simulated = useSimulation(request);
  return (
    <Page
      title="Simulate a request"
      parent={{ title: "Policies", to: "/policies" }}
      description="See what your policies would decide, and why. No token is issued, and no budget is charged."
    >
      <SimpleGrid cols={{ base: 1, md: 2 }} style={{ alignItems: "start" }}>
        <Panel title="Request">
          <RequestForm request={request} onChange={change} fieldErrors={simulated.fieldErrors} />
        </Panel>
        <Panel title="Decision" action={<SimulationMenu simulated={simulated} />}>
          {simulated.isComplete ? (
            <Decision simulated={simulated} />
          ) : (
            <Nothing>
              {request.call ? "Choose an agent, a resource and a tool." : "Choose an agent and a scope."}
            </Nothing>
          )}
        </Panel>
      </SimpleGrid>
    </Page>
  );
}
