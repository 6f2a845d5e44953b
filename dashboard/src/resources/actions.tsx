// A resource's action menu.

import { useCan } from "../api/session";
import { ActionMenu, confirm, Guarantee, titled } from "../ui/actions";
import { editResource, type Resource, useCanDefineResources } from "./form";

export function ResourceMenu({
  resource,
  inRow,
  onDeleted,
}: {
  resource: Resource;
  inRow?: boolean;
  onDeleted?: () => void;
}) {
  const mayWrite = useCan()("resources:write");
  const mayDelete = useCanDefineResources();
  const at = { params: { path: { id: resource.id } } };
  const remove = () =>
    confirm({
      title: titled("Delete", resource.name),
      body: "All of its tokens, grants and approvals are revoked, and its tools can no longer be called. If an active rule names it, change that rule first.",
      label: "Delete resource",
      action: (api) => api.DELETE("/v1/resources/{id}", at),
      report: () => <Guarantee>The resource is deleted, and its tokens, grants and approvals are revoked.</Guarantee>,
      onDone: onDeleted,
    });
  return (
    <ActionMenu
      of={resource.name}
      inRow={inRow}
      json={resource}
      read={(api) => api.GET("/v1/resources/{id}", at)}
      items={[
        mayWrite && { label: "Edit…", onClick: () => editResource(resource) },
        mayDelete && { label: "Delete…", danger: true, onClick: remove },
      ]}
    />
  );
}
