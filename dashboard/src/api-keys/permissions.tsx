// API key permissions: their labels, and the form field for selecting them.

import { Button, Checkbox, Group, Input, Stack } from "@mantine/core";
import type { ReactNode } from "react";
import type { Permission } from "../api/session";
import { count } from "../ui/format";
import { Facts } from "../ui/page";

/** Each permission's area and verb. */
const LABELS: Record<Permission, [area: string, verb: string]> = {
  "agents:read": ["Agents", "read"],
  "agents:write": ["Agents", "change"],
  "tokens:read": ["Tokens", "read"],
  "tokens:issue": ["Tokens", "issue"],
  "tokens:revoke": ["Tokens", "revoke"],
  "approvals:read": ["Approvals", "read"],
  "approvals:write": ["Approvals", "review"],
  "audit:read": ["Audit log", "read"],
  "people:read": ["People", "read"],
  "people:write": ["People", "change"],
  "policies:read": ["Policies", "read"],
  "policies:write": ["Policies", "change"],
  "resources:read": ["Resources", "read"],
  "resources:write": ["Resources", "change"],
  "grants:read": ["Grants", "read"],
  "grants:write": ["Grants", "revoke"],
  "trusted_issuers:read": ["Trusted issuers", "read"],
  "trusted_issuers:write": ["Trusted issuers", "change"],
  "api_keys:read": ["API keys", "read"],
  "api_keys:write": ["API keys", "change"],
  "webhooks:read": ["Webhooks", "read"],
  "webhooks:write": ["Webhooks", "change"],
  "domains:read": ["Domains", "read"],
  "domains:write": ["Domains", "change"],
  "identity_providers:read": ["Identity providers", "read"],
  "billing:read": ["Plan", "read"],
  "billing:write": ["Plan", "change"],
};

export const PERMISSIONS = Object.keys(LABELS) as Permission[];

const isReading = (permission: Permission) => permission.endsWith(":read");
const verbOf = (permission: Permission) => LABELS[permission][1];

/** Groups permissions by area and maps each non-empty group through `show`. */
function byArea<Shown>(permissions: Permission[], show: (own: Permission[]) => Shown): Record<string, Shown> {
  const ordered = PERMISSIONS.filter((permission) => permissions.includes(permission));
  const areas = new Set(ordered.map((permission) => LABELS[permission][0]));

  const shown: Record<string, Shown> = {};
  for (const area of areas) {
    shown[area] = show(ordered.filter((permission) => LABELS[permission][0] === area));
  }
  return shown;
}

const verbs = (permissions: Permission[]) => permissions.map(verbOf).join(", ");

/** Summarizes permissions in a few words. */
export function summary(permissions: Permission[]): string {
  const missing = PERMISSIONS.filter((permission) => !permissions.includes(permission));
  if (!missing.length) return "Everything";
  if (missing.join() === "billing:write") return "Everything except plan changes";

  const areas = Object.entries(byArea(permissions, verbs));
  if (areas.length <= 2) return areas.map((area) => area.join(": ")).join(" · ") || "Nothing";
  if (!permissions.every(isReading)) return count(permissions.length, "permission");
  return missing.some(isReading) ? `Reads ${areas.length} areas` : "Reads everything";
}

export const PermissionFacts = ({ permissions }: { permissions: Permission[] }) => (
  <Facts facts={byArea(permissions, (own) => <span title={own.join(" ")}>{verbs(own)}</span>)} />
);

const PRESETS: Record<string, (permission: Permission) => boolean> = {
  "Issue tokens": (permission) => permission.startsWith("tokens:") || permission === "agents:read",
  "Read only": isReading,
  Everything: () => true,
  Nothing: () => false,
};

type Props = {
  offered: Permission[];
  value?: Permission[];
  onChange: (chosen: Permission[]) => void;
  error?: ReactNode;
};

export function PermissionsField({ offered, value = [], onChange, error }: Props) {
  const box = (permission: Permission) => (
    <Checkbox
      key={permission}
      miw={{ base: 64, xs: 88 }}
      size="xs"
      label={verbOf(permission)}
      aria-label={LABELS[permission].join(": ")}
      title={permission}
      checked={value.includes(permission)}
      onChange={({ target }) =>
        onChange(target.checked ? [...value, permission] : value.filter((other) => other !== permission))
      }
    />
  );
  return (
    <Input.Wrapper
      label="Permissions"
      labelElement="div"
      description="Permissions cannot be changed later. Give the key only what it needs."
      error={error}
    >
      <Stack gap="sm" mb="xs" role="group" aria-label="Permissions">
        <Group gap={6}>
          {Object.entries(PRESETS).map(([label, has]) => (
            <Button key={label} size="xs" variant="default" onClick={() => onChange(offered.filter(has))}>
              {label}
            </Button>
          ))}
        </Group>
        <Facts
          facts={byArea(offered, (own) => (
            <Group gap={8} mih={22}>
              {own.map(box)}
            </Group>
          ))}
        />
      </Stack>
    </Input.Wrapper>
  );
}
