// What an approval would allow. The agent controls all of this text, so nothing is truncated and distinct values never
// look alike.

import { Code, Text } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import { useName } from "../api/names";
import type { Schema } from "../api/client";
import { ArgumentList, InOrder } from "../ui/arguments";
import { count, duration } from "../ui/format";
import { Name, qualifierOf, Target } from "../ui/name";
import { Facts } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Untrusted } from "../ui/untrusted";
import "./approvals.css";

export type Approval = Schema<"Approval">;
type Part = Schema<"SummaryPart">;

/** Names who asks: the client that a person connected, or else the agent. */
export const requesterOf = ({ client, agent, request }: Approval) => client?.name ?? agent?.name ?? request.agent_id;

/** Like `requesterOf`, but distinguishes agents with the same name. For screen readers. */
export const requesterLabelOf = (of: Approval) =>
  `${requesterOf(of)} (${qualifierOf(of.request.agent_id, of.client ? null : of.agent?.owner)})`;

/** Always includes an agent's owner and ID, since a reviewer may never see its namesakes. */
export function Requester({ of: { client, agent, request } }: { of: Approval }) {
  return (
    <>
      <Name id={request.agent_id} name={client?.name ?? agent?.name} owner={client ? undefined : agent?.owner} />
      {client?.verified === false && (
        <>
          {" "}
          <Status status="unverified" tone="waiting" />
        </>
      )}
      {client?.host && (
        <span className="dimmed">
          {" "}
          (<Untrusted text={client.host} />)
        </span>
      )}
    </>
  );
}

const PARTS: Record<Part["kind"], (text: string) => ReactNode> = {
  text: (text) => text,
  tool: (text) => <Code fz="0.9em">{text}</Code>,
  value: (text) => (
    <mark title="Chosen by the agent">
      <InOrder text={text} />
    </mark>
  ),
  missing: (text) => <span className="danger">{text}</span>,
  resource: (text) => <bdi>{text}</bdi>,
  omitted: (text) => <span className="omitted">{text}</span>,
};

/** Shows a call's headline, with the values that the agent chose marked. The server has escaped every part. */
export const Headline = ({ parts }: { parts: Part[] }) => (
  <span className="headline">
    {[...parts.entries()].map(([index, { kind, text }]) => (
      <Fragment key={index}>{PARTS[kind](text)}</Fragment>
    ))}
  </span>
);

/** Describes a request in one line that contains no links. */
export function Synopsis({ of: { summary, request } }: { of: Approval }) {
  const resource = useName(request.resource_id ?? "", false);
  if (summary) return <Headline parts={summary.filter(({ kind }) => kind !== "omitted")} />;

  const target = request.target_service === "any" ? "any resource" : escapeTarget(request.target_service);
  return (
    <span className="headline">
      A token with <Scopes scopes={request.scope} most={3} /> at <Untrusted text={resource ?? target} most={80} />
    </span>
  );
}

/** Returns the target as ASCII and without URL credentials. Both Unicode and credentials can spoof a known resource. */
function escapeTarget(target: string): string {
  const url = URL.canParse(target) ? new URL(target) : null;
  if (url) url.username = url.password = "";
  return (url?.host ? url.href.replace(/\/$/, "") : target).replace(
    /[^!-~]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
}

function Resource({ of: { target_service: target, resource_id } }: { of: Approval["request"] }) {
  const name = useName(resource_id ?? "", false);
  if (target === "any") return <b className="danger">Any resource</b>;
  if (!name) return <b>{escapeTarget(target)}</b>;
  return (
    <>
      <Target target={target} resourceId={resource_id} />{" "}
      <span className="dimmed">{escapeTarget(target).replace(/^https:\/\//, "")}</span>
    </>
  );
}

/** Says who asks, and for whom. */
export function Asks({ of, isOpen }: { of: Approval; isOpen: boolean }) {
  const { tool, request } = of;
  return (
    <div>
      <Requester of={of} /> {isOpen ? "asks" : "asked"} {tool ? "to make this call" : "for a token"}
      {request.subject && (
        <>
          , on behalf of <Name id={request.subject} name={request.subject_name} />
        </>
      )}
      .
    </div>
  );
}

/** Sorts wildcard scopes last, closest to the buttons. */
const widestLast = (scopes: string[]) => scopes.toSorted((a, b) => Number(a.endsWith("*")) - Number(b.endsWith("*")));

function Call({ of, tool }: { of: Approval; tool: string }) {
  return (
    <>
      <div className="callee">
        {of.tool_title && (
          <>
            <Untrusted text={of.tool_title} />{" "}
          </>
        )}
        <Scopes scopes={[tool]} /> at <Resource of={of.request} />
        {of.argument_count > 1 && <span className="dimmed"> · {count(of.argument_count, "value")}</span>}
      </div>
      {of.arguments.length > 0 ? (
        <ArgumentList of={of.arguments} />
      ) : (
        <div className="dimmed no-arguments">No arguments</div>
      )}
    </>
  );
}

/** Shows everything that an approval would allow. */
export function Requested({ of, title }: { of: Approval; title?: string }) {
  const { request, tool, client, agent } = of;
  const { scope, ttl, may_act, parent_token_id } = request;
  // The client may have delegated its token. Without that, all registered clients share the agent `unverified`.
  const isOtherAgent = client && agent?.name !== (client.verified ? client.name : "unverified");
  const facts = {
    Resource: !tool && <Resource of={request} />,
    [scope.length === 1 ? "Scope" : "Scopes"]: !tool && <Scopes scopes={widestLast(scope)} most={scope.length} />,
    Agent: isOtherAgent && <Name id={request.agent_id} name={agent?.name} owner={agent?.owner} />,
    "Valid for": !tool && ttl && `${duration(ttl)}, reusable`,
    "Derived from": !tool && parent_token_id && <Name id={parent_token_id} />,
    "Delegable to": may_act && <Name id={may_act} />,
  };
  return (
    <div className="requested">
      {title && <Text fw={600}>{title}</Text>}
      {tool && <Call of={of} tool={tool} />}
      {Object.values(facts).some(Boolean) && <Facts facts={facts} />}
    </div>
  );
}
