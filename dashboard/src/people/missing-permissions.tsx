// Explains why the caller cannot set up sign-in.

import { Text } from "@mantine/core";
import { ADMINISTRATIVE, useCan } from "../api/session";
import { Scopes } from "../ui/status";

export function MissingPermissions() {
  const can = useCan();
  const missing = ADMINISTRATIVE.filter((permission) => !can(permission));
  if (can("test")) return <Text c="dimmed">Sign-in can only be set up in the live environment.</Text>;
  return (
    <Text c="dimmed" maw={560}>
      Setting up sign-in requires every permission except billing, and you are missing{" "}
      <Scopes scopes={missing} most={2} />. Ask an admin to do it, or ask an operator for a key with all permissions.
    </Text>
  );
}
