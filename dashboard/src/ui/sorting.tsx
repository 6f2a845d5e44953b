// Column headers that sort a list on the server. The choice is stored in the URL.

import { UnstyledButton } from "@mantine/core";
import { IconArrowDown, IconArrowUp } from "@tabler/icons-react";
import type { Column } from "./list";
import { useParam, useSetParams } from "./params";
import "./table-controls.css";

/** `sort` is the API's name for the field. */
export type SortableColumn<Item, Field> = Column<Item> & { sort?: Field };

/** Times start with the newest, and text with A. */
const firstOrderOf = (field: string) => (field.endsWith("_at") ? "desc" : "asc");

/** Returns the columns with clickable headers, and the query parameters for the chosen order. */
export function useSorting<Item, Field extends string>(all: SortableColumn<Item, Field>[], byDefault: Field) {
  const [sort] = useParam<Field>("sort");
  const [order] = useParam<"asc" | "desc">("order");
  const setParams = useSetParams();
  const current = sort ?? byDefault;
  const withHeader = ({ sort: field, ...column }: SortableColumn<Item, Field>): Column<Item> => {
    if (!field) return column;
    const isCurrent = field === current;
    const isAscending = ((isCurrent && order) || firstOrderOf(field)) === "asc";
    const [Icon, sorted, reversed] = isAscending
      ? ([IconArrowUp, "ascending", "desc"] as const)
      : ([IconArrowDown, "descending", "asc"] as const);
    const choose = () => setParams({ sort: field, order: isCurrent ? reversed : undefined });
    const header = (
      <UnstyledButton className="sort" onClick={choose}>
        {column.title}
        <Icon size={13} aria-hidden />
      </UnstyledButton>
    );
    return { ...column, header, sorted: isCurrent ? sorted : undefined };
  };
  return { columns: all.map(withHeader), sorting: { sort, order } };
}
