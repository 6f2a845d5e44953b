// The menu of a webhook.

import type { Action } from "../api/client";
import { useCan } from "../api/session";
import { ActionMenu, confirm, perform, titled } from "../ui/actions";
import { openDialog } from "../ui/form";
import { Rotation } from "../ui/rotation";
import { editWebhook, showSigningSecret, useMayEdit } from "./form";
import { hostOf, type Webhook } from "./health";

const at = ({ id }: Webhook) => ({ params: { path: { id } } });
const turn =
  (webhook: Webhook, enabled: boolean): Action<Webhook> =>
  (api) =>
    api.PATCH("/v1/webhooks/{id}", { ...at(webhook), body: { enabled } });

export const enableWebhook = (webhook: Webhook) =>
  perform(turn(webhook, true), () => "The webhook receives events again.");

const disable = (webhook: Webhook) =>
  confirm({
    title: titled("Disable", hostOf(webhook)),
    body: "The events that happen while the webhook is disabled are never sent to it. Those that already wait are sent when you enable it.",
    label: "Disable webhook",
    action: turn(webhook, false),
    report: () => "The webhook is disabled.",
  });

const remove = (webhook: Webhook, onDone?: () => void) =>
  confirm({
    title: titled("Delete", hostOf(webhook)),
    body: "The endpoint gets no more events, not even those that wait for their delivery. This cannot be undone.",
    label: "Delete webhook",
    action: (api) => api.DELETE("/v1/webhooks/{id}", at(webhook)),
    report: () => "The webhook is deleted.",
    onDone,
  });

const rotate = (webhook: Webhook) =>
  openDialog(
    titled("Rotate the secret of", hostOf(webhook)),
    <Rotation<Webhook>
      action={(body) => (api) => api.POST("/v1/webhooks/{id}/rotate-secret", { ...at(webhook), body })}
      onDone={showSigningSecret}
    >
      Until the old secret ends, each message is signed with both, so that your endpoint can switch without missing one.
    </Rotation>,
  );

/** The menu of a webhook. On its own page, the most common actions are buttons instead. */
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
      of={hostOf(webhook)}
      inRow={inRow}
      json={webhook}
      read={(api) => api.GET("/v1/webhooks/{id}", at(webhook))}
      items={[
        inRow && mayEdit && { label: "Edit…", onClick: () => editWebhook(webhook) },
        inRow && mayEdit && !webhook.enabled && { label: "Enable", onClick: () => enableWebhook(webhook) },
        mayWrite && { label: "Rotate the secret…", onClick: () => rotate(webhook) },
        mayEdit && webhook.enabled && { label: "Disable…", danger: true, onClick: () => disable(webhook) },
        mayWrite && { label: "Delete…", danger: true, onClick: () => remove(webhook, onDeleted) },
      ]}
    />
  );
}
