// Sidebar entries and the access each requires.

import { Badge, NavLink, Text } from "@mantine/core";
import {
  type Icon,
  IconBuilding,
  IconCircleCheck,
  IconCloud,
  IconCreditCard,
  IconFileCode,
  IconKey,
  IconLayoutDashboard,
  IconLink,
  IconLogin2,
  IconLogs,
  IconPlugConnected,
  IconRobot,
  IconServer,
  IconShield,
  IconTicket,
  IconTopologyStar3,
  IconUserCircle,
  IconUsers,
  IconWebhook,
  IconWorld,
} from "@tabler/icons-react";
import { Link, type LinkProps } from "@tanstack/react-router";
import { EVERY } from "../api/hooks";
import { type Need, useCan } from "../api/session";
import { useOldest } from "../approvals/waiting";

export type Entry = { title: string; to: NonNullable<LinkProps["to"]>; icon: Icon; need: Need };

const SECTIONS: Record<string, Entry[]> = {
  "": [
    { title: "Overview", to: "/", icon: IconLayoutDashboard, need: "audit:read" },
    { title: "Cluster", to: "/cluster", icon: IconTopologyStar3, need: "operator_key" },
    { title: "Organizations", to: "/organizations", icon: IconBuilding, need: "operator_key" },
    { title: "Approvals", to: "/approvals", icon: IconCircleCheck, need: "approvals:read" },
    { title: "Audit log", to: "/audit", icon: IconLogs, need: "audit:read" },
  ],
  Identities: [
    { title: "Agents", to: "/agents", icon: IconRobot, need: "agents:read" },
    { title: "People", to: "/people", icon: IconUsers, need: "people:read" },
    { title: "Tokens", to: "/tokens", icon: IconTicket, need: "tokens:read" },
  ],
  Access: [
    { title: "Policies", to: "/policies", icon: IconShield, need: "policies:read" },
    { title: "Resources", to: "/resources", icon: IconServer, need: "resources:read" },
    { title: "Grants", to: "/grants", icon: IconLink, need: "grants:read" },
    { title: "Trusted issuers", to: "/trusted-issuers", icon: IconCloud, need: "trusted_issuers:read" },
    { title: "Connect MCP", to: "/mcp", icon: IconPlugConnected, need: "resources:read" },
  ],
  Settings: [
    { title: "Configuration", to: "/configuration", icon: IconFileCode, need: "policies:read" },
    { title: "API keys", to: "/api-keys", icon: IconKey, need: "api_keys:read" },
    { title: "Webhooks", to: "/webhooks", icon: IconWebhook, need: "webhooks:read" },
    { title: "Domains", to: "/domains", icon: IconWorld, need: "domains:read" },
    { title: "Sign-in", to: "/sign-in", icon: IconLogin2, need: "identity_providers:read" },
    { title: "Plan", to: "/plan", icon: IconCreditCard, need: "billing:read" },
    { title: "Your account", to: "/me", icon: IconUserCircle, need: "person" },
  ],
};

/** Returns the sidebar entry a path belongs to. */
export const entryOf = (path: string) =>
  Object.values(SECTIONS)
    .flat()
    .find(({ to }) => to === `/${path.split("/")[1]}`);

/** Returns the pages the caller can use, by section. Approvals are offered to anyone whom a pending one names. */
export function useSections(): [string, Entry[]][] {
  const can = useCan();
  const isAwaited = Boolean(useWaiting().data?.total);
  const isOffered = ({ to, need }: Entry) =>
    (to === "/approvals" && isAwaited) || (can(need) && !(to === "/" && can("operator_key")));
  const sections = Object.entries(SECTIONS).map(([title, all]): [string, Entry[]] => [title, all.filter(isOffered)]);
  return sections.filter(([, entries]) => entries.length > 0);
}

/** Loads the oldest pending approval and the pending count. */
export const useWaiting = () => useOldest(1, EVERY.often);

function Waiting() {
  const { data, error } = useWaiting();
  if (!error && !data?.total) return null;
  return (
    <Badge className="status" data-tone="waiting" title={error ? "Could not load the approvals" : "Pending"}>
      {error ? "?" : data?.total}
    </Badge>
  );
}

export function Navigation({ onChoose }: { onChoose: () => void }) {
  return useSections().map(([section, entries]) => (
    <div key={section}>
      {section && <Text className="section">{section}</Text>}
      {entries.map(({ title, to, icon: Icon }) => (
        <NavLink
          key={to}
          label={title}
          leftSection={<Icon size={17} stroke={1.7} aria-hidden />}
          rightSection={to === "/approvals" && <Waiting />}
          onClick={onChoose}
          renderRoot={(props) => <Link {...props} to={to} activeOptions={{ includeSearch: false }} />}
        />
      ))}
    </div>
  ));
}
