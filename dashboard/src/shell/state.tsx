// Top bar indicators: node health and the current environment.

import { Button, Menu, Text } from "@mantine/core";
import { IconActivity, IconChevronDown } from "@tabler/icons-react";
import { useLocation } from "@tanstack/react-router";
import { EVERY, useGet } from "../api/hooks";
import { useIdentity } from "../api/session";
import { count } from "../ui/format";

/** Tenants cannot see cluster members, so this shows the readiness of the node serving the page. */
export function Health() {
  const { data, error } = useGet("/readyz", undefined, { every: EVERY.often });
  if (!data && !error) return null;
  const warnings = data?.warnings.length ?? 0;
  return (
    <Text
      className={error ? "health danger" : "health dimmed"}
      visibleFrom={error ? undefined : "sm"}
      title={error ? `Could not reach a ready node. ${error.message}` : undefined}
    >
      <IconActivity size={15} aria-hidden />
      {error ? "Node not ready" : warnings ? `Node ready, ${count(warnings, "warning")}` : "Node ready"}
    </Text>
  );
}

const NAMES = { live: "Live", test: "Test" };

/** Returns the URL of the current section's list. Switching goes there, because objects differ between environments. */
const useListUrl = () => useLocation({ select: ({ pathname }) => `/dashboard/${pathname.split("/")[1]}` });

export function TestBanner() {
  const list = useListUrl();
  return (
    <aside className="test-mode banner" aria-label="Test mode">
      Test mode
      <Text span visibleFrom="sm">
        Agents, tokens and policies here are separate from your live ones.
      </Text>
      {useIdentity().person && <a href={list}>Switch to live</a>}
    </aside>
  );
}

/** People can switch environments; a key is tied to one. */
export function EnvironmentMenu() {
  const { environment, person } = useIdentity();
  const list = useListUrl();
  if (!environment) return null;
  return (
    <Menu position="bottom-end" width={240}>
      <Menu.Target>
        <Button
          variant="default"
          size="xs"
          h={32}
          fz="md"
          flex="none"
          aria-label={`Environment: ${NAMES[environment]}`}
          leftSection={<span className="dot" data-tone={environment === "live" ? "good" : "waiting"} />}
          rightSection={<IconChevronDown size={14} />}
        >
          {NAMES[environment]}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {!person && (
          <Menu.Label>An API key belongs to one environment. Sign in with another key to see the other.</Menu.Label>
        )}
        <Menu.Item component="a" href={list} disabled={!person}>
          Live
        </Menu.Item>
        <Menu.Item component="a" href={`${list}?env=test`} disabled={!person}>
          Test
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
