// The webhook list.

import { Button, Text } from "@mantine/core";
import { IconWebhook } from "@tabler/icons-react";
import { createFileRoute } from "@tanstack/react-router";
import { curl, Empty } from "../ui/empty";
import { Untrusted } from "../ui/untrusted";
import { type Column, Lead, List } from "../ui/list";
import { Name } from "../ui/name";
import { Page } from "../ui/page";
import { WebhookMenu } from "../webhooks/actions";
import { Subscribed } from "../webhooks/events";
import { FilterSummary } from "../webhooks/filter";
import { addWebhook, useMayEdit } from "../webhooks/form";
import { FORMATS, shownUrl } from "../webhooks/formats";
import { WebhookError, Health, nameOf, type Webhook } from "../webhooks/health";

export const Route = createFileRoute("/webhooks/")({ component: Webhooks });

const COLUMNS: Column<Webhook>[] = [
  {
    title: "Webhook",
    cell(webhook) {
      const { icon: Icon } = FORMATS[webhook.format];
      return (
        <Lead mark={<Icon />} detail={<Untrusted text={webhook.description ?? shownUrl(webhook)} />}>
          <Name id={webhook.id} name={nameOf(webhook)} />
        </Lead>
      );
    },
  },
  {
    title: "Destination",
    cell: (webhook) => (
      <Text span textWrap="nowrap">
        {FORMATS[webhook.format].label}
      </Text>
    ),
  },
  {
    title: "Status",
    cell: (webhook) => (
      <>
        <Health webhook={webhook} />
        <Text c="var(--bad)" size="xs" maw={440} mt={2}>
          <WebhookError webhook={webhook} />
        </Text>
      </>
    ),
  },
  {
    title: "Receives",
    cell: (webhook) => (
      <>
        <Subscribed events={webhook.events} most={2} />
        <FilterSummary webhook={webhook} />
      </>
    ),
  },
  { title: "", cell: (webhook) => <WebhookMenu webhook={webhook} inRow /> },
];

const FIRST = { url: "https://example.com/hooks/authrai", events: ["approval.requested", "token.denied"] };

function Webhooks() {
  const action = useMayEdit() && <Button onClick={() => addWebhook()}>New webhook</Button>;
  const empty = (
    <Empty
      icon={IconWebhook}
      guide="slack"
      title="Send events to Slack, Teams or your own systems"
      action={action}
      snippet={curl("/v1/webhooks", FIRST)}
    >
      Notify a chat channel when a request needs approval, or send every event to your SIEM.
    </Empty>
  );
  return (
    <Page
      title="Webhooks"
      description="Chat channels and endpoints that receive events as they happen, with at-least-once delivery."
      actions={action}
    >
      <List path="/v1/webhooks" what="webhooks" columns={COLUMNS} empty={empty} />
    </Page>
  );
}
