// An approval's action menu.

import { ActionMenu } from "../ui/actions";
import { copy } from "../ui/copy";
import { copyAsCurl, notify } from "../ui/form";
import { approval, deny, useReviewEligibility } from "./review";
import { type Approval, requesterLabelOf } from "./request";

export function ApprovalMenu({ of, inRow = false }: { of: Approval; inRow?: boolean }) {
  const { id, status, approval_url } = of;
  const { canDeny } = useReviewEligibility(of);
  const canWithdraw = status === "approved" || (of.token_id !== null && status === "consumed" && of.request.single_use);
  const items = [
    status === "pending" && {
      label: "Copy reviewer link",
      onClick: async () => (await copy(approval_url)) && notify("Link copied."),
    },
    status === "pending" && { label: "Copy approval as curl", onClick: () => copyAsCurl(approval(id)) },
    canWithdraw && canDeny && { label: "Withdraw approval…", danger: true, onClick: () => deny(of) },
  ];
  return (
    <ActionMenu
      of={`the request from ${requesterLabelOf(of)}`}
      inRow={inRow}
      items={items}
      json={of}
      read={(api) => api.GET("/v1/approvals/{id}", { params: { path: { id } } })}
    />
  );
}
