// Forms that submit one request. The server validates the values, and each error is shown at its field.

import { Button, Group, Stack } from "@mantine/core";
import type { UseFormReturnType } from "@mantine/form";
import { notifications } from "@mantine/notifications";
import { IconTerminal2 } from "@tabler/icons-react";
import { type FormEvent, type ReactNode, useRef, useState } from "react";
import { type Action, asCurl, fieldErrorsOf, type Schema } from "../api/client";
import { useChange } from "../api/hooks";
import { copy } from "./copy";
import { useKeepOpen, useUnsaved } from "./dialog";
import { Failure } from "./loaded";

/** Shows a brief success notification. */
export const notify = (message: ReactNode) => notifications.show({ message, color: "teal" });

export { closeDialog, openDialog } from "./dialog";

export async function copyAsCurl(action: Action<unknown>) {
  if (await copy(await asCurl(action))) notify("Copied the curl command.");
}

/** The secondary button next to a submit button. */
export const CurlButton = ({ onClick }: { onClick: () => void }) => (
  <Button
    variant="subtle"
    color="gray"
    c="dimmed"
    px={6}
    ml={-6}
    mr="auto"
    leftSection={<IconTerminal2 size={15} aria-hidden />}
    onClick={onClick}
  >
    Copy as curl
  </Button>
);

/** Maps an empty field to `null`. */
export const orNull = <Value extends string | unknown[]>(value: Value) => (value.length ? value : null);

/**
 * Returns the fields of `now` that differ from `before`, so an update does not overwrite others' changes to the rest.
 */
export function changed<Body extends object>(before: Body, now: Body): Partial<Body> {
  const differs = ([key, value]: [string, unknown]) =>
    JSON.stringify(value) !== JSON.stringify(before[key as keyof Body]);
  return Object.fromEntries(Object.entries(now).filter(differs)) as Partial<Body>;
}

type Props<Values, Result> = {
  /** Field names must match the API's. */
  form: UseFormReturnType<Values>;
  action: (values: Values) => Action<Result>;
  /** The submit button's label. */
  submit: string;
  onDone: (result: Result) => void;
  /** Set if the form saves nothing, so leaving it needs no confirmation. */
  isQuery?: boolean;
  /** The path of the form's fields in the request, such as `tools[2].`, if they are not at its top level. */
  fieldPrefix?: string;
  children: ReactNode;
};

export function ApiForm<Values extends object, Result>({
  form,
  action,
  submit,
  onDone,
  isQuery = false,
  fieldPrefix = "",
  children,
}: Props<Values, Result>) {
  const change = useChange<Result>();
  const [sent, setSent] = useState("");
  const snapshot = () => JSON.stringify(form.getValues());
  // A ref, because `onDone` may navigate before the next render.
  const saved = useRef(snapshot());
  useUnsaved(() => !isQuery && snapshot() !== saved.current);
  useKeepOpen(change.isPending);
  const fieldOf = (path: string) =>
    path.slice(path.startsWith(fieldPrefix) ? fieldPrefix.length : 0).split(/[.[]/)[0] ?? "";
  // An error in a list is filed under the list's field, and also under its own path, such as `tools[0].name`.
  const entriesOf = ({ field, message }: Schema<"FieldError">) => [fieldOf(field), field].map((key) => [key, message]);

  const isShownAtFields = (error: Error) =>
    fieldErrorsOf(error).length > 0 && fieldErrorsOf(error).every(({ field }) => fieldOf(field) in form.getValues());
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    if (form.validate().hasErrors) return;
    const values = snapshot();
    setSent(values);
    change.mutate(action(form.getValues()), {
      onSuccess(result) {
        saved.current = values;
        onDone(result);
      },
      onError: (error) => form.setErrors(Object.fromEntries(fieldErrorsOf(error).flatMap(entriesOf))),
    });
  };
  const isCurrent = sent === snapshot();
  return (
    <form onSubmit={onSubmit}>
      <Stack gap="md">
        {children}
        {change.error && isCurrent && !isShownAtFields(change.error) && <Failure error={change.error} />}
        <Group justify="space-between">
          <CurlButton onClick={() => copyAsCurl(action(form.getValues()))} />
          <Button type="submit" loading={change.isPending}>
            {submit}
          </Button>
        </Group>
      </Stack>
    </form>
  );
}
