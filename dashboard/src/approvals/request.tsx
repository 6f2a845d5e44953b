// What an approval would allow. The agent controls all of this text, so nothing is truncated and distinct values never
// look alike.

import { Code, Text } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import { useName } from "../api/names";
import type { Schema } from "../api/client";
import { stringify } from "../api/verbatim";
import { ArgumentList, type Arguments, InOrder } from "../ui/arguments";
import { duration } from "../ui/format";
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
  const resource = useName(request.target_service, false);
  if (summary) return <Headline parts={summary.filter(({ kind }) => kind !== "omitted")} />;

  const isRegistered = resource !== undefined && request.target_service.includes(":");
  const target = request.target_service === "any" ? "any resource" : escapeTarget(request.target_service);
  return (
    <span className="headline">
      A token with <Scopes scopes={request.scope} most={3} /> at{" "}
      <Untrusted text={isRegistered ? resource : target} most={80} />
    </span>
  );
}

function Call({ detail: { type: _, ...members } }: { detail: Arguments }) {
  const all = (members.arguments ?? members) as Arguments;
  return (
    <div className="action">
      {stringify(all) !== "{}" ? <ArgumentList of={all} /> : <span className="dimmed">No arguments</span>}
    </div>
  );
}

/** Returns the target as ASCII and without URL credentials. Both Unicode and credentials can spoof a known service. */
function escapeTarget(target: string): string {
  const url = URL.canParse(target) ? new URL(target) : null;
  if (url) url.username = url.password = "";
  return (url?.host ? url.href.replace(/\/$/, "") : target).replace(
    /[^!-~]/gu,
    (it) => `\\u{${it.codePointAt(0)?.toString(16)}}`,
  );
}

function TargetService({ target }: { target: string }) {
  const name = useName(target, false);
  if (target === "any") return <b className="danger">Any service</b>;
  if (!name || !target.includes(":")) return <b>{escapeTarget(target)}</b>;
  return (
    <>
      <Target target={target} />
      <div className="dimmed">{escapeTarget(target).replace(/^https:\/\//, "")}</div>
    </>
  );
}

/** Sorts wildcard scopes last, closest to the buttons. */
const widestLast = (scopes: string[]) => scopes.toSorted((a, b) => Number(a.endsWith("*")) - Number(b.endsWith("*")));

/** Shows what the tool's declaration adds to the arguments. */
function Declared({ of: { amounts, assumed_arguments } }: { of: Approval }) {
  const assumed = assumed_arguments?.map(({ path, value }) => [path, JSON.parse(value)]);
  return (
    <>
      {amounts?.map(({ path, text }) => (
        <div key={path}>
          <Untrusted text={path} /> is <b>{text}</b>
        </div>
      ))}
      {assumed && (
        <div className="action">
          <span className="dimmed">Assumed defaults, for arguments that the agent left out</span>
          <ArgumentList of={Object.fromEntries(assumed)} />
        </div>
      )}
    </>
  );
}

export function Requested({ of, title }: { of: Approval; title: string }) {
  const { request, tool, client, agent } = of;
  const {
    authorization_details: [call] = [],
    target_service,
    scope,
    ttl,
    single_use,
    may_act,
    parent_token_id,
  } = request;
  // The client may have delegated its token. Without that, all registered clients share the agent `unverified`.
  const isOtherAgent = client && agent?.name !== (client.verified ? client.name : "unverified");
  const facts = {
    Tool: tool && <Scopes scopes={[tool]} />,
    [tool ? "Resource" : "Target service"]: <TargetService target={target_service} />,
    [scope.length === 1 ? "Scope" : "Scopes"]: <Scopes scopes={widestLast(scope)} most={scope.length} />,
    Agent: isOtherAgent && <Name id={request.agent_id} name={agent?.name} owner={agent?.owner} />,
    "Valid for": !tool && ttl && `${duration(ttl)}, ${single_use ? "single use" : "reusable"}`,
    "Derived from": !tool && parent_token_id && <Name id={parent_token_id} />,
    "Delegable to": may_act && <Name id={may_act} />,
  };
  return (
    <div className="requested">
      <Text fw={600} mb={8}>
        {title}
      </Text>
      {call && <Call detail={call} />}
      <Declared of={of} />
      <Facts facts={facts} />
    </div>
  );
}
