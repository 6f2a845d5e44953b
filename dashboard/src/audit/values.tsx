// Renders an event's data fields.

import type { ReactNode } from "react";
import { Id } from "../ui/copy";
import { Untrusted } from "../ui/untrusted";
import { duration, number, words } from "../ui/format";
import { isId, Name, Target } from "../ui/name";
import { Facts } from "../ui/page";
import { Scopes } from "../ui/status";
import { exact } from "../ui/time";

/** Labels for fields whose names are not self-explanatory. */
const LABELS: Record<string, string> = {
  act: "Delegation chain",
  allowed_scope: "Allowed scopes",
  api_key_id: "API key",
  call_hash: "Call digest",
  client_auth: "Authenticated by",
  client_name: "Client",
  expires_at: "Expires",
  grant_id: "Grant",
  grant_type: "OAuth grant type",
  jwks: "Public keys",
  jwks_uri: "JWKS URL",
  kid: "Signing key",
  may_act: "Delegable to",
  organization_id: "Organization",
  parent_token_id: "Derived from",
  request: "As requested",
  resource_id: "Resource",
  retry_after: "Retry after",
  scope: "Scopes",
  sub: "Actor",
  subject: "On behalf of",
  target_service: "Target service",
  token_ttl: "Token lifetime",
  ttl: "Lifetime",
};

export function labelOf(field: string): string {
  if (Object.hasOwn(LABELS, field)) return LABELS[field] ?? "";

  const stem = field.replace(/^is_|_id$|_seconds$/, "");
  const text = words(stem).replace(/\b(url|uri|scim|id)(?=s?\b)/g, (acronym) => acronym.toUpperCase());
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Fields whose keys are tenant-defined. */
const OWN_NAMES = ["metadata", "claims", "required_claims"];
/** Free-text fields, where a tenant's value could be mistaken for an ID or a time. */
const FREE_TEXT_FIELDS = [
  "name",
  "description",
  "owner",
  "intent",
  "reason",
  "external_subject",
  "client_name",
  "summary",
];

function text(field: string, value: string): ReactNode {
  if (FREE_TEXT_FIELDS.includes(field)) return <Untrusted text={value} most={1_000} />;
  if (field === "tool") return <Scopes scopes={[value]} />;
  if (field === "target_service") return value === "any" ? <Target target={value} /> : <Untrusted text={value} />;
  if (field === "client_auth" || field === "grant_type")
    return <Untrusted text={words(value.split(":").at(-1) ?? "").replace("api", "API")} />;
  if (field.endsWith("_at") || field.endsWith("_until"))
    return Number.isNaN(Date.parse(value)) ? <Untrusted text={value} /> : exact(value);

  if (/^[0-9a-f]{64}$/.test(value)) return <Id id={value} />;
  return isId(value) ? <Name id={value} /> : <Untrusted text={value} most={1_000} />;
}

export function Value({ field, value }: { field: string; value: unknown }): ReactNode {
  const isEmpty = value instanceof Object ? !Object.keys(value).length : (value ?? "") === "";
  if (isEmpty) return <span className="dimmed">{field === "allowed_scope" && !value ? "not set" : "none"}</span>;

  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return /ttl$|_seconds$|^retry_after$/.test(field) ? duration(value) : number(value);
  if (typeof value === "string") return text(field, value);
  if (!Array.isArray(value)) return <Fields data={value as object} hasOwnNames={OWN_NAMES.includes(field)} />;

  if (value.every((item) => typeof item === "string" && !isId(item))) return <Scopes scopes={value} most={200} />;
  return [...value.entries()].map(([index, item]) => (
    <div key={index} className="item">
      <Value field={field} value={item} />
    </div>
  ));
}

/** Lists the fields that have a value, name first. */
export function Fields({ data, hasOwnNames = false }: { data: object; hasOwnNames?: boolean }) {
  const facts = Object.entries({ name: null, ...data })
    .filter(([, value]) => value !== null && value !== undefined)
    .map(([field, value]) => [
      hasOwnNames ? field : labelOf(field),
      <Value key={field} field={hasOwnNames ? "name" : field} value={value} />,
    ]);
  return <Facts facts={Object.fromEntries(facts)} />;
}
