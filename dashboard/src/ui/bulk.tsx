// The dialog for a bulk action: one confirmation, then progress, then a report with a retry.

import { Alert, Button, Group, Progress, Stack, Text, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { IconAlertTriangle } from "@tabler/icons-react";
import { Fragment, type ReactNode, useEffect, useId, useRef, useState } from "react";
import { sendEach } from "../api/bulk";
import { refresh } from "../api/cache";
import type { Action } from "../api/client";
import { closeDialog, openDialog, useKeepOpen } from "./dialog";
import { count, number } from "./format";
import { Loaded } from "./loaded";
import { Mention, Qualifier } from "./name";
import { Message } from "./untrusted";

export type Named = { id: string; name: string };

export type BulkAction<Item> = {
  /** The button's label, such as "Pause". */
  verb: string;
  /** Names the action for a counted noun such as "400 agents". */
  title: (counted: string) => string;
  /** Describes the consequences. */
  body: string;
  /** Returns why an item needs no request, such as "already paused". */
  skip: (item: Item) => string | false;
  request: (item: Item) => Action<unknown>;
  /** Set if the action revokes access. Such requests are urgent, and the button is red. */
  isDestructive?: boolean;
  /** Requires typing the number of items. */
  isPermanent?: boolean;
  report: (counted: string) => ReactNode;
};

type Bulk<Item> = {
  action: BulkAction<Item>;
  noun: string;
  /** Loads the selected items. The action applies to exactly these, even if others match later. */
  load: (signal: AbortSignal) => Promise<Item[]>;
  /** Runs once every request has succeeded. */
  onDone: () => void;
};

const NAMES_PREVIEWED = 5;
const FAILURES_NAMED = 100;

export function confirmBulk<Item extends Named>(bulk: Bulk<Item>) {
  const title = bulk.action.title(`the selected ${bulk.noun}s`);
  openDialog(title, <BulkDialog {...bulk} />);
}

function BulkDialog<Item extends Named>(props: Bulk<Item>) {
  const { action, noun, load } = props;
  const run = useRun(props);

  // The result is static, so a refresh cannot change what the user is confirming.
  const queryFn = async ({ signal }: { signal: AbortSignal }) => ({ items: await load(signal) });
  const selected = useQuery({ queryKey: ["selection", useId()], queryFn, staleTime: "static", gcTime: 0 });
  if (run.items.length) return <Run {...props} {...run} />;

  return (
    <Loaded query={selected} what={`the selected ${noun}s`} height={160}>
      {({ items }) => <Preview action={action} noun={noun} selected={items} onConfirm={run.start} />}
    </Loaded>
  );
}

/** Lists up to `most` names. They are not links, since leaving would close the dialog. */
const Names = ({ items, most }: { items: Named[]; most: number }) => (
  <span className="names">
    {items.slice(0, most).map(({ id, name }, index, { length }) => (
      <Fragment key={id}>
        <span className="name">
          <Mention name={name} />
          <Qualifier id={id} name={name} />
          {index < length - 1 && ","}
        </span>{" "}
      </Fragment>
    ))}
    {items.length > most && `and ${number(items.length - most)} more`}
  </span>
);

/** Groups items by a string, omitting those that have none. */
function groupBy<Item>(items: Item[], keyOf: (item: Item) => string | false | undefined) {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (key) groups.get(key)?.push(item) ?? groups.set(key, [item]);
  }
  return [...groups];
}

type PreviewProps<Item> = Pick<Bulk<Item>, "action" | "noun"> & {
  selected: Item[];
  onConfirm: (items: Item[]) => void;
};

