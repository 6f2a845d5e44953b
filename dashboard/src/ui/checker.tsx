// A form that asks the server to check its input. The result is cleared when the input changes.

import { serverNow } from "../api/clock";
import { Stack, Textarea } from "@mantine/core";
import type { UseFormReturnType } from "@mantine/form";
import { type ReactNode, useState } from "react";
import type { Action } from "../api/client";
import { ApiForm } from "./form";

type Props<Values, Result> = {
  form: UseFormReturnType<Values>;
  action: (values: Values) => Action<Result>;
  /** `at` is when the response arrived. */
  result: (result: Result, at: string) => ReactNode;
  children: ReactNode;
};

export function Checker<Values extends object, Result>({ form, action, result, children }: Props<Values, Result>) {
  type Outcome = { input: string; data: Result; at: string };
  const [outcome, setOutcome] = useState<Outcome>();
  const ask =
    (values: Values): Action<Outcome> =>
    async (api) => {
      setOutcome(undefined);
      const { data, ...rest } = await action(values)(api);
      return {
        ...rest,
        data: data && { input: JSON.stringify(values), data, at: new Date(serverNow()).toISOString() },
      };
    };
  if (outcome && outcome.input !== JSON.stringify(form.getValues())) setOutcome(undefined);
  return (
    <>
      <ApiForm form={form} action={ask} submit="Check" isQuery onDone={(outcome) => setOutcome(outcome)}>
        {children}
      </ApiForm>
      <div role="status" aria-label="Result">
        {outcome && <Stack mt="md">{result(outcome.data, outcome.at)}</Stack>}
      </div>
    </>
  );
}

/** A field for a pasted token. The browser must not autofill it or send it to a spellcheck service. */
export const TokenField = (props: Textarea.Props) => (
  <Textarea
    label="Token"
    required
    autosize
    minRows={3}
    maxRows={8}
    autoComplete="off"
    spellCheck={false}
    classNames={{ input: "mono" }}
    {...props}
  />
);
