// Links to the rule that decided a request, or would decide it.

import { Link } from "@tanstack/react-router";
import { useName } from "../api/names";
import { useCan } from "../api/session";
import { Untrusted } from "../ui/untrusted";
import { Mention, Name, Qualifier } from "../ui/name";
import type { Change } from "./draft";

type Props = { id: string; name?: string | null; rule?: number | null; changes?: Change[] };

/** Shows a policy's name, linked to the rule. A policy that exists only in `changes` has no page to link to. */
export function RuleLink({ id, name, rule, changes = [] }: Props) {
  const canRead = useCan()("policies:read");
  const shown = useName(id, canRead && !name) ?? name;

  if (changes.some((change) => change.action === "create" && change.policy.name === name))
    return (
      <b>
        <Untrusted text={name ?? ""} most={80} />
      </b>
    );
  if (!canRead || !shown) return <Name id={id} name={shown} />;

  return (
    <>
      <Link className="name" to="/policies/$id" params={{ id }} search={{ rule: rule?.toString() }}>
        <Mention name={shown} />
      </Link>
      <Qualifier id={id} name={shown} />
    </>
  );
}
