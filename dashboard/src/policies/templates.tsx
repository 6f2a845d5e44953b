// Templates for common policies.

import { Button, Menu, Paper, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import { IconChevronDown } from "@tabler/icons-react";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { callTemplates, type Template } from "./call-templates";
import { RuleBadge, RuleSentence } from "./sentence";

type Resource = Schema<"Resource">;

const FOR_TOKENS: Record<string, Template> = {
  approval: {
    name: "Require approval for payments",
    rules: [{ effect: "require_approval", scopes: ["payments.*"], single_use: true }],
  },
  writes: { name: "No database writes", rules: [{ effect: "deny", scopes: ["db.write", "db.delete"] }] },
  throttle: { name: "Fair use", rules: [{ effect: "throttle", limit: 600, window_seconds: 3_600 }] },
  chains: {
    name: "Short delegation chains",
    rules: [{ effect: "deny", condition: "request.delegation.depth > 2" }],
  },
  lifetime: { name: "Short-lived tokens", rules: [{ effect: "deny", condition: "request.ttl > 3600" }] },
  service: {
    name: "Require a target service",
    rules: [{ effect: "deny", condition: "request.target_service == 'any'" }],
  },
};

/** Returns the template with this key, if there is one. Its call rule applies at `resource`. */
export function templateOf(key: string, resource?: Resource): Template | undefined {
  return callTemplates(resource)[key] ?? FOR_TOKENS[key];
}

function Cards({ title, templates }: { title: string; templates: Record<string, Template> }) {
  return (
    <>
      <Title order={2}>{title}</Title>
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        {Object.entries(templates).map(([template, { name, rules }]) => (
          <Paper key={template} className="panel">
            <RuleBadge rule={rules[0]} />{" "}
            <Link to="/policies/new" search={{ template }}>
              {name}
            </Link>
            <Text c="dimmed" mt={6} component="div">
              <RuleSentence rule={rules[0]} />
            </Text>
          </Paper>
        ))}
      </SimpleGrid>
    </>
  );
}

export const Templates = () => (
  <Stack component="section" aria-label="Templates">
    <Cards title="For tool calls" templates={callTemplates()} />
    <Cards title="For token requests" templates={FOR_TOKENS} />
  </Stack>
);

/** With a `resource`, offers only call rules for it. */
export function TemplateMenu({ resource }: { resource?: Resource }) {
  const forCalls = callTemplates(resource);
  if (!Object.keys(forCalls).length) return null;

  const items = (templates: Record<string, Template>) =>
    Object.entries(templates).map(([template, { name }]) => (
      <Menu.Item
        key={template}
        renderRoot={(props) => <Link {...props} to="/policies/new" search={{ template, resource: resource?.id }} />}
      >
        {name}
      </Menu.Item>
    ));
  return (
    <Menu position="bottom-end">
      <Menu.Target>
        <Button variant="default" size={resource && "xs"} rightSection={<IconChevronDown size={14} />}>
          {resource ? "Add a rule" : "Templates"}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label>Tool calls</Menu.Label>
        {items(forCalls)}
        {!resource && (
          <>
            <Menu.Label>Token requests</Menu.Label>
            {items(FOR_TOKENS)}
          </>
        )}
      </Menu.Dropdown>
    </Menu>
  );
}
