// An id as people see it: the object's name, which leads to its page.

import { Link } from "@tanstack/react-router";
import { useName } from "../api/names";
import { type Need, useCan } from "../api/session";
import { shortened } from "./copy";
import { Foreign } from "./foreign";

/** The page of each kind of id, by its prefix, and what a caller needs to read it. */
const KINDS = {
  agent: ["/agents/$id", "agents:read"],
  usr: ["/people/$id", "people:read"],
  tok: ["/tokens/$id", "tokens:read"],
  pol: ["/policies/$id", "policies:read"],
  apr: ["/approvals/$id", "approvals:read"],
  evt: ["/audit/$id", "audit:read"],
  res: ["/services/$id", "resources:read"],
  grt: ["/connections/$id", "grants:read"],
  tis: ["/trusted-issuers/$id", "trusted_issuers:read"],
  key: ["/api-keys/$id", "api_keys:read"],
  wh: ["/webhooks/$id", "webhooks:read"],
  dom: ["/domains/$id", "domains:read"],
  idp: ["/sign-in/$id", "identity_providers:read"],
  org: ["/organizations/$id", "operator_key"],
} as const satisfies Record<string, [string, Need]>;

/** The prefixes of the objects that have no name of their own. */
const NAMELESS = /^(tok|apr|evt|grt)_/;

/** Returns whether a text has the form of an id. */
export const isId = (text: string) => /^[a-z]+_[0-9a-z]{26}$/.test(text);

const kindOf = (id: string) => (isId(id) ? KINDS[id.split("_")[0] as keyof typeof KINDS] : undefined);

/** Returns the link to the page of an object, if it has one. */
export function pageOf(id: string) {
  const kind = kindOf(id);
  return kind && { to: kind[0], params: { id } };
}

/** Shows the name of an object, or its shortened id if it has none. It is a link if the caller can read the object. */
export function Name({ id, name }: { id: string; name?: string | null }) {
  const kind = kindOf(id);
  const can = useCan();
  const mayRead = kind !== undefined && can(kind[1]);
  const known = useName(id, mayRead && !name && !NAMELESS.test(id));
  const shown = name ?? known;
  const text = shown ? <Foreign text={shown} most={80} /> : <Unnamed id={id} />;
  if (!mayRead) return <span className="name">{text}</span>;
  return (
    <Link className="name" to={kind[0]} params={{ id }}>
      {text}
    </Link>
  );
}

const Unnamed = ({ id }: { id: string }) =>
  isId(id) ? (
    <span className="mono" title={id}>
      {shortened(id)}
    </span>
  ) : (
    <Foreign text={id} most={80} />
  );

/** Shows the target of a token: by the name of the service, if one is registered for it. */
export function Target({ target }: { target: string }) {
  const mayRead = useCan()("resources:read");
  const known = useName(target, mayRead && /^https?:\/\/[^,]+$/.test(target));
  // An agent can choose the id of a service as its target, which must not pass for that service.
  const name = isId(target) ? undefined : known;
  if (target === "any") return <span>any service</span>;
  if (!name || !mayRead) return <Foreign text={name ?? target} most={80} />;
  return (
    <Link className="name" to="/services/$id" params={{ id: target }} title={target}>
      <Foreign text={name} most={80} />
    </Link>
  );
}
