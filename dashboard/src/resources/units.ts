// The units of tool arguments, such as `EUR/100`. Amounts are converted as digits, so they are never rounded.

/** The significant digits that survive in a double. */
const DIGITS_MAX = 15;

export const unitLabel = (unit: string | undefined) => unit?.split("/")[0];

const decimalsOf = (unit?: string | null) => (unit?.split("/")[1] ?? "1").length - 1;

/** Moves the decimal point `places` to the right, and drops leading and trailing zeros. */
function shifted(literal: string, places: number): string {
  const [whole = "", fraction = ""] = literal.replace("-", "").split(".");
  const padding = "0".repeat(Math.abs(places));
  const digits = padding + whole + fraction + padding;
  const point = padding.length + whole.length + places;

  const before = digits.slice(0, point).replace(/^0+/, "") || "0";
  const after = digits.slice(point).replace(/0+$/, "");
  const magnitude = after ? `${before}.${after}` : before;
  return literal.startsWith("-") && magnitude !== "0" ? `-${magnitude}` : magnitude;
}

/** Converts an argument's value to what a person would type. With the unit `EUR/100`, 14950 is "149.5". */
export const inUnit = (literal: string, unit?: string | null) => shifted(literal, -decimalsOf(unit));

/** Formats an amount as the server does. With the unit `EUR/100`, 14900 is "149.00 EUR". */
export function amount(value: number | string, unit?: string | null): string {
  const [whole = "", fraction = ""] = inUnit(String(value), unit).split(".");
  const decimals = fraction.padEnd(decimalsOf(unit), "0");
  const figure = whole.replace(/\B(?=(\d{3})+$)/g, ",") + (decimals && `.${decimals}`);
  return unit ? `${figure} ${unitLabel(unit)}` : figure;
}

/** Converts what a person typed to an argument's value, or says why that is not possible. */
export function fromUnit(
  typed: string,
  unit: string | undefined,
  isWhole: boolean,
): { value?: string; error?: string } {
  const text = typed.trim();
  if (/^-?\.?$/.test(text)) return {};
  if (!/^-?(\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d*)?$/.test(text)) return { error: "Enter a number, such as 1250.50." };

  const decimals = decimalsOf(unit);
  const value = shifted(text.replaceAll(",", ""), decimals);
  if (!value.includes(".")) return Number.isSafeInteger(Number(value)) ? { value } : { error: "This is too large." };

  if (isWhole) return { error: decimals ? `Use at most ${decimals} decimal places.` : "Enter a whole number." };
  return value.replace(/^[-0.]+|\./g, "").length > DIGITS_MAX ? { error: "This has too many digits." } : { value };
}
