// The settings of the environment that decide beside the policies.

import { Button } from "@mantine/core";
import type { Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { confirm } from "../ui/actions";
import { Loaded } from "../ui/loaded";
import { Panel, Row, Rows } from "../ui/page";
import { Status } from "../ui/status";

type Settings = Schema<"Settings">;

/** One of the two states of a setting: its badge, what it means, the button that leads to it, and the change. */
type State = { badge: string; text: string; button: string; body: Schema<"PatchSettings"> };

/** Each setting: whether it is strict, its lenient state, and its strict one. */
const SETTINGS: [(settings: Settings) => boolean, State, State][] = [
  [
    (it) => it.default_effect === "deny",
    {
      badge: "allow",
      text: "A request that no rule decides is allowed. An agent that asks for itself gets only its allowed scopes. People need access to the service, and an exchange for another service needs a rule.",
      button: "Allow by default",
      body: { default_effect: "allow" },
    },
    {
      badge: "deny",
      text: "A request that no rule decides is denied. Every token needs a rule that allows it, or an approval.",
      button: "Deny by default",
      body: { default_effect: "deny" },
    },
  ],
  [
    (it) => it.verify_requires_target,
    {
      badge: "lenient",
      text: "A verification that names no service accepts a token for any one service.",
      button: "Accept without a service",
      body: { verify_requires_target: false },
    },
    {
      badge: "strict",
      text: "A token for one service is valid only if the verification names that service.",
      button: "Require the service",
      body: { verify_requires_target: true },
    },
  ],
];

const change = ({ text, button, body }: State) =>
  confirm({
    title: `${button}?`,
    body: `${text} This applies to the whole environment at once.`,
    label: button,
    action: (api) => api.PATCH("/v1/settings", { body }),
    report: () => `${text} This now holds on every node.`,
  });

export function Defaults() {
  const canWrite = useCan()("policies:write");
  return (
    <Panel title="Defaults of this environment">
      <Loaded query={useGet("/v1/settings")} what="the settings" height={76}>
        {(settings) => (
          <Rows>
            {SETTINGS.map(([isStrict, lenient, strict]) => {
              const [now, other] = isStrict(settings) ? [strict, lenient] : [lenient, strict];
              const button = (
                <Button variant="subtle" size="compact-sm" onClick={() => change(other)}>
                  {other.button}…
                </Button>
              );
              return (
                <Row key={strict.badge} before={<Status status={now.badge} />} after={canWrite && button}>
                  {now.text}
                </Row>
              );
            })}
          </Rows>
        )}
      </Loaded>
    </Panel>
  );
}
