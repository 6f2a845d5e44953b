// Webhook destinations, and where to get each one's URL.

import { Radio, SimpleGrid, Text } from "@mantine/core";
import { IconBrandSlack, IconBrandTeams, IconWebhook } from "@tabler/icons-react";
import type { Webhook } from "./health";
import "./webhooks.css";

export type Format = Webhook["format"];

export const FORMATS = {
  slack: {
    label: "Slack",
    icon: IconBrandSlack,
    summary: "Channel messages",
    example: "https://hooks.slack.com/services/…",
    host: /^hooks\.slack\.com$/,
    help: (
      <>
        <a href="https://api.slack.com/apps" target="_blank" rel="noreferrer">
          Create a Slack app
        </a>
        , turn on <b>Incoming Webhooks</b>, add a webhook for your channel, and copy its URL.
      </>
    ),
  },
  teams: {
    label: "Microsoft Teams",
    icon: IconBrandTeams,
    summary: "Channel cards",
    example: "https://…",
    host: /\.(webhook\.office|api\.powerplatform)\.com$/,
    help: (
      <>
        In the channel's menu, choose <b>Workflows</b>, then <b>Send webhook alerts to a channel</b>. Save it and copy
        its URL.
      </>
    ),
  },
  standard: {
    label: "Your endpoint",
    icon: IconWebhook,
    summary: "Signed JSON events",
    example: "https://example.com/hooks/authrai",
    host: undefined,
    help: undefined,
  },
} satisfies Record<Format, object>;

export const isChat = ({ format }: Pick<Webhook, "format">) => format !== "standard";

/** The API returns only the origin of a chat webhook's URL, because the rest is a secret. */
export const shownUrl = (webhook: Webhook) =>
  isChat(webhook) ? `${new URL(webhook.url).origin}/••••••••` : webhook.url;

export function FormatField({ value, onChange }: { value?: Format; onChange: (format: Format) => void }) {
  return (
    <Radio.Group label="Destination" value={value ?? null} onChange={(format) => onChange(format as Format)}>
      <SimpleGrid cols={{ base: 1, xs: 3 }} spacing="xs">
        {Object.entries(FORMATS).map(([format, { label, icon: Icon, summary }]) => (
          <Radio.Card key={format} value={format} className="destination">
            <Icon size={22} stroke={1.6} aria-hidden />
            <b>{label}</b>{" "}
            <Text span c="dimmed" size="xs">
              {summary}
            </Text>
          </Radio.Card>
        ))}
      </SimpleGrid>
    </Radio.Group>
  );
}
