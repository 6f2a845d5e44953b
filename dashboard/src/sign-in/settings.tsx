// The settings of the environment: which hosts people can connect, and how strict tokens are.

import { Button, Fieldset, Stack, Switch, TagsInput } from "@mantine/core";
import { useForm } from "@mantine/form";
import type { ReactNode } from "react";
import type { Action, Schema } from "../api/client";
import { useGet } from "../api/hooks";
import { useCan } from "../api/session";
import { confirm } from "../ui/actions";
import { Snippet } from "../ui/copy";
import { ApiForm, changed, tell } from "../ui/form";
import { retention } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Columns, Facts, Panel } from "../ui/page";

type Settings = Schema<"Settings">;

const patch =
  (body: Schema<"PatchSettings">): Action<Settings> =>
  (api) =>
    api.PATCH("/v1/settings", { body });
const saved = () => tell("The settings hold on every node.");

export function EnvironmentSettings() {
  const query = useGet("/v1/settings");
  return (
    <Loaded query={query} what="the settings" height={320}>
      {(settings) => {
        const { clients, registered_resources_only, verify_requires_target } = settings;
        const strictness = { registered_resources_only, verify_requires_target };
        return (
          <Columns aside={<About settings={settings} />}>
            <Hosts key={JSON.stringify(clients)} clients={clients} />
            <Strictness key={JSON.stringify(strictness)} initialValues={strictness} />
          </Columns>
        );
      }}
    </Loaded>
  );
}

/** Disables a form for callers who can only read. */
const Editable = ({ children }: { children: ReactNode }) => (
  <Fieldset variant="unstyled" className="settings" m={0} disabled={!useCan()("policies:write")}>
    {children}
  </Fieldset>
);

const restoreHosts = () =>
  confirm({
    title: "Restore the default lists?",
    body: "Your own entries are removed, and people can connect the well-known hosts. Connections that exist stay.",
    label: "Restore",
    action: patch({ clients: { documents: null, redirects: null } }),
    report: () => "The default lists hold on every node.",
  });

function Hosts({ clients }: { clients: Settings["clients"] }) {
  const form = useForm({ initialValues: clients });
  const restore = useCan()("policies:write") && (
    <Button size="xs" variant="default" onClick={restoreHosts}>
      Restore defaults…
    </Button>
  );
  return (
    <Panel
      title="Hosts that people can connect"
      description="This applies to new consents. Connections that exist stay."
      action={restore}
    >
      <Editable>
        <ApiForm
          form={form}
          submit="Save hosts"
          action={(values) => patch({ clients: changed(clients, values) })}
          onDone={saved}
        >
          <TagsInput
            label="Hosts that identify themselves by a document"
            description="Claude, ChatGPT, Codex and VS Code do. An entry allows the URLs at or below it, and * allows any."
            {...form.getInputProps("documents")}
          />
          <Switch
            label="Hosts can register themselves"
            description="Cursor and Gemini CLI do. Anybody can choose any name, so all these hosts share the agent “unverified”."
            {...form.getInputProps("dynamic_registration", { type: "checkbox" })}
          />
          <TagsInput
            label="Where registered hosts can receive the answer"
            description="An entry allows the redirect URIs at or below it. One on loopback allows every port."
            {...form.getInputProps("redirects")}
          />
        </ApiForm>
      </Editable>
    </Panel>
  );
}

function Strictness({
  initialValues,
}: {
  initialValues: Pick<Settings, "registered_resources_only" | "verify_requires_target">;
}) {
  const form = useForm({ initialValues });
  return (
    <Panel title="Tokens and services">
      <Editable>
        <ApiForm form={form} submit="Save" action={(values) => patch(changed(initialValues, values))} onDone={saved}>
          <Switch
            label="Agents get OAuth tokens only for registered services"
            description="A request for any other service is then refused."
            {...form.getInputProps("registered_resources_only", { type: "checkbox" })}
          />
          <Switch
            label="A service must name itself when it verifies a token"
            description="One that forgets to would otherwise accept the tokens of other services."
            {...form.getInputProps("verify_requires_target", { type: "checkbox" })}
          />
        </ApiForm>
      </Editable>
    </Panel>
  );
}

function About({ settings: { environment, issuer, audit_retention } }: { settings: Settings }) {
  return (
    <Panel
      title={`The ${environment} environment`}
      description="Its tokens have this issuer, at which clients also find OAuth."
    >
      <Stack gap="sm">
        <Snippet label="the issuer" code={issuer} />
        <Facts facts={{ "Audit log": `Kept ${retention(audit_retention)}. An operator can change that.` }} />
      </Stack>
    </Panel>
  );
}
