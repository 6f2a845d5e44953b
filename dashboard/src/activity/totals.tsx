// The number of calls per decision. Each is a link to those calls.

import { UnstyledButton } from "@mantine/core";
import { Link } from "@tanstack/react-router";
import { number } from "../ui/format";
import type { Search } from "../ui/params";
import { type Calls, DECISIONS, type Decision } from "./query";

type Props = {
  totals: Calls["totals"];
  /** The filter and period that were counted. */
  search: Search;
  /** The decision that the list is filtered by. Its link removes that filter. */
  chosen?: Decision;
};

export function Totals({ totals, search, chosen }: Props) {
  return (
    <ul className="totals" aria-label="Totals">
      {(Object.keys(DECISIONS) as Decision[]).map((decision) => (
        <li key={decision} data-decision={decision}>
          <UnstyledButton
            className="total"
            renderRoot={(props) => (
              <Link
                {...props}
                to="/activity"
                search={{ ...search, decision: decision === chosen ? undefined : decision }}
                aria-current={decision === chosen}
                activeOptions={{ exact: true, explicitUndefined: true }}
              />
            )}
          >
            <span className="label">
              {DECISIONS[decision].label} <span className="hint">{DECISIONS[decision].hint}</span>
            </span>{" "}
            <b data-zero={totals[decision] === 0 || undefined}>{number(totals[decision])}</b>
          </UnstyledButton>
        </li>
      ))}
    </ul>
  );
}
