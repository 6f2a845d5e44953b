// Operator forms for creating and editing organizations.

import { Alert, Checkbox, TextInput } from "@mantine/core";
import { useForm } from "@mantine/form";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import type { Action, Problem, Schema } from "../api/client";
import { createKeyFor } from "../api-keys/form";
import { ApiForm, changed, closeDialog, openDialog, orNull, notify } from "../ui/form";

export type Organization = Schema<"Organization">;

export const patch =
  ({ id }: Organization, body: Schema<"PatchOrganization">): Action<Organization> =>
  (api) =>
    api.PATCH("/v1/organizations/{id}", { params: { path: { id } }, body });

export const createOrganization = () => openDialog("New organization", <CreateForm />);

export const editOrganization = (organization: Organization) =>
  openDialog("Edit organization", <EditForm organization={organization} />);

/** Free text, because only tenants can list plans. The server's error lists the valid names. */
const PlanField = (props: TextInput.Props) => (
  <TextInput label="Plan" description="A plan from the cluster's settings." {...props} />
);

function CreateForm() {
  const navigate = useNavigate();
  const form = useForm({ initialValues: { name: "", plan: "" } });
  return (
    <ApiForm
      form={form}
      submit="Create organization"
      action={({ name, plan }) =>
        (api) =>
          api.POST("/v1/organizations", { body: { name, plan: orNull(plan) } })
        }
      onDone={(organization) => {
        // A new organization is unusable without a key.
        createKeyFor(organization);
        void navigate({ to: "/organizations/$id", params: { id: organization.id } });
      }}
    >
      <TextInput label="Name" required data-autofocus {...form.getInputProps("name")} />
      <PlanField placeholder="Cluster default" {...form.getInputProps("plan")} />
    </ApiForm>
  );
}

function EditForm({ organization }: { organization: Organization }) {
  const { name, plan, audit_retention, status } = organization;
  const initialValues = { name, plan, audit_retention };
  const form = useForm({ initialValues: { ...initialValues, confirm: false } });
  // The server's description of what a shorter retention would delete. A confirmation applies only to that value.
  const [effect, setEffect] = useState<string>();
  form.watch("audit_retention", () => {
    setEffect(undefined);
    form.setFieldValue("confirm", false);
  });
  return (
    <ApiForm
      form={form}
      submit="Save"
      action={(values) => async (api) => {
        const now = { ...values, audit_retention: orNull(values.audit_retention) };
        const body = changed<Schema<"PatchOrganization">>({ ...initialValues, confirm: false }, now);
        const result = await patch(organization, body)(api);
        const problem = result.error as Problem | undefined;
        const isCurrent = values.audit_retention === form.getValues().audit_retention;
        if (problem?.code === "confirmation_required" && isCurrent) setEffect(problem.detail);
        return result;
      }}
      onDone={() => {
        closeDialog();
        notify("Organization saved.");
      }}
    >
      <TextInput label="Name" required disabled={status === "deleted"} {...form.getInputProps("name")} />
      <PlanField required disabled={status === "deleted"} {...form.getInputProps("plan")} />
      <TextInput
        label="Audit log retention"
        placeholder="Cluster default"
        description="For example, 90d, 12h or forever. Leave empty to use the cluster default."
        {...form.getInputProps("audit_retention")}
      />
      {effect && (
        <Alert color="red" title="This cannot be undone">
          {effect}
          <Checkbox
            mt="sm"
            label="Shorten the retention period"
            required
            {...form.getInputProps("confirm", { type: "checkbox", withError: false })}
          />
        </Alert>
      )}
    </ApiForm>
  );
}
