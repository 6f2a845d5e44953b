// Says why the caller cannot let people sign in. Even the first key of an organisation can lack a permission.

import { Text } from "@mantine/core";
import { PERMISSIONS, type Permission, useCan } from "../api/session";
import { Scopes } from "../ui/status";

export function Lacking() {
  const can = useCan();
  const lacking = (Object.keys(PERMISSIONS) as Permission[]).filter((it) => !can(it));
  if (can("test")) return <Text c="dimmed">Only the live environment can let people sign in.</Text>;
  return (
    <Text c="dimmed" maw={560}>
      Letting people sign in takes every permission, and you lack <Scopes scopes={lacking} most={2} />. Ask an admin, or
      an operator for a key with all of them.
    </Text>
  );
}
