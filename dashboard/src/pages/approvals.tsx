// Approvals: a queue of token requests that wait for a person, which can be worked through by keyboard.

import { useQuery } from "@tanstack/react-query";
import { type KeyboardEvent, useEffect, useRef, useState } from "react";
import { type Action, type Schema, send } from "../api";
import { PagedTable } from "../list";
import { CurlButton, Notice, Page, Result, Status, Time, useAction } from "../ui";
import { Untrusted, visible } from "../untrusted";

type Approval = Schema<"Approval">;

const answer =
  (approval: Approval, verb: "approve" | "deny"): Action<Approval> =>
  (api) =>
    api.POST(`/v1/approvals/{id}/${verb}`, { params: { path: { id: approval.id } } });

export function Approvals() {
  const query = useQuery({
    queryKey: ["approvals", "pending"],
    queryFn: () => send((api) => api.GET("/v1/approvals", { params: { query: { status: "pending", limit: 100 } } })),
    refetchInterval: 2_000,
  });
  return (
    <Page title="Approvals">
      <Result of={query}>{({ data }) => <Queue approvals={[...data].reverse()} />}</Result>
      <h2>All requests</h2>
      <PagedTable<Approval>
        caption="All approvals"
        queryKey={["approvals", "all"]}
        page={(page) => (api) => api.GET("/v1/approvals", { params: { query: page } })}
        id={(approval) => approval.id}
        empty="No token request has needed an approval yet."
        columns={[
          ["Status", (approval) => <Status value={approval.status} />],
          ["Agent", (approval) => approval.agent?.name ?? approval.request.agent_id],
          ["Scopes", (approval) => approval.request.scope.join(" ")],
          ["Requested", (approval) => <Time at={approval.created_at} />],
          ["Answered", (approval) => <Time at={approval.answered_at} />],
          ["Reason", (approval) => approval.reason ?? "–"],
        ]}
      />
    </Page>
  );
}

function Queue({ approvals }: { approvals: Approval[] }) {
  const list = useRef<HTMLUListElement>(null);
  const move = (event: KeyboardEvent) => {
    const step = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 }[event.key];
    if (!step || !list.current) return;
    event.preventDefault();
    const entries = Array.from(list.current.children) as HTMLElement[];
    const at = entries.findIndex((entry) => entry.contains(document.activeElement));
    entries[Math.min(entries.length - 1, Math.max(0, at + step))]?.focus();
  };
  if (approvals.length === 0) return <p className="empty">No request waits for an answer.</p>;
  return (
    <>
      <p className="hint">
        Keyboard: <kbd>j</kbd> and <kbd>k</kbd> move, <kbd>a</kbd> approves, <kbd>d</kbd> denies.
      </p>
      <ul className="queue" aria-label="Waiting requests" ref={list} onKeyDown={move}>
        {approvals.map((approval, place) => (
          <Waiting key={approval.id} approval={approval} place={place} />
        ))}
      </ul>
    </>
  );
}

function Party({ label, id }: { label: string; id?: string }) {
  if (!id) return null;
  return (
    <>
      <dt>{label}</dt>
      <dd>
        <code>{id}</code>
      </dd>
    </>
  );
}

function Said({ label, text, most }: { label: string; text?: string | null; most?: number }) {
  return (
    <>
      <dt>{label}</dt>
      <dd>{text ? <Untrusted text={text} most={most} /> : "not stated"}</dd>
    </>
  );
}

/** Returns the scopes with the widest last, where they stand next to the buttons. */
function widestLast(scopes: string[]): string[] {
  return [...scopes].sort((a, b) => Number(a.endsWith("*")) - Number(b.endsWith("*")) || b.length - a.length);
}

/** Returns a target in ASCII and without the user of a URL, because either can look like a known service. */
function unmistakable(target: string): string {
  const url = URL.canParse(target) ? new URL(target) : null;
  if (url) url.username = url.password = "";
  return inAscii(url?.host ? url.href : target, /[^!-~]/gu);
}

/** Escapes every character that could look like another one, or not be seen. */
function inAscii(text: string, escaped = /[^ -~]| (?= )/gu): string {
  return text.replace(escaped, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

/** Returns whether a request has been at its place for a second. Agents move the queue with further requests. */
function useSettled(place: number): boolean {
  const [settled, setSettled] = useState<number>();
  useEffect(() => {
    const timer = setTimeout(() => setSettled(place), 1_000);
    return () => clearTimeout(timer);
  }, [place]);
  return settled === place;
}

/** A request. What the agent says comes first, and the facts stand next to the buttons. */
function Waiting({ approval, place }: { approval: Approval; place: number }) {
  const isSettled = useSettled(place);
  const mutation = useAction<Approval>();
  const { request, agent } = approval;
  const shortcut = (event: KeyboardEvent) => {
    const verb = ({ a: "approve", d: "deny" } as const)[event.key];
    if (verb && !event.ctrlKey && !event.metaKey && !mutation.isPending) mutation.mutate(answer(approval, verb));
  };
  return (
    <li
      className="card"
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the focused request receives the keyboard shortcuts.
      tabIndex={0}
      onKeyDown={shortcut}
      aria-label={`Request of ${visible(agent?.name ?? request.agent_id)}`}
    >
      <h2>
        Request of <code>{request.agent_id}</code>
      </h2>
      <blockquote className="said">
        <p className="hint">The agent and its owner say this, and nobody has checked it:</p>
        <dl>
          <Said label="Name" text={agent?.name} />
          <Said label="Owner" text={agent?.owner} />
          <Said label="Model" text={[agent?.model_provider, agent?.model_name].filter(Boolean).join(" ")} />
          <Said label="Intent" text={request.intent} most={600} />
        </dl>
      </blockquote>
      <dl>
        <dt>Requested by</dt>
        <dd>
          <code>{approval.asked_by.join(", ")}</code> <Time at={approval.created_at} />
        </dd>
        <dt>Waits until</dt>
        <dd>
          <Time at={approval.expires_at} />
        </dd>
        <Party label="On behalf of" id={request.subject} />
        <Party label="Derived from" id={request.parent_token_id} />
        <Party label="Can be passed to" id={request.may_act} />
        {request.authorization_details && (
          <>
            <dt>Details</dt>
            <dd>
              <code>{inAscii(JSON.stringify(request.authorization_details))}</code>
            </dd>
          </>
        )}
        <dt>Works</dt>
        <dd>{request.single_use ? "once" : "any number of times"}</dd>
        <dt>Lifetime</dt>
        <dd>{request.ttl} s</dd>
        <dt>Target</dt>
        <dd>
          {request.target_service === "any" ? "any service" : <code>{unmistakable(request.target_service)}</code>}
        </dd>
        <dt>Scopes ({request.scope.length})</dt>
        <dd>
          {widestLast(request.scope).map((scope) => (
            <code key={scope}>{scope} </code>
          ))}
        </dd>
      </dl>
      {mutation.error && <Notice error={mutation.error} />}
      <div className="actions">
        <CurlButton action={answer(approval, "deny")} about="deny" />
        <button type="button" className="danger" onClick={() => mutation.mutate(answer(approval, "deny"))}>
          Deny
        </button>
        <CurlButton action={answer(approval, "approve")} about="approve" />
        <button
          type="button"
          className="primary"
          disabled={!isSettled}
          onClick={() => mutation.mutate(answer(approval, "approve"))}
        >
          Approve
        </button>
      </div>
    </li>
  );
}
