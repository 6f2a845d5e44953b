// The building blocks of all pages: results of requests in every state, actions, dialogs, tables.

import { type UseQueryResult, useMutation, useQueryClient } from "@tanstack/react-query";
import { AlertDialog, Dialog } from "radix-ui";
import { type ReactNode, useState } from "react";
import { type Action, ApiError, asCurl, send } from "./api";
import { Untrusted, visible } from "./untrusted";

/** An error with its remedy. */
export function Notice({ error }: { error: unknown }) {
  const problem = error instanceof ApiError ? error.problem : null;
  return (
    <div role="alert" className="notice">
      <strong>{problem?.title ?? "Something went wrong"}</strong>
      <p>{visible(error instanceof Error ? error.message : String(error))}</p>
      {problem?.errors && (
        <ul>
          {problem.errors.map(({ field, message }) => (
            <li key={field + message}>
              <code>{visible(field)}</code> {visible(message)}
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

/** Shows the result of a query, or the reason why there is none. */
export function Result<T>({ of: query, children }: { of: UseQueryResult<T>; children: (data: T) => ReactNode }) {
  if (query.isPending) return <p role="status">Loading…</p>;
  if (query.error instanceof ApiError && query.error.problem.status === 403) {
    return (
      <div className="notice muted" role="note">
        <strong>Your key cannot see this</strong>
        <p>{query.error.message}</p>
      </div>
    );
  }
  if (query.error) return <Notice error={query.error} />;
  return <>{children(query.data as T)}</>;
}

/** A page with a heading and its main actions. */
export function Page({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <>
      <title>{`${title} · AuthRAI`}</title>
      <header className="page-header">
        <h1>{title}</h1>
        <div className="actions">{actions}</div>
      </header>
      {children}
    </>
  );
}

/** A column of a table: its heading, and the cell for a row. */
export type Column<Row> = [heading: string, cell: (row: Row) => ReactNode];

export function Table<Row>(props: {
  caption: string;
  rows: readonly Row[];
  id: (row: Row) => string;
  columns: Column<Row>[];
  empty: ReactNode;
}) {
  if (props.rows.length === 0) return <p className="empty">{props.empty}</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll a wide table.
    <section className="table" tabIndex={0} aria-label={props.caption}>
      <table>
        <caption className="hidden">{props.caption}</caption>
        <thead>
          <tr>
            {props.columns.map(([heading]) => (
              <th key={heading} scope="col">
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {props.rows.map((row) => (
            <tr key={props.id(row)}>
              {props.columns.map(([heading, cell]) => (
                <Cell key={heading} content={cell(row)} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** A cell of a table. Plain text in it is that of a tenant. */
function Cell({ content }: { content: ReactNode }) {
  return <td>{typeof content === "string" ? <Untrusted text={content} /> : content}</td>;
}

/** Sends an action, and reads all shown data again afterwards. */
export function useAction<T>(done?: (result: T) => void) {
  const queries = useQueryClient();
  return useMutation({
    mutationFn: (action: Action<T>) => send(action),
    onSuccess: async (result) => {
      done?.(result);
      await queries.invalidateQueries();
    },
  });
}

export function CopyButton(props: { text: string | (() => Promise<string>); label?: string; about?: string }) {
  const { text, label = "Copy", about } = props;
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(typeof text === "string" ? text : await text());
    setCopied(true);
    setTimeout(() => setCopied(false), 2_000);
  };
  return (
    <button
      type="button"
      className="quiet"
      aria-label={about && "Copy as curl"}
      title={about && visible(about)}
      onClick={copy}
    >
      <span aria-live="polite">{copied ? "Copied" : label}</span>
    </button>
  );
}

/** Copies the curl command for an action. Beside other actions, the button is short and says which it is about. */
export function CurlButton({ action, about }: { action: Action<unknown>; about?: string }) {
  return <CopyButton label={about ? "curl" : "Copy as curl"} about={about} text={() => asCurl(action)} />;
}

/** A button that sends an action. With `confirm`, it asks first and states the consequences. */
export function ActionButton<T>(props: {
  label: string;
  about?: string;
  action: Action<T>;
  confirm?: string;
  danger?: boolean;
  done?: (result: T) => void;
}) {
  const [open, setOpen] = useState(false);
  const mutation = useAction<T>((result) => {
    setOpen(false);
    props.done?.(result);
  });
  const name = props.about ? `${props.label} ${visible(props.about)}` : props.label;
  const style = props.danger ? "danger" : "";
  if (!props.confirm) {
    return (
      <>
        <button
          type="button"
          className={style}
          aria-label={name}
          disabled={mutation.isPending}
          onClick={() => mutation.mutate(props.action)}
        >
          {props.label}
        </button>
        <CurlButton action={props.action} about={name} />
        {mutation.error && <Notice error={mutation.error} />}
      </>
    );
  }
  return (
    <AlertDialog.Root open={open} onOpenChange={setOpen}>
      <AlertDialog.Trigger className={style} aria-label={name}>
        {props.label}
      </AlertDialog.Trigger>
      <AlertDialog.Portal>
        <AlertDialog.Overlay className="overlay" />
        <AlertDialog.Content className="dialog">
          <AlertDialog.Title>{name}?</AlertDialog.Title>
          <AlertDialog.Description>{props.confirm}</AlertDialog.Description>
          {mutation.error && <Notice error={mutation.error} />}
          <div className="actions">
            <CurlButton action={props.action} />
            <AlertDialog.Cancel>Cancel</AlertDialog.Cancel>
            <button
              type="button"
              className={style || "primary"}
              disabled={mutation.isPending}
              onClick={() => mutation.mutate(props.action)}
            >
              {props.label}
            </button>
          </div>
        </AlertDialog.Content>
      </AlertDialog.Portal>
    </AlertDialog.Root>
  );
}

/** A dialog that a button opens. `children` gets a function that closes it. */
export function Opener(props: {
  label: string;
  title: string;
  about?: string;
  primary?: boolean;
  children: (close: () => void) => ReactNode;
}) {
  const [open, setOpen] = useState(false);
  return (
    <Dialog.Root open={open} onOpenChange={setOpen}>
      <Dialog.Trigger
        className={props.primary ? "primary" : ""}
        aria-label={props.about ? `${props.label} ${visible(props.about)}` : undefined}
      >
        {props.label}
      </Dialog.Trigger>
      <Dialog.Portal>
        <Dialog.Overlay className="overlay" />
        <Dialog.Content className="dialog" aria-describedby={undefined}>
          <Dialog.Title>{visible(props.title)}</Dialog.Title>
          {props.children(() => setOpen(false))}
        </Dialog.Content>
      </Dialog.Portal>
    </Dialog.Root>
  );
}

/** A secret that the API returns only once. */
export function Secret({ label, value }: { label: string; value: string }) {
  return (
    <div className="secret" role="status">
      <p>
        <strong>{label}</strong> Save it now: it is not shown again.
      </p>
      <code>{value}</code>
      <CopyButton text={value} />
    </div>
  );
}

export function Status({ value }: { value: string }) {
  return <span className={`status ${value}`}>{value.replaceAll("_", " ")}</span>;
}

/** A time in the user's language and zone. */
export function Time({ at }: { at: string | null | undefined }) {
  if (!at) return <>–</>;
  return <time dateTime={at}>{new Date(at).toLocaleString()}</time>;
}
