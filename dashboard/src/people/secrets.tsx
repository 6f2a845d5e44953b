// The secrets that a person has seen and that work without them, which someone must rotate when the person leaves.

import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type Schema, send } from "../api/client";
import { useIdentity } from "../api/session";
import { Foreign } from "../ui/foreign";
import { openDialog } from "../ui/form";
import { Loaded } from "../ui/loaded";
import { Name } from "../ui/name";
import { Row, Rows } from "../ui/page";
import { type Person, Who } from "./forms";

export function SecretsSeen({ seen }: { seen: Schema<"SeenSecrets"> }) {
  const { environment } = useIdentity();
  const rows = (kind: string, secrets: Schema<"SeenSecret">[]) =>
    secrets.map(({ id, name, environment: its }) => (
      <Row key={id} after={`${kind}, ${its}`}>
        {its === environment ? <Name id={id} name={name} /> : <Foreign text={name} most={80} />}
      </Row>
    ));
  const all = [...rows("API key", seen.api_keys), ...rows("agent", seen.agents)];
  if (!all.length) return <Text>They have seen no secret of an API key or an agent that works without them.</Text>;
  return (
    <div>
      <Text mb="xs">They have seen these secrets, which work without them. Rotate each if the person leaves.</Text>
      <Rows>{all}</Rows>
      {seen.has_more && <Text c="dimmed">There are more. Rotate these, and look again.</Text>}
    </div>
  );
}

export const showSecretsSeen = (person: Person) =>
  openDialog(
    <>
      Secrets that <Who person={person} /> has seen
    </>,
    <CurrentSecrets id={person.id} />,
  );

/** The API lists them in the answer to an update, also to one that changes nothing. */
function CurrentSecrets({ id }: { id: string }) {
  const query = useQuery({
    queryKey: ["secrets seen", id],
    queryFn: () => send((api) => api.PATCH("/v1/people/{id}", { params: { path: { id } }, body: {} })),
    gcTime: 0,
  });
  return (
    <Loaded query={query} what="the secrets">
      {({ secrets_seen }) => <SecretsSeen seen={secrets_seen} />}
    </Loaded>
  );
}
