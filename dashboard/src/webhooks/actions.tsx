// A webhook's action menu.

import type { Action } from "../api/client";
import { useCan } from "../api/session";
import { ActionMenu, confirm, perform, titled } from "../ui/actions";
import { openDialog } from "../ui/dialog";
import { Rotation } from "../ui/rotation";
import { editWebhook, showSigningSecret, useMayEdit } from "./form";
import { isChat } from "./formats";
import { nameOf, type Webhook } from "./health";

const at = ({ id }: Webhook) => ({ params: { path: { id } } });
const turn =
  (webhook: Webhook, enabled: boolean): Action<Webhook> =>
  (api) =>
    api.PATCH("/v1/webhooks/{id}", { ...at(webhook), body: { enabled } });

export const enableWebhook = (webhook: Webhook) => perform(turn(webhook, true), () => "Webhook enabled.");

const disable = (webhook: Webhook) =>
  confirm({
    title: titled("Disable", nameOf(webhook)),
    body: "Events that occur while the webhook is disabled are never sent. Events already queued are sent when you enable it again.",
    label: "Disable webhook",
    action: turn(webhook, false),
    report: () => "Webhook disabled.",
  });

const remove = (webhook: Webhook, onDone?: () => void) =>
  confirm({
    title: titled("Delete", nameOf(webhook)),
    body: "The endpoint receives no more events, including those already queued. This cannot be undone.",
    label: "Delete webhook",
    action: (api) => api.DELETE("/v1/webhooks/{id}", at(webhook)),
    report: () => "Webhook deleted.",
    onDone,
  });

const rotate = (webhook: Webhook) =>
  openDialog(
    titled("Rotate the secret for", nameOf(webhook)),
    <Rotation<Webhook>
      action={(body) => (api) => api.POST("/v1/webhooks/{id}/rotate-secret", { ...at(webhook), body })}
      onDone={showSigningSecret}
    >
      Until the old secret expires, messages are signed with both secrets, so your endpoint can switch without missing
      any.
    </Rotation>,
  );

/** A webhook's action menu. Its detail page shows the most common actions as buttons instead. */
export function WebhookMenu({
  webhook,
  inRow = false,
  onDeleted,
}: {
  webhook: Webhook;
  inRow?: boolean;
  onDeleted?: () => void;
}) {
  const mayWrite = useCan()("webhooks:write");
  const mayEdit = useMayEdit();
  return (
    <ActionMenu
      of={nameOf(webhook)}
      inRow={inRow}
      json={webhook}
      read={(api) => api.GET("/v1/webhooks/{id}", at(webhook))}
      items={[
        inRow && mayEdit && { label: "Edit…", onClick: () => editWebhook(webhook) },
        inRow && mayEdit && !webhook.enabled && { label: "Enable", onClick: () => enableWebhook(webhook) },
        mayWrite && !isChat(webhook) && { label: "Rotate secret…", onClick: () => rotate(webhook) },
        mayEdit && webhook.enabled && { label: "Disable…", danger: true, onClick: () => disable(webhook) },
        mayWrite && { label: "Delete…", danger: true, onClick: () => remove(webhook, onDeleted) },
      ]}
    />
  );
}
