// The menu of a trusted issuer.

import type { Action } from "../api/client";
import { useCan } from "../api/session";
import { ActionMenu, confirm, perform, titled } from "../ui/actions";
import { editIssuer, type Issuer } from "./form";

const STAYS = "Tokens that agents have got through it stay valid until they expire.";

export function IssuerMenu({ issuer, inRow, onDeleted }: { issuer: Issuer; inRow?: boolean; onDeleted?: () => void }) {
  const can = useCan();
  const mayWrite = can("trusted_issuers:write");
  const at = { params: { path: { id: issuer.id } } };
  const turn =
    (enabled: boolean): Action<Issuer> =>
    (api) =>
      api.PATCH("/v1/trusted-issuers/{id}", { ...at, body: { enabled } });
  const disable = () =>
    confirm({
      title: titled("Disable", issuer.name),
      body: `Its workloads get no more tokens until you enable it again. ${STAYS}`,
      label: "Disable",
      action: turn(false),
      report: () => "Tokens of the issuer are no longer accepted.",
    });
  const remove = () =>
    confirm({
      title: titled("Stop trusting", issuer.name),
      body: `The identities of agents at this issuer stop working for good. ${STAYS}`,
      label: "Stop trusting",
      action: (api) => api.DELETE("/v1/trusted-issuers/{id}", at),
      report: () => "The issuer is no longer trusted.",
      onDone: onDeleted,
    });
  return (
    <ActionMenu
      of={issuer.name}
      inRow={inRow}
      json={issuer}
      read={(api) => api.GET("/v1/trusted-issuers/{id}", at)}
      items={[
        mayWrite && { label: "Edit…", onClick: () => editIssuer(issuer) },
        mayWrite &&
          can("agents:write") &&
          !issuer.enabled && {
            label: "Enable",
            onClick: () => perform(turn(true), () => "Tokens of the issuer are accepted again."),
          },
        mayWrite && issuer.enabled && { label: "Disable…", danger: true, onClick: disable },
        mayWrite && { label: "Stop trusting…", danger: true, onClick: remove },
      ]}
    />
  );
}
