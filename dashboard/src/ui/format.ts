// Formatting for numbers, durations and shell arguments.

const numbers = new Intl.NumberFormat("en");

export const number = (value: number) => numbers.format(value);

/** Returns "1 token" or "14 tokens". */
export const count = (value: number, one: string, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;

/** Turns an API identifier such as `scope_not_allowed` into words. */
export const words = (identifier: string) => identifier.replaceAll("_", " ");

/** Drops the middle of a long name. Names that share a prefix usually differ at the end. */
export const abbreviated = (name: string) => name.replace(/^(.{32}).{5,}(.{14})$/su, "$1…$2");

const UNITS = [
  [86_400, "day", "d"],
  [3_600, "hour", "h"],
  [60, "minute", "min"],
  [1, "second", "s"],
] as const;

/** Returns an exact duration in its largest whole unit: "90 seconds", "2 hours". */
export function duration(seconds: number): string {
  const [size, unit] = UNITS.find(([size]) => seconds >= size && seconds % size === 0) ?? UNITS[3];
  return count(seconds / size, unit);
}

/** Returns a duration rounded down to its largest unit: "8 s", "52 min", "3 days". */
export function roughly(seconds: number): string {
  const [size, unit, short] = UNITS.find(([size]) => seconds >= size) ?? UNITS[3];
  const value = Math.floor(seconds / size);
  return size >= 3_600 ? count(value, unit) : `${value} ${short}`;
}

/** Formats a retention period such as `30d` as "for 30 days" or "forever". */
export function retention(text: string): string {
  const [size] = UNITS.find(([, unit]) => text.endsWith(unit.charAt(0))) ?? [];
  return size ? `for ${duration(Number.parseInt(text, 10) * size)}` : "forever";
}

/** Returns a size in binary units: "1.5 MiB". */
export function bytes(size: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(size, 1)) / 10));
  return `${number(Number((size / 1024 ** power).toFixed(1)))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** Like `count`, for a total that is null if the server had too many items to count. */
export const totalOf = (total: number | null, one: string, many = `${one}s`) =>
  total === null ? `an unknown number of ${many}` : count(total, one, many);

/** Quotes a string as a single shell word. */
export const word = (text: string) =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
