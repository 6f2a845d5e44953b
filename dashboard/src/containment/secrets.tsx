// Credentials that a person or an API key has seen. They work on their own, so each must be rotated.

import { Text } from "@mantine/core";
import { Fragment } from "react";
import type { Schema } from "../api/client";
import { useCan } from "../api/session";
import { count } from "../ui/format";
import { Name, pageOf } from "../ui/name";
import { Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import { Untrusted } from "../ui/untrusted";

const KINDS = [
  ["api_keys", "API key"],
  ["agents", "agent"],
  ["trusted_issuers", "trusted issuer"],
  ["identity_providers", "identity provider"],
  ["webhooks", "webhook"],
  ["resources", "resource"],
  ["sessions", "sign-in link"],
  ["people", "account"],
] as const;

/** Links to an object. Only a person can follow a link into the other environment. */
function Affected({ object: { id, name, environment } }: { object: Schema<"AffectedObject"> }) {
  const can = useCan();
  if (can(environment)) return <Name id={id} name={name} />;
  const text = <Untrusted text={name} most={80} />;
  const href = `/dashboard${pageOf(id)?.to.replace("$id", id)}?env=${environment}`;
  return (
    <>
      {can("person") ? <a href={href}>{text}</a> : text} <span className="dimmed">({environment})</span>
    </>
  );
}

export const AffectedList = ({ objects }: { objects: Schema<"AffectedObject">[] }) =>
  objects.map((object, index) => (
    <Fragment key={object.id}>
      {index > 0 && ", "}
      <Affected object={object} />
    </Fragment>
  ));

/** Groups the objects that need the same remedy and are in the same state. */
function groupsOf(seen: Schema<"SeenSecrets">) {
  type Secret = Schema<"SeenSecret">;
  const groups = new Map<string, Pick<Secret, "remedy" | "contained"> & { noun: string; objects: Secret[] }>();
  for (const [kind, noun] of KINDS) {
    for (const secret of seen[kind]) {
      const { remedy, contained } = secret;
      const key = [kind, remedy, contained].join();
      groups.set(key, { noun, remedy, contained, objects: [...(groups.get(key)?.objects ?? []), secret] });
    }
  }
  return [...groups];
}

type Props = {
  seen: Schema<"SeenSecrets">;
  /** Introduces the list. */
  title: string;
  /** Shown instead of an empty list. */
  none: string;
};

export function SecretsSeen({ seen, title, none }: Props) {
  const groups = groupsOf(seen);
  if (!groups.length) return <Text>{none}</Text>;
  return (
    <div>
      <Text mb="xs">{title}</Text>
      <Rows aria-label="Secrets to rotate">
        {groups.map(([key, { noun, remedy, contained, objects }]) => (
          <Row
            key={key}
            before={<Status status={contained ? "contained" : "usable"} tone={contained ? "neutral" : "waiting"} />}
            after={count(objects.length, noun)}
          >
            <AffectedList objects={objects} />
            <Text c="dimmed">{remedy}</Text>
          </Row>
        ))}
      </Rows>
      {seen.has_more && <Text c="dimmed">There are more. Rotate these, then check again.</Text>}
    </div>
  );
}
