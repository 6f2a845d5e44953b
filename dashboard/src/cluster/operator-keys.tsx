// Operator key management.

import { Button, Radio, Stack, TextInput } from "@mantine/core";
import { useForm } from "@mantine/form";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { useIdentity } from "../api/session";
import { ActionMenu, confirm, Guarantee, showSecret, titled } from "../ui/actions";
import { Nothing } from "../ui/empty";
import { Untrusted } from "../ui/untrusted";
import { ApiForm, openDialog } from "../ui/form";
import { type Column, List } from "../ui/list";
import { Panel } from "../ui/page";
import { Status } from "../ui/status";
import { Time } from "../ui/time";

type OperatorKey = Schema<"OperatorKey">;

const ROLES = {
  admin: { label: "Admin", description: "This key controls the cluster and can create API keys for any organization." },
  backup: { label: "Backup", description: "This key can only create backups, which hold every organization's data." },
};

function CreateForm() {
  const form = useForm<Pick<OperatorKey, "name" | "role">>({ initialValues: { name: "", role: "admin" } });
  return (
    <ApiForm
      form={form}
      submit="Create key"
      action={(body) => (api) => api.POST("/v1/cluster/operator-keys", { body })}
      onDone={({ key, role }) => showSecret("New operator key", "operator key", key, ROLES[role].description)}
    >
      <TextInput
        label="Name"
        required
        description="Who this key belongs to."
        data-autofocus
        {...form.getInputProps("name")}
      />
      <Radio.Group label="Role" {...form.getInputProps("role")}>
        <Stack gap="xs">
          {Object.entries(ROLES).map(([role, { label, description }]) => (
            <Radio key={role} value={role} label={label} description={description} />
          ))}
        </Stack>
      </Radio.Group>
    </ApiForm>
  );
}

const remove = ({ id, name }: OperatorKey, isOwn: boolean) =>
  confirm({
    title: titled("Delete", name),
    body: (
      <>
        Every node will reject this key. API keys and operator keys it created stay valid.{" "}
        {isOwn && <b>You are signed in with this key, so you will be signed out.</b>}
      </>
    ),
    label: "Delete key",
    action: (api) => api.DELETE("/v1/cluster/operator-keys/{id}", { params: { path: { id } } }),
    report: () => <Guarantee>The operator key is deleted.</Guarantee>,
  });

export function OperatorKeys() {
  const { key_id } = useIdentity();
  const columns: Column<OperatorKey>[] = [
    {
      title: "Name",
      cell: ({ id, name }) => (
        <>
          <Link to="/audit" search={{ actor: id }} title="Activity by this key">
            <Untrusted text={name} most={80} />
          </Link>{" "}
          {id === key_id && <Status status="yours" />}
        </>
      ),
    },
    { title: "Role", cell: ({ role }) => ROLES[role].label },
    { title: "Secret", cell: ({ key }) => <span className="mono">{key}</span> },
    { title: "Created", end: true, cell: (key) => <Time at={key.created_at} /> },
    {
      title: "",
      cell: (key) => (
        <ActionMenu
          of={key.name}
          inRow
          json={key}
          items={[{ label: "Delete…", danger: true, onClick: () => remove(key, key.id === key_id) }]}
        />
      ),
    },
  ];
  const create = (
    <Button size="xs" variant="default" onClick={() => openDialog("New operator key", <CreateForm />)}>
      New operator key
    </Button>
  );
  return (
    <Panel
      title="Operator keys"
      description="Give each operator their own key, so the audit log can tell them apart."
      action={create}
    >
      <List
        path="/v1/cluster/operator-keys"
        what="operator keys"
        size={10}
        columns={columns}
        empty={<Nothing>No operator keys.</Nothing>}
      />
    </Panel>
  );
}
