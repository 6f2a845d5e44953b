// The field for a call rule's tools. It searches all resources, so that one choice names a tool and its resource.

import { Combobox, Pill, PillsInput, useCombobox } from "@mantine/core";
import { type KeyboardEvent, type ReactNode, useEffect, useState } from "react";
import type { Schema } from "../api/client";
import { count } from "../ui/format";
import { matches } from "../ui/matching";
import { Untrusted, visible } from "../ui/untrusted";
import { isForResource } from "./applying";
import { useResources } from "./resources";
import type { Rule } from "./rules";

type Resource = Schema<"Resource">;

/** A listed tool, or else a name or pattern that the user typed. */
type Choice = { name: string; detail: string; resource?: Resource };

const EVERY_TOOL = "*";
const CHOICES_MAX = 50;

function choicesOf(rule: Rule, resources: Resource[], search: string): Choice[] {
  const listed = resources.flatMap((resource) =>
    (resource.tools ?? [])
      .filter(({ name }) => !(rule.tools?.includes(name) && isForResource(rule, resource)))
      .map(({ name, title }) => ({ name, resource, detail: [resource.name, title].filter(Boolean).join(" · ") })),
  );

  function rankOf({ name, resource }: (typeof listed)[number]): number {
    const lowercase = name.toLowerCase();
    const closeness = lowercase === search.toLowerCase() ? 0 : lowercase.includes(search.toLowerCase()) ? 1 : 2;
    return closeness + (isForResource(rule, resource) ? 0 : 3);
  }

  const found = listed
    .filter(({ name, detail }) => matches(`${name} ${detail}`, search))
    .toSorted((a, b) => rankOf(a) - rankOf(b));

  if (!search) return rule.tools?.includes(EVERY_TOOL) ? found : [{ name: EVERY_TOOL, detail: "" }, ...found];
  if (/\s/.test(search)) return found;
  return [...found, { name: search, detail: search.includes("*") ? "as a pattern" : "as typed" }];
}

/** Adds a tool, and its resource unless that would narrow the rule for the tools that it already names. */
function withChoice(rule: Rule, { name, resource }: Choice): Pick<Rule, "tools" | "resources"> {
  const named = name === EVERY_TOOL ? [] : (rule.tools ?? []).filter((tool) => tool !== EVERY_TOOL);
  const tools = [...new Set([...named, name])];
  const isCovered = resource && isForResource(rule, resource) && (rule.resources || named.length > 0);
  if (!resource || isCovered) return { tools, resources: rule.resources };

  return { tools, resources: [...(named.length > 0 ? (rule.resources ?? []) : []), resource.name] };
}

type Props = {
  rule: Rule;
  onChange: (selection: Pick<Rule, "tools" | "resources">) => void;
  description?: ReactNode;
  error?: ReactNode;
};

export function ToolPicker({ rule, onChange, description, error }: Props) {
  const combobox = useCombobox({ onDropdownClose: () => combobox.resetSelectedOption() });
  const [typed, setTyped] = useState("");
  const search = typed.trim();
  const tools = rule.tools ?? [];
  const choices = choicesOf(rule, useResources(), search);

  // Enter takes the best match.
  const best = search && choices[0] && choices[0].name + choices[0].detail;
  const { selectFirstOption } = combobox;
  useEffect(() => {
    if (best) selectFirstOption();
  }, [best, selectFirstOption]);

  function choose(choice: Choice | undefined) {
    if (choice) onChange(withChoice(rule, choice));
    setTyped("");
    combobox.closeDropdown();
  }

  /** Keeps what was typed but not picked. A name that several resources list is not tied to one of them. */
  function leave() {
    const exact = choices.filter(({ name, resource }) => resource && name === search);
    if (!search) combobox.closeDropdown();
    else choose(exact.length === 1 ? exact[0] : { name: search, detail: "" });
  }

  const remove = (name?: string) =>
    onChange({ tools: tools.filter((tool) => tool !== name), resources: rule.resources });

  function onKeyDown({ key }: KeyboardEvent) {
    if (key === "Backspace" && typed === "") remove(tools.at(-1));
  }

  return (
    <Combobox store={combobox} onOptionSubmit={(index) => choose(choices[Number(index)])} keepMounted={false}>
      <Combobox.DropdownTarget>
        <PillsInput label="Tools" description={description} error={error} onClick={() => combobox.openDropdown()}>
          <Pill.Group>
            {tools.map((name) => (
              <Pill key={name} withRemoveButton onRemove={() => remove(name)}>
                {name === EVERY_TOOL ? "Every tool" : visible(name)}
              </Pill>
            ))}
            <Combobox.EventsTarget withExpandedAttribute>
              <PillsInput.Field
                placeholder="Search by name or title"
                autoFocus={tools.length === 0}
                value={typed}
                onChange={({ target }) => {
                  setTyped(target.value);
                  combobox.openDropdown();
                }}
                onBlur={leave}
                onKeyDown={onKeyDown}
              />
            </Combobox.EventsTarget>
          </Pill.Group>
        </PillsInput>
      </Combobox.DropdownTarget>
      <Combobox.Dropdown>
        <Combobox.Options aria-label="Tools" mah={280} style={{ overflowY: "auto" }} tabIndex={-1}>
          {[...choices.slice(0, CHOICES_MAX).entries()].map(([index, { name, detail }]) => (
            <Combobox.Option key={index} value={String(index)}>
              <Untrusted text={name === EVERY_TOOL ? "Every tool" : name} />{" "}
              <bdi className="dimmed">{visible(detail)}</bdi>
            </Combobox.Option>
          ))}
        </Combobox.Options>
        {choices.length === 0 && <Combobox.Empty>No tool matches.</Combobox.Empty>}
        {choices.length > CHOICES_MAX && (
          <Combobox.Footer fz="xs" c="dimmed">
            Type to search {count(choices.length - CHOICES_MAX, "more tool")}.
          </Combobox.Footer>
        )}
      </Combobox.Dropdown>
    </Combobox>
  );
}
