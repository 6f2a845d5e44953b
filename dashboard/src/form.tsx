// Forms: labelled fields, the action that they describe, and errors beside the fields that cause them.

import { type FormEvent, type ReactNode, useId, useState } from "react";
import { type Action, ApiError } from "./api";
import { CurlButton, Notice, useAction } from "./ui";

export type Field = {
  name: string;
  label: string;
  hint?: string;
  required?: boolean;
  initial?: string;
  /** A text field by default. `lines` has several lines, and `options` makes a selection. */
  kind?: "lines" | "number";
  options?: readonly string[];
  /** Returns what is wrong with the text, while the user writes it. */
  check?: (text: string | undefined) => string | undefined;
};

/** The texts of all fields by name; absent if empty. */
export type Values = Record<string, string | undefined>;

/** Returns the words of a text, which spaces or commas separate. */
export function words(text: string | undefined): string[] {
  return (text ?? "").split(/[\s,]+/).filter(Boolean);
}

/** Returns a whole number, or undefined for an empty field. */
export function number(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

export function ActionForm<T>(props: {
  fields: Field[];
  submit: string;
  action: (values: Values) => Action<T>;
  done?: (result: T) => void;
  /** Shows the result below the fields, until one of them changes. */
  result?: (result: T) => ReactNode;
  children?: ReactNode;
  /** Renders a part after the form that depends on its present values. */
  beside?: (values: Values) => ReactNode;
}) {
  const initial = Object.fromEntries(props.fields.map(({ name, initial }) => [name, initial ?? ""]));
  const [texts, setTexts] = useState<Record<string, string>>(initial);
  const mutation = useAction<T>(props.done);
  const values: Values = Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, text || undefined]));
  const submit = (event: FormEvent) => {
    event.preventDefault();
    mutation.mutate(props.action(values));
  };
  const errors = mutation.error instanceof ApiError ? (mutation.error.problem.errors ?? []) : [];
  const form = (
    <form onSubmit={submit}>
      {props.fields.map((field) => (
        <Labelled
          key={field.name}
          field={field}
          error={
            errors.find((error) => error.field.split(/[.[]/)[0] === field.name)?.message ??
            field.check?.(values[field.name])
          }
          text={texts[field.name] ?? ""}
          change={(text) => {
            setTexts((old) => ({ ...old, [field.name]: text }));
            if (props.result) mutation.reset();
          }}
        />
      ))}
      {props.children}
      {props.result && <div role="status">{mutation.isSuccess && props.result(mutation.data)}</div>}
      {mutation.error && <Notice error={mutation.error} />}
      <div className="actions">
        <CurlButton action={props.action(values)} />
        <button type="submit" className="primary" disabled={mutation.isPending}>
          {props.submit}
        </button>
      </div>
    </form>
  );
  if (!props.beside) return form;
  return (
    <div className="beside">
      {form}
      {props.beside(values)}
    </div>
  );
}

function Labelled(props: { field: Field; text: string; change: (text: string) => void; error?: string }) {
  const { field, text, error } = props;
  const id = useId();
  const common = {
    id,
    value: text,
    required: field.required,
    "aria-invalid": error !== undefined,
    "aria-describedby": `${id}-hint`,
  };
  const change = (event: { target: { value: string } }) => props.change(event.target.value);
  let input = <input {...common} type={field.kind === "number" ? "number" : "text"} onChange={change} />;
  if (field.kind === "lines") input = <textarea {...common} rows={field.check ? 12 : 3} onChange={change} />;
  if (field.options) {
    input = (
      <select {...common} onChange={change}>
        {field.options.map((option) => (
          <option key={option}>{option}</option>
        ))}
      </select>
    );
  }
  return (
    <div className="field">
      <label htmlFor={id}>{field.label}</label>
      {input}
      <p id={`${id}-hint`} className={error ? "error" : "hint"}>
        {error ?? field.hint}
      </p>
    </div>
  );
}
