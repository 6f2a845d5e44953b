// A table of grants: which host acts for whom, on which resource.

import { IconLink } from "@tabler/icons-react";
import type { ReactNode } from "react";
import type { Params } from "../api/hooks";
import { Lead, List } from "../ui/list";
import { Name } from "../ui/name";
import { Scopes } from "../ui/status";
import { Time } from "../ui/time";
import { UpstreamAccount } from "./account";
import { GrantMenu } from "./actions";

type Props = { query: NonNullable<Params<"/v1/grants">["query"]>; empty: ReactNode; size?: number };

/** Omits any column that `query` fixes to a single value. */
export function GrantList({ query, empty, size }: Props) {
  return (
    <List
      path="/v1/grants"
      params={{ query }}
      what="grants"
      size={size}
      empty={empty}
      columns={[
        {
          title: "Host",
          cell: (grant) => (
            <Lead mark={<IconLink />}>
              <Name id={grant.id} name={grant.client_name} />
            </Lead>
          ),
        },
        !query.person_id && {
          title: "On behalf of",
          cell: (grant) => <Name id={grant.person_id} name={grant.person_name} />,
        },
        !query.resource_id && {
          title: "Resource",
          cell: (grant) => <Name id={grant.resource_id} name={grant.resource_name} />,
        },
        {
          title: "Scopes",
          cell: (grant) => (
            <>
              <Scopes scopes={grant.scope} most={3} />
              {grant.upstream_account && (
                <div className="dimmed">
                  Uses their <UpstreamAccount account={grant.upstream_account} /> until revoked
                </div>
              )}
            </>
          ),
        },
        { title: "Last used", end: true, cell: (grant) => <Time at={grant.last_used_at} /> },
        { title: "", cell: (grant) => <GrantMenu grant={grant} inRow /> },
      ]}
    />
  );
}
