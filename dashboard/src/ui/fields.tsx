// Shared form fields.

import { ActionIcon, Button, Group, Input, Stack, Textarea, TextInput } from "@mantine/core";
import { IconChevronDown, IconChevronRight, IconPlus, IconX } from "@tabler/icons-react";
import { type ReactNode, useState } from "react";

/** A button that reveals more fields. */
export function ExpandButton({
  label,
  isOpen = false,
  onClick,
}: {
  label: string;
  isOpen?: boolean;
  onClick: () => void;
}) {
  const Icon = isOpen ? IconChevronDown : IconChevronRight;
  return (
    <Button
      variant="subtle"
      color="gray"
      size="compact-sm"
      mr="auto"
      pl={2}
      leftSection={<Icon size={14} />}
      aria-expanded={isOpen}
      onClick={onClick}
    >
      {label}
    </Button>
  );
}

type MoreProps = { form: { errors: object }; fields: string[]; children: ReactNode };

/** Collapses advanced fields. Expands automatically if any of `fields` has an error. */
export function More({ form, fields, children }: MoreProps) {
  const [isChosen, choose] = useState(false);
  const isOpen = isChosen || fields.some((field) => field in form.errors);
  return (
    <>
      <ExpandButton label="More options" isOpen={isOpen} onClick={() => choose(!isOpen)} />
      {isOpen && children}
    </>
  );
}

/** Returns the props for a read-only field, which stays more legible than a disabled one. */
export const fixed = (isFixed: boolean) => (isFixed ? { readOnly: true, variant: "filled" } : {});

export const JsonField = (props: Textarea.Props) => (
  <Textarea autosize minRows={3} maxRows={12} spellCheck={false} classNames={{ input: "mono" }} {...props} />
);

/** Parses a `JsonField`, returning `null` if it is empty. The server validates the shape. */
export const parsed = (text: string) => (text.trim() ? JSON.parse(text) : null);

/** Validates a `JsonField`. */
export function isJson(text: string): string | null {
  try {
    parsed(text);
    return null;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
}

type ListProps<Item> = {
  label: string;
  description?: string;
  error?: ReactNode;
  value?: Item[];
  onChange: (items: Item[]) => void;
};

type RowsProps<Item> = ListProps<Item> & {
  /** The initial value of a new row. */
  blank: Item;
  /** Renders one row's fields. `position` starts at 1. */
  children: (item: Item, set: (item: Item) => void, position: number) => ReactNode;
};

/** Edits a list, one row per item. */
export function RowsField<Item>({ label, description, error, value = [], onChange, blank, children }: RowsProps<Item>) {
  return (
    <Input.Wrapper label={label} labelElement="div" description={description} error={error}>
      <Stack gap="xs" align="start" mb={6}>
        {value.map((item, index) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: rows have no stable ID, because their keys are editable.
          <Group key={index} gap="xs" wrap="nowrap" w="100%">
            {children(item, (next) => onChange(value.with(index, next)), index + 1)}
            <ActionIcon
              variant="subtle"
              color="gray"
              aria-label={`${label}: remove ${index + 1}`}
              onClick={() => onChange(value.toSpliced(index, 1))}
            >
              <IconX size={15} />
            </ActionIcon>
          </Group>
        ))}
        <Button
          variant="default"
          size="xs"
          leftSection={<IconPlus size={14} />}
          aria-label={`Add to ${label}`}
          onClick={() => onChange([...value, blank])}
        >
          Add
        </Button>
      </Stack>
    </Input.Wrapper>
  );
}

export type Pairs = [key: string, value: string][];

/** Edits key-value pairs. */
export function PairsField({
  examples = ["Name", "Value"],
  ...props
}: ListProps<Pairs[number]> & { examples?: Pairs[number] }) {
  return (
    <RowsField<Pairs[number]> {...props} blank={["", ""]}>
      {([key, text], set, position) => (
        <>
          <TextInput
            aria-label={`${props.label}: name ${position}`}
            placeholder={examples[0]}
            w="35%"
            value={key}
            onChange={({ target }) => set([target.value, text])}
          />
          <TextInput
            aria-label={`${props.label}: value ${position}`}
            placeholder={examples[1]}
            flex={1}
            value={text}
            onChange={({ target }) => set([key, target.value])}
          />
        </>
      )}
    </RowsField>
  );
}
