// The form view of a draft: its name, priority and rules.

import { Button, Group, NumberInput, Paper, Stack, Switch, Textarea, TextInput } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useState } from "react";
import { ActionMenu } from "../ui/actions";
import { BLANK, below, type Draft, type FieldError, errorFor } from "./draft";
import { RuleForm } from "./rule-form";
import { type Rule, ruleName } from "./rules";

/** With more rules than this, only one form is expanded and the others collapse to their sentences. */
const FORMS_MAX = 2;

type Props = { draft: Draft; onChange: (draft: Draft) => void; fieldErrors: FieldError[] };

/** Returns a new rule. After a call rule, it starts with the same tools and resources. */
function ruleAfter(last?: Rule): Rule {
  return { effect: "deny", ...(last?.tools && { tools: last.tools, resources: last.resources }) };
}

export function PolicyForm({ draft, onChange, fieldErrors }: Props) {
  const set = (fields: Partial<Draft>) => onChange({ ...draft, ...fields });
  const { rules } = draft;
  const [opened, open] = useState<number | undefined>(0);
  const splice = (index: number, removed: number, ...added: Rule[]) => {
    open(index);
    set({ rules: rules.toSpliced(index, removed, ...added) });
  };
  const menuOf = (rule: Rule, index: number) => {
    const [above, next] = [rules[index - 1], rules[index + 1]];
    const items = [
      { label: "Duplicate", onClick: () => splice(index, 0, rule) },
      above !== undefined && { label: "Move up", onClick: () => splice(index - 1, 2, rule, above) },
      next !== undefined && { label: "Move down", onClick: () => splice(index, 2, next, rule) },
      rules.length > 1 && { label: "Remove", danger: true, onClick: () => splice(index, 1) },
    ];
    return <ActionMenu inRow of={`the ${ruleName(index)}`} items={items} />;
  };
  return (
    <>
      <Paper className="panel">
        <Stack gap="sm">
          <Group align="start" gap="md">
            <TextInput
              label="Name"
              flex="3 1 220px"
              value={draft.name}
              onChange={({ target }) => set({ name: target.value })}
              error={errorFor(fieldErrors, "name")}
            />
            <NumberInput
              label="Priority"
              description={rules.every((it) => it.tools) ? "Call rules ignore it." : "The highest priority wins."}
              flex="1 1 140px"
              allowDecimal={false}
              allowNegative={false}
              hideControls
              defaultValue={draft.priority}
              placeholder={String(BLANK.priority)}
              onChange={(typed) => set({ priority: typed === "" ? BLANK.priority : Number(typed) })}
              error={errorFor(fieldErrors, "priority")}
            />
          </Group>
          <Textarea
            label="Description"
            placeholder="Why this policy exists"
            mt={{ sm: -12 }}
            rows={2}
            value={draft.description ?? ""}
            onChange={({ target }) => set({ description: target.value || null })}
            error={errorFor(fieldErrors, "description")}
          />
          <Switch
            label="Active"
            checked={draft.is_active}
            onChange={({ target }) => set({ is_active: target.checked })}
          />
        </Stack>
      </Paper>
      {[...rules.entries()].map(([index, rule]) => (
        <RuleForm
          key={index}
          index={index}
          rule={rule}
          onChange={(changed) => splice(index, 1, changed)}
          fieldErrors={below(fieldErrors, `rules[${index}].`)}
          fold={
            rules.length > FORMS_MAX
              ? { isOpen: index === opened, toggle: () => open(index === opened ? undefined : index) }
              : undefined
          }
          menu={menuOf(rule, index)}
        />
      ))}
      <Button
        variant="default"
        mr="auto"
        leftSection={<IconPlus size={15} />}
        onClick={() => splice(rules.length, 0, ruleAfter(rules.at(-1)))}
      >
        Add a rule
      </Button>
    </>
  );
}
