// A list whose rows can be selected for a bulk action: some rows of the page, or everything that matches the filters.

import { Button, Checkbox, Group } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { get, PAGE_MAX } from "../api/hooks";
import { type BulkAction, confirmBulk, type Named } from "./bulk";
import { count } from "./format";
import { type Column, DataTable, type ItemOf, type ListPath, type Paged, Pages, type PagesProps } from "./list";
import { qualifierOf } from "./name";
import "./table-controls.css";
import { visible } from "./untrusted";

/** With `isAll`, `ids` are the exceptions. Otherwise they are the selected rows. */
type Selection = { isAll: boolean; ids: string[] };

const NOTHING: Selection = { isAll: false, ids: [] };

type Props<Path extends ListPath> = PagesProps<Path> & {
  /** Singular noun for the items, such as "agent". */
  noun: string;
  columns: Column<ItemOf<Path>>[];
  /** Without actions, nothing can be selected. */
  actions: BulkAction<ItemOf<Path> & Named>[];
};

/** Loads every match, in creation order, which unlike other orders cannot change while it is being read. */
async function loadAll<Item>({ path, params }: PagesProps<ListPath>, signal: AbortSignal) {
  const items: Item[] = [];
  const own = (params as { query?: object } | undefined)?.query;

  let starting_after: Paged<Item>["next_starting_after"];
  do {
    signal.throwIfAborted();
    const query = { ...own, sort: undefined, order: undefined, limit: PAGE_MAX, starting_after };
    const page: Paged<unknown> = await get(path, { ...params, query } as never);
    items.push(...(page.data as Item[]));
    starting_after = page.next_starting_after;
  } while (starting_after);

  return items;
}

const Selectable = ({ children, ...props }: Omit<Checkbox.Props, "children"> & { children: ReactNode }) => (
  <div className="selectable">
    {/* biome-ignore lint/a11y/noLabelWithoutControl: `Checkbox` renders the input. */}
    <label>
      <Checkbox size="xs" radius="sm" {...props} />
    </label>
    {children}
  </div>
);

/** Changing a filter clears the selection, so an action never applies to anything the user has not selected. */
export function SelectableList<Path extends ListPath>(props: Props<Path>) {
  type Item = ItemOf<Path> & Named;
  const { what, noun, columns, actions } = props;
  const list = JSON.stringify(props.params);
  const [state, setState] = useState({ list, ...NOTHING });
  if (state.list !== list) setState({ list, ...NOTHING });
  const { isAll, ids } = state;
  const select = (selection: Selection) => setState({ list, ...selection });
  const isSelected = ({ id }: Item) => isAll !== ids.includes(id);
  const toggle = ({ id }: Item) =>
    select({ isAll, ids: ids.includes(id) ? ids.filter((other) => other !== id) : [...ids, id] });

  const withCheckboxes = (first: Column<Item>, items: Item[]): Column<Item> => ({
    ...first,
    header: (
      <Selectable
        aria-label={`Select the ${what} on this page`}
        checked={items.every(isSelected)}
        indeterminate={items.some(isSelected) && !items.every(isSelected)}
        onChange={() => select(items.every(isSelected) ? NOTHING : { isAll: false, ids: items.map(({ id }) => id) })}
      >
        {first.header ?? first.title}
      </Selectable>
    ),
    cell: (item) => (
      <Selectable
        aria-label={`Select ${visible(item.name)} (${qualifierOf(item.id)})`}
        checked={isSelected(item)}
        onChange={() => toggle(item)}
      >
        {first.cell(item)}
      </Selectable>
    ),
  });

  const bar = (items: Item[], { total }: Paged<unknown>) => {
    const chosen = items.filter(isSelected);
    if (!isAll && !chosen.length) return null;

    const all = total === null ? `matching ${what}` : count(total, noun, what);
    const load = async (signal: AbortSignal) =>
      isAll ? (await loadAll<Item>(props as PagesProps<ListPath>, signal)).filter(isSelected) : chosen;
    const run = (action: BulkAction<Item>) => confirmBulk({ action, noun, load, onDone: () => select(NOTHING) });

    return (
      <section className="selection" aria-label="Selection">
        <Group gap={4}>
          <b role="status">
            {isAll ? `All ${all}` : count(chosen.length, noun, what)} selected
            {isAll && ids.length > 0 && `, except ${ids.length}`}
          </b>
          {!isAll && (total === null || total > chosen.length) && (
            <Button size="xs" variant="subtle" ml={4} px={8} onClick={() => select({ isAll: true, ids: [] })}>
              Select all {all}
            </Button>
          )}
          <Button size="xs" variant="subtle" px={8} onClick={() => select(NOTHING)}>
            Clear
          </Button>
        </Group>
        <Group gap="xs">
          {actions.map((action) => (
            <Button
              key={action.verb}
              size="xs"
              variant="default"
              c={action.isPermanent ? "var(--bad)" : undefined}
              onClick={() => run(action)}
            >
              {action.verb}…
            </Button>
          ))}
        </Group>
      </section>
    );
  };

  return (
    <Pages {...props}>
      {(rows, page) => {
        const items = rows as Item[];
        const shown = columns.map((column, index) =>
          index || !actions.length ? column : withCheckboxes(column, items),
        );
        return (
          <>
            <DataTable label={what} items={items} columns={shown} keyOf={({ id }) => id} />
            {bar(items, page)}
          </>
        );
      }}
    </Pages>
  );
}
