// A field for a number that is entered in its unit, and stored as the tool receives it.

import { TextInput } from "@mantine/core";
import { useState } from "react";
import { fromUnit, inUnit, unitLabel } from "../../resources/units";
import { visible } from "../../ui/untrusted";

type Props = Omit<TextInput.Props, "value" | "onChange"> & {
  /** The stored digits. Undefined while the field is empty or invalid. */
  value: string | undefined;
  onChange: (value: string | undefined) => void;
  unit: string | undefined;
  isWhole: boolean;
};

export function AmountField({ value, onChange, unit, isWhole, error, ...props }: Props) {
  const [typed, setTyped] = useState("");
  const converted = fromUnit(typed, unit, isWhole);
  const isCurrent = converted.value === value;
  const label = visible(unitLabel(unit) ?? "");

  function type(text: string) {
    setTyped(text);
    onChange(fromUnit(text, unit, isWhole).value);
  }

  return (
    <TextInput
      {...props}
      inputMode="decimal"
      autoComplete="off"
      value={isCurrent ? typed : value === undefined ? "" : inUnit(value, unit)}
      onChange={({ target }) => type(target.value)}
      error={(isCurrent && converted.error) || error}
      rightSection={label && <bdi className="unit">{label}</bdi>}
      rightSectionWidth={label ? `calc(${label.length}ch + 26px)` : undefined}
      rightSectionPointerEvents="none"
    />
  );
}
