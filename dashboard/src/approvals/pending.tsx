// The pending approvals of one agent, person, resource or tool, for its page.

import { Link } from "@tanstack/react-router";
import { EVERY, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { number } from "../ui/format";
import { Panel, Row, Rows } from "../ui/page";
import { Status } from "../ui/status";
import { Time } from "../ui/time";
import { Requester, Synopsis } from "./request";

const ROWS_MAX = 5;

type Filter = { agent_id?: string; person_id?: string; resource?: string; tool?: string };

/** Lists the oldest pending requests that match `filter`. Renders nothing if there are none. */
export function PendingApprovals({ filter }: { filter: Filter }) {
  const enabled = useCan()("approvals:read");
  const query = { ...filter, status: "pending", order: "asc", limit: ROWS_MAX } as const;
  const pending = useGet("/v1/approvals", { query }, { enabled, every: EVERY.often, extra: "the pending approvals" });
  if (!pending.data?.data.length) return null;

  const { data, total } = pending.data;
  return (
    <Panel
      title="Pending approvals"
      tone="waiting"
      badge={total !== null && <Status status={number(total)} tone="waiting" />}
      action={
        <Link to="/approvals" search={{ ...filter, tab: "pending" }}>
          Review all
        </Link>
      }
    >
      <Rows>
        {data.map((approval) => (
          <Row key={approval.id} after={<Time at={approval.created_at} />}>
            <Link className="request-link" to="/approvals/$id" params={{ id: approval.id }}>
              <Synopsis of={approval} />
            </Link>
            {!filter.agent_id && (
              <div className="dimmed">
                <Requester of={approval} />
              </div>
            )}
          </Row>
        ))}
      </Rows>
    </Panel>
  );
}
