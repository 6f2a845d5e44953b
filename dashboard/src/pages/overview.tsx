// The overview of an organisation: its tokens over time, its agents, the node, and the latest events.

import { useQueries, useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { send } from "../api";
import { useIdentity } from "../session";
import { useLatestEvents } from "../stream";
import { Notice, Page, Result, Status, Time } from "../ui";

const EVENTS = ["token.issued", "token.denied", "token.revoked"] as const;
const BUCKETS = 12;
const BUCKET_MS = 5 * 60_000;

export function Overview() {
  const { permissions } = useIdentity();
  return (
    <Page title="Overview">
      <div className="cards">
        <ActiveAgents />
        <Node />
      </div>
      {permissions.includes("audit:read") ? (
        <>
          <Chart />
          <Latest />
        </>
      ) : (
        <p className="notice muted">The permission audit:read would show tokens over time and the latest events.</p>
      )}
    </Page>
  );
}

function ActiveAgents() {
  const query = useQuery({
    queryKey: ["agents", "active"],
    queryFn: () => send((api) => api.GET("/v1/agents", { params: { query: { status: "active", limit: 1 } } })),
    refetchInterval: 15_000,
  });
  return (
    <section className="card">
      <h2>Active agents</h2>
      <Result of={query}>
        {({ total }) => (
          <Link href="/agents" className="figure">
            {total.toLocaleString()}
          </Link>
        )}
      </Result>
    </section>
  );
}

function Node() {
  const query = useQuery({
    queryKey: ["readyz"],
    queryFn: () => send((api) => api.GET("/readyz")),
    refetchInterval: 5_000,
  });
  return (
    <section className="card">
      <h2>Cluster</h2>
      <Result of={query}>
        {({ warnings }) => (
          <>
            <p className="figure">
              <Status value={warnings.length ? "warning" : "ready"} />
            </p>
            {warnings.map(({ code, detail }) => (
              <p key={code}>{detail}</p>
            ))}
          </>
        )}
      </Result>
    </section>
  );
}

/** Shows the events of the last hour. A count never changes once its five minutes are over. */
function Chart() {
  const now = Math.floor(Date.now() / BUCKET_MS) * BUCKET_MS;
  const starts = Array.from({ length: BUCKETS }, (_, at) => now - (BUCKETS - 1 - at) * BUCKET_MS);
  const cells = EVENTS.flatMap((event) => starts.map((start) => ({ event, start })));
  const { counts, error } = useQueries({
    queries: cells.map(({ event, start }) => ({
      queryKey: ["count", event, start],
      queryFn: async () => {
        const [from, to] = [start, start + BUCKET_MS].map((at) => new Date(at).toISOString());
        const page = await send((api) => api.GET("/v1/audit", { params: { query: { event, from, to, limit: 1 } } }));
        return page.total;
      },
      staleTime: start === now ? 0 : Number.POSITIVE_INFINITY,
      refetchInterval: (query: { state: { error: unknown } }) => (start === now || query.state.error ? 5_000 : false),
    })),
    // A count that the node has not given is unknown, and not zero.
    combine: (results) => ({
      counts: results.map((result) => (result.isSuccess ? result.data : null)),
      error: results.find((result) => result.error)?.error,
    }),
  });
  const most = Math.max(1, ...counts.map((count) => count ?? 0));
  return (
    <section className="card">
      <h2>Tokens in the last hour</h2>
      {error && <Notice error={error} />}
      {EVENTS.map((event, row) => {
        const values = counts.slice(row * BUCKETS, (row + 1) * BUCKETS);
        const total = values.includes(null) ? "unknown" : values.reduce<number>((sum, value) => sum + (value ?? 0), 0);
        const name = event.replace("token.", "");
        return (
          <div key={event} className="bars">
            <span className="label">
              {name} <strong>{total.toLocaleString()}</strong>
            </span>
            <svg
              viewBox="0 0 240 40"
              preserveAspectRatio="none"
              role="img"
              aria-label={`${total} tokens ${name} in the last hour`}
            >
              {values.map((value, at) => {
                if (value === null) return null;
                const height = value ? Math.max(2, (38 * value) / most) : 0.5;
                return (
                  <rect key={starts[at]} className={name} x={at * 20 + 2} width={16} y={40 - height} height={height}>
                    <title>{`${new Date(starts[at] ?? 0).toLocaleTimeString()}: ${value}`}</title>
                  </rect>
                );
              })}
            </svg>
          </div>
        );
      })}
    </section>
  );
}

function Latest() {
  const { events, error } = useLatestEvents();
  return (
    <section className="card">
      <h2>Latest events</h2>
      {error && <Notice error={error} />}
      {events.length === 0 && !error && <p className="empty">Events appear here as they happen.</p>}
      <ol className="events" aria-live="polite">
        {events.map((event) => (
          <li key={event.id}>
            <code>{event.event}</code> <span>{event.agent_id ?? event.token_id ?? event.actor.id}</span>{" "}
            <Time at={event.at} />
          </li>
        ))}
      </ol>
    </section>
  );
}
