// The forms with which an operator creates an organisation, and changes one.

import { Alert, TextInput } from "@mantine/core";
import { useForm } from "@mantine/form";
import { useNavigate } from "@tanstack/react-router";
import type { Action, Schema } from "../api/client";
import { createKeyFor } from "../api-keys/form";
import { ApiForm, changed, closeDialog, openDialog, orNull, tell } from "../ui/form";
import { retention } from "../ui/format";

export type Organization = Schema<"Organization">;

export const patch =
  ({ id }: Organization, body: Schema<"PatchOrganization">): Action<Organization> =>
  (api) =>
    api.PATCH("/v1/organizations/{id}", { params: { path: { id } }, body });

export const createOrganization = () => openDialog("New organisation", <CreateForm />);

export const editOrganization = (organization: Organization) =>
  openDialog("Edit the organisation", <EditForm organization={organization} />);

/** Only tenants can list the plans. The node names them if this one is wrong. */
const PlanField = (props: TextInput.Props) => (
  <TextInput label="Plan" description="One that the setting plans.offered names, such as free." {...props} />
);

function CreateForm() {
  const navigate = useNavigate();
  const form = useForm({ initialValues: { name: "", plan: "" } });
  return (
    <ApiForm
      form={form}
      submit="Create organisation"
      action={({ name, plan }) =>
        (api) =>
          api.POST("/v1/organizations", { body: { name, plan: orNull(plan) } })
        }
      onDone={(organization) => {
        // Nobody can use it without a key.
        createKeyFor(organization);
        void navigate({ to: "/organizations/$id", params: { id: organization.id } });
      }}
    >
      <TextInput label="Name" required data-autofocus {...form.getInputProps("name")} />
      <PlanField placeholder="The cluster's default" {...form.getInputProps("plan")} />
    </ApiForm>
  );
}

function EditForm({ organization }: { organization: Organization }) {
  const { name, plan, audit_retention, status } = organization;
  const initialValues = { name, plan, audit_retention };
  const form = useForm({ initialValues });
  const typed = form.values.audit_retention;
  return (
    <ApiForm
      form={form}
      submit="Save"
      action={(values) =>
        patch(
          organization,
          changed<Schema<"PatchOrganization">>(initialValues, {
            ...values,
            audit_retention: orNull(values.audit_retention),
          }),
        )
      }
      onDone={() => {
        closeDialog();
        tell("The organisation is saved.");
      }}
    >
      <TextInput label="Name" required disabled={status === "deleted"} {...form.getInputProps("name")} />
      <PlanField required disabled={status === "deleted"} {...form.getInputProps("plan")} />
      <TextInput
        label="Retention of its audit log"
        placeholder="That of the cluster"
        description="For example 90d, 12h or forever. Leave it empty for that of the cluster."
        {...form.getInputProps("audit_retention")}
      />
      {typed !== audit_retention && /^(\d+[dhms])?$/.test(typed) && (
        <Alert color="yellow" role="status">
          The nodes will keep its events {typed ? retention(typed) : "as long as the cluster's retention says"}. Without
          an archive, older ones are deleted for good.
        </Alert>
      )}
    </ApiForm>
  );
}
