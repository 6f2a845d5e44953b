// Grant actions.

import type { Schema } from "../api/client";
import { useCan } from "../api/session";
import { ActionMenu, confirm, Guarantee } from "../ui/actions";
import { Untrusted } from "../ui/untrusted";
import { UpstreamAccount } from "./account";

export type Grant = Schema<"Grant">;

/** `path` selects the endpoint for any grant or the one for the caller's own. */
export const revokeGrant = (grant: Grant, path: "/v1/grants/{id}" | "/v1/me/grants/{id}" = "/v1/grants/{id}") =>
  confirm({
    title: "Revoke this grant?",
    body: (
      <>
        <b>
          <Untrusted text={grant.client_name} most={80} />
        </b>{" "}
        loses access to{" "}
        <b>
          <Untrusted text={grant.resource_name ?? "a deleted resource"} most={80} />
        </b>
        . Its tokens are revoked, along with any derived from them. {path === "/v1/grants/{id}" ? "The person" : "You"}{" "}
        can reconnect it.
        {grant.upstream_account && (
          <>
            {" "}
            This also disconnects the <UpstreamAccount account={grant.upstream_account} />, but revokes nothing there.
          </>
        )}
      </>
    ),
    label: "Revoke grant",
    action: (api) => api.DELETE(path, { params: { path: { id: grant.id } } }),
    report: () => <Guarantee>Revoked the grant and its tokens.</Guarantee>,
  });

export function GrantMenu({ grant, inRow }: { grant: Grant; inRow?: boolean }) {
  const mayRevoke = useCan()("grants:write");
  return (
    <ActionMenu
      of={grant.client_name}
      inRow={inRow}
      json={grant}
      read={(api) => api.GET("/v1/grants/{id}", { params: { path: { id: grant.id } } })}
      items={[mayRevoke && { label: "Revoke…", danger: true, onClick: () => revokeGrant(grant) }]}
    />
  );
}
