// The policy editor. The form and YAML views share one draft, which the server validates, replays and simulates as it
// changes.

import { Button, SegmentedControl, Stack, Text } from "@mantine/core";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { type Action, fieldErrorsOf, type Schema } from "../api/client";
import { useChange } from "../api/hooks";
import { useCan } from "../api/session";
import { Changes } from "../audit/changes";
import { ActionMenu } from "../ui/actions";
import { useUnsaved } from "../ui/dialog";
import { changed, notify } from "../ui/form";
import { Failure } from "../ui/loaded";
import { Columns, Page, Panel } from "../ui/page";
import { below, type Change, type Draft, differences, draftOf, POLICY } from "./draft";
import "./policies.css";
import { PolicyForm } from "./policy-form";
import { DRAFT_PATH, useDraftPlan } from "./queries";
import { ReplayPanel } from "./replay";
import type { Policy } from "./rules";
import { DraftSimulator } from "./simulator";
import { TemplateMenu } from "./templates";
import { DraftWarnings } from "./warnings";
import { fromYaml, toYaml, YamlField } from "./yaml";

/** Returns only the changed fields, because quotas admit an emergency denial only if nothing else is sent with it. */
const patchOf = (base: Policy, draft: Draft) => changed(draftOf(base), draft) as Schema<"PatchPolicy">;

/** Returns the change that turns `base` into `draft`, for a simulation or a replay. */
function changeTo(draft: Draft, base: Policy | undefined): Change {
  if (!base) return { action: "create", policy: draft as Schema<"CreatePolicy"> };
  return { action: "update", id: base.id, policy: patchOf(base, draft) };
}

/** Returns the request that saves `draft`. It fails if someone has changed the policy since `base`. */
function saveAction(draft: Draft, base: Policy | undefined): Action<Policy> {
  if (!base) return (api) => api.POST("/v1/policies", { body: draft as Schema<"CreatePolicy"> });

  const body = { ...patchOf(base, draft), revision: base.revision };
  return (api) => api.PATCH("/v1/policies/{id}", { params: { path: { id: base.id } }, body });
}

/** Holds the draft, plus its text while the YAML view is open. `draft` is undefined if that text does not parse. */
function useDraft(initial: Draft) {
  const [formed, setFormed] = useState(initial);
  const [text, setText] = useState<string>();
  const { value, marks } = text === undefined ? { value: formed, marks: [] } : fromYaml<Partial<Draft>>(text, POLICY);
  const draft = value && draftOf(value);
  const show = (view: string) => {
    if (!draft) return;
    setFormed(draft);
    setText(view === "YAML" ? toYaml({ ...draft, description: draft.description ?? undefined }) : undefined);
  };
  return { draft, formed, setFormed, text, setText, marks, show };
}

/** Edits `policy`, the latest saved version. Without it, starts a new policy from `initial`. */
export function Editor({ policy, initial }: { policy?: Policy; initial: Draft }) {
  const [base, setBase] = useState(policy);
  const [start] = useState(initial);
  const { draft, formed, setFormed, text, setText, marks, show } = useDraft(start);
  const isDirty = JSON.stringify(draft) !== JSON.stringify(base ? draftOf(base) : start);
  useUnsaved(() => isDirty);

  // Names do not affect decisions. A fixed one avoids requests while the name is typed, and lets an unnamed draft be
  // replayed.
  const unnamed = draft && { ...draft, name: policy?.name ?? "this draft", description: policy?.description ?? null };
  const changes = unnamed && [changeTo(unnamed, policy)];
  const canCheck = useCan()("policies:read");
  const check = useDraftPlan(canCheck ? unnamed : undefined, policy?.id);

  const save = useChange<Policy>();
  const [sent, setSent] = useState<string>();
  const saveError = sent === JSON.stringify([draft, base]) ? save.error : null;
  const error = saveError ?? check.error;
  const fieldErrors = below(fieldErrorsOf(error), saveError ? "" : `configuration.${DRAFT_PATH}`);
  const isInPlace =
    fieldErrors.length > 0 &&
    (text !== undefined || fieldErrors.every(({ field }) => !/^rules(\[\d+\])?$/.test(field)));

  const navigate = useNavigate();
  const action = draft && saveAction(draft, base);
  const submit = () => {
    if (!action) return;

    setSent(JSON.stringify([draft, base]));
    save.mutate(action, {
      onSuccess({ id, is_active }) {
        notify(is_active ? "Policy saved. It now applies on every node." : "Policy saved as inactive.");
        void navigate({ to: "/policies/$id", params: { id }, ignoreBlocker: true });
      },
    });
  };

  const actions = (
    <>
      {!base && <TemplateMenu />}
      <SegmentedControl
        aria-label="View"
        data={[{ value: "Form", label: "Form", disabled: !draft }, "YAML"]}
        value={text === undefined ? "Form" : "YAML"}
        onChange={show}
      />
      <Button onClick={submit} loading={save.isPending} disabled={!draft || (base && !isDirty)}>
        {base ? "Save changes" : "Create policy"}
      </Button>
      <ActionMenu of="the draft" items={[]} json={draft} read={action} />
    </>
  );
  const trials = { changes, isValid: check.isSuccess, isInvalid: !draft || check.isError };
  return (
    <Page
      title={base ? `Edit ${base.name}` : "New policy"}
      parent={{ title: "Policies", to: "/policies" }}
      actions={actions}
    >
      {policy && base && policy.revision > base.revision && !save.isPending && !save.isSuccess && (
        <EditConflict base={base} policy={policy} onAccept={() => setBase(policy)} />
      )}
      {error && !isInPlace && (
        <Failure
          error={error}
          title={saveError ? "The policy was not saved." : "Could not validate the draft."}
          retry={saveError ? undefined : () => check.refetch()}
        />
      )}
      <Columns
        aside={
          canCheck ? (
            <div className="trials">
              <DraftWarnings warnings={check.data?.warnings} />
              <ReplayPanel {...trials} />
              <DraftSimulator {...trials} rule={draft?.rules[0]} />
            </div>
          ) : (
            <Text c="dimmed">Checking a draft before you save it requires the policies:read permission.</Text>
          )
        }
      >
        {text === undefined ? (
          <PolicyForm draft={formed} onChange={setFormed} fieldErrors={fieldErrors} />
        ) : (
          <YamlField
            label="The policy as YAML"
            text={text}
            onChange={setText}
            marks={marks}
            fieldErrors={fieldErrors}
          />
        )}
      </Columns>
    </Page>
  );
}

function EditConflict({ base, policy, onAccept }: { base: Policy; policy: Policy; onAccept: () => void }) {
  return (
    <Panel title="Someone else changed this policy while you were editing" tone="waiting">
      <Stack gap="sm">
        <Changes changes={differences(draftOf(base), draftOf(policy))} />
        <Button variant="default" mr="auto" onClick={onAccept}>
          Keep my draft instead
        </Button>
      </Stack>
    </Panel>
  );
}
