// The approval detail page.

import { SimpleGrid, Stack } from "@mantine/core";
import { createFileRoute } from "@tanstack/react-router";
import { useState } from "react";
import { refresh } from "../api/cache";
import { EVERY, useGet } from "../api/hooks";
import { ReviewButtons } from "../approvals/review";
import { ApprovalStatus, Card, useRecent } from "../approvals/card";
import { ApprovalMenu } from "../approvals/menu";
import { type Approval, requesterOf } from "../approvals/request";
import { History } from "../audit/events";
import { Untrusted, Quote } from "../ui/untrusted";
import { Name } from "../ui/name";
import { ObjectPage } from "../ui/object";
import { Facts, Page, Panel } from "../ui/page";
import { Time } from "../ui/time";

export const Route = createFileRoute("/approvals/$id")({ component: LoadedApproval });

const parent = { title: "Approvals", to: "/approvals" } as const;

function LoadedApproval() {
  const { id } = Route.useParams();
  const approval = useGet("/v1/approvals/{id}", { path: { id } }, { every: EVERY.often });
  const gone = "Requests are deleted 7 days after they expire. This one may also belong to the other environment.";
  return (
    <ObjectPage query={approval} id={id} parent={parent} noun="request" gone={gone}>
      {(approval) => <ApprovalPage approval={approval} />}
    </ObjectPage>
  );
}

function ApprovalPage({ approval }: { approval: Approval }) {
  const { id, status, agent, waiting_for, asked_by, reviews, reason, answered_at, answered_by, expires_at, token_id } =
    approval;
  const recent = useRecent();
  // Keep the buttons after the request is resolved, so they keep focus.
  const [wasOpen] = useState(status === "pending");
  const model = [agent?.model_provider, agent?.model_name].filter(Boolean).join(" ");
  const facts = {
    "Requested by":
      asked_by.length > 0 &&
      asked_by.map((party) => (
        <div key={party}>
          <Name id={party} />
        </div>
      )),
    "Agent's owner": agent && <Untrusted text={agent.owner} />,
    "Agent's model": model && <Untrusted text={model} />,
    [status === "pending" ? "Waiting for" : "Not met"]: waiting_for && <Untrusted text={waiting_for} />,
    [waiting_for ? "Reviewed by" : "Approved by"]:
      reviews.length > 0 &&
      reviews.map(({ by, name, at }) => (
        <div key={by}>
          <Name id={by} name={name} />, <Time at={at} />
        </div>
      )),
    "Denied by": status === "denied" && answered_by && (
      <>
        <Name id={answered_by} />, <Time at={answered_at} />
      </>
    ),
    [status === "expired" ? "Expired" : "Expires"]: !["denied", "consumed", "canceled"].includes(status) && (
      <Time at={expires_at} />
    ),
    Token: token_id && <Name id={token_id} />,
  };
  return (
    <Page
      title={`Request from ${requesterOf(approval)}`}
      parent={parent}
      id={id}
      badges={<ApprovalStatus of={approval} />}
    >
      <SimpleGrid cols={{ base: 1, md: 2 }} style={{ alignItems: "start" }}>
        <Card approval={approval} recent={recent} menu={<ApprovalMenu of={approval} inRow />}>
          {wasOpen && <ReviewButtons of={approval} isOpen={status === "pending"} onDecision={refresh} />}
        </Card>
        <Stack gap="md">
          {reason && <Quote text={reason} source="The reviewer's reason" />}
          <Panel title="Review">
            <Facts facts={facts} />
          </Panel>
          <History id={id} />
        </Stack>
      </SimpleGrid>
    </Page>
  );
}
