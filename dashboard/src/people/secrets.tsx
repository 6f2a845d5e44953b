// Secrets a person has seen that work without them, and must be rotated when they leave.

import type { Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { SecretsSeen } from "../containment/secrets";
import { openDialog } from "../ui/form";
import { Loaded } from "../ui/loaded";
import { type Person, Who } from "./forms";

export const PersonSecrets = ({ seen }: { seen: Schema<"SeenSecrets"> }) => (
  <SecretsSeen
    seen={seen}
    title="They may hold these credentials too. Follow up on each when they leave."
    none="They have not set up any credentials that work without them."
  />
);

export const showSecretsSeen = (person: Person) =>
  openDialog(
    <>
      Secrets <Who person={person} /> has seen
    </>,
    <CurrentSecrets id={person.id} />,
  );

function CurrentSecrets({ id }: { id: string }) {
  const query = useGet("/v1/people/{id}/offboard", { path: { id } });
  return (
    <Loaded query={query} what="the secrets">
      {({ secrets_seen }) => <PersonSecrets seen={secrets_seen} />}
    </Loaded>
  );
}
