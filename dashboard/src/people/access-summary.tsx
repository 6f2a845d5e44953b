// A summary of a person's grants and tokens in the live environment, shown before they are revoked.

import { EVERY, PAGE_MAX, useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { count, totalOf } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Name } from "../ui/name";
import { Facts } from "../ui/page";

const NAMED_MAX = 5;

export function AccessSummary({ id }: { id: string }) {
  const can = useCan();
  const every = EVERY.often;
  const grants = useGet(
    "/v1/grants",
    { query: { person_id: id, limit: NAMED_MAX } },
    { enabled: can("grants:read"), every },
  );
  const tokens = useGet(
    "/v1/tokens",
    { query: { subject: id, limit: PAGE_MAX } },
    { enabled: can("tokens:read"), every },
  );
  const granted = grants.isEnabled && (
    <Loaded query={grants} what="the grants" height={21}>
      {({ data, total }) => (
        <>
          {data.map((grant) => (
            <div key={grant.id}>
              <Name id={grant.id} name={grant.client_name} /> on{" "}
              <Name id={grant.resource_id} name={grant.resource_name} />
            </div>
          ))}
          {total !== null && total > data.length && `and ${count(total - data.length, "other")}`}
          {total === 0 && "None"}
        </>
      )}
    </Loaded>
  );
  const live = tokens.isEnabled && (
    <Loaded query={tokens} what="the tokens" height={21}>
      {(list) => {
        const holders = [...new Set(list.data.map(({ agent_id }) => agent_id))];
        return (
          <>
            {totalOf(list.total, "active token")}
            {holders.slice(0, NAMED_MAX).map((agent) => (
              <div key={agent}>
                held by <Name id={agent} />
              </div>
            ))}
            {(list.has_more || holders.length > NAMED_MAX) && <div>Other agents may also hold tokens.</div>}
          </>
        );
      }}
    </Loaded>
  );
  if (!granted && !live) return null;
  return (
    <figure className="quote">
      <figcaption className="dimmed">In the live environment</figcaption>
      <Facts facts={{ Grants: granted, Tokens: live }} />
    </figure>
  );
}