function Preview<Item extends Named>({ action, noun, selected, onConfirm }: PreviewProps<Item>) {
  const [typed, setTyped] = useState("");
  const items = selected.filter((item) => !action.skip(item));
  const needsTyping = action.isPermanent && items.length > 1;
  return (
    <Stack gap="md">
      {items.length ? (
        <>
          <Text className="quote">
            <Names items={items} most={NAMES_PREVIEWED} />
          </Text>
          <Text>{action.body}</Text>
        </>
      ) : (
        <Text>There is nothing to do.</Text>
      )}
      {groupBy(selected, action.skip).map(([reason, { length }]) => (
        <Text key={reason} c="dimmed">
          Skipping {count(length, noun)} that {length === 1 ? "is" : "are"} {reason}.
        </Text>
      ))}
      {needsTyping && (
        <TextInput
          label={`This cannot be undone. Type ${items.length} to confirm.`}
          inputMode="numeric"
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
        />
      )}
      <Group justify="end" gap="xs">
        <Button variant="default" onClick={closeDialog}>
          {items.length ? "Cancel" : "Close"}
        </Button>
        {items.length > 0 && (
          <Button
            color={action.isDestructive ? "red.9" : undefined}
            disabled={needsTyping && typed.trim() !== String(items.length)}
            onClick={() => onConfirm(items)}
          >
            {action.title(count(items.length, noun))}
          </Button>
        )}
      </Group>
    </Stack>
  );
}

/** Tracks the outcomes. `start` sends the requests that have not succeeded yet, and locks the dialog meanwhile. */
function useRun<Item extends Named>({ action, onDone }: Bulk<Item>) {
  const [items, setItems] = useState<Item[]>([]);
  const [{ succeeded, errors }] = useState({ succeeded: new Set<Item>(), errors: new Map<Item, Error>() });
  const [, setOutcomes] = useState(0);
  const [isRunning, setRunning] = useState(false);
  const stopper = useRef<AbortController>(undefined);

  const onOutcome = (item: Item, error?: Error) => {
    if (error) errors.set(item, error);
    else succeeded.add(item);
    setOutcomes((count) => count + 1);
  };

  const start = async (items: Item[]) => {
    setItems(items);
    stopper.current = new AbortController();
    errors.clear();
    setRunning(true);

    const remaining = items.filter((item) => !succeeded.has(item));
    await sendEach(remaining, { request: action.request, onOutcome, signal: stopper.current.signal });

    setRunning(false);
    if (succeeded.size === items.length) onDone();
    await refresh();
  };

  const stop = () => stopper.current?.abort();
  useEffect(() => () => stopper.current?.abort(), []);
  useKeepOpen(isRunning);

  return { items, done: succeeded.size, errors, isRunning, start, stop };
}

function Run<Item extends Named>(props: Bulk<Item> & ReturnType<typeof useRun<Item>>) {
  const { action, noun, items, done, errors, isRunning, start, stop } = props;
  const unsent = items.length - done - errors.size;
  if (isRunning)
    return (
      <Stack gap="sm">
        <Progress value={(100 * (items.length - unsent)) / items.length} aria-label="Progress" />
        <Group justify="space-between">
          <Text c="dimmed">
            {number(done)} of {number(items.length)} done{errors.size > 0 && `, ${number(errors.size)} failed`}. Keep
            this tab open.
          </Text>
          <Button variant="default" onClick={stop} autoFocus>
            Stop
          </Button>
        </Group>
      </Stack>
    );
  return (
    <Stack gap="md">
      {done > 0 && action.report(count(done, noun))}
      {groupBy(items, (item) => errors.get(item)?.message).map(([message, failed]) => (
        <Alert
          key={message}
          color="red"
          icon={<IconAlertTriangle size={18} />}
          title={`Failed for ${count(failed.length, noun)}`}
        >
          <Message text={message} />
          <Text mt="xs" className="failures" tabIndex={0}>
            <Names items={failed} most={FAILURES_NAMED} />
          </Text>
        </Alert>
      ))}
      {unsent > 0 && <Alert color="yellow" title={`Stopped with ${count(unsent, noun)} left unchanged`} />}
      <Group justify="end" gap="xs">
        <Button variant="default" onClick={closeDialog} autoFocus>
          {done < items.length ? "Close" : "Done"}
        </Button>
        {done < items.length && (
          <Button onClick={() => start(items)}>
            {unsent ? "Continue with" : "Retry"} {count(items.length - done, noun)}
          </Button>
        )}
      </Group>
    </Stack>
  );
}
