// A call's arguments. The agent controls all of this text, so distinct values never look alike.

import { Fragment } from "react";
import { membersOf, stringify } from "../api/verbatim";
import "./arguments.css";
import { count } from "./format";
import { Untrusted, visible } from "./untrusted";

export type Arguments = Record<string, unknown>;

/** A longer value gets a box of its own, so that it cannot push the other arguments out of sight. */
const INLINE_MAX = 200;

function isValidJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Returns a JSON value unquoted, unless it could be mistaken for a different value. */
function literal(json: string): string {
  const value: unknown = JSON.parse(json);
  const isPlain = typeof value === "string" && /^(?!\s)[^"\\]+(?<!\s)$/.test(value) && !isValidJson(value);
  return isPlain ? value : json;
}

/** Forces left-to-right order, so a right-to-left character cannot reorder the digits of an amount. */
export const InOrder = ({ text }: { text: string }) => <bdo dir="ltr">{visible(text)}</bdo>;

function Argument({ name, json }: { name: string; json: string }) {
  const text = literal(json);
  const isLong = text.length > INLINE_MAX;
  return (
    <div>
      <dt>
        <InOrder text={name} />
      </dt>
      {isLong ? (
        <LongValue text={text} length={[...(json.startsWith('"') ? JSON.parse(json) : text)].length} />
      ) : (
        <dd>
          <b>
            <InOrder text={text} />
          </b>
        </dd>
      )}
    </div>
  );
}

/** Breaks lines after each escaped newline, which stays visible. */
function LongValue({ text, length }: { text: string; length: number }) {
  const lines = visible(text).replace(/\\./g, (it) => (it === "\\n" ? `${it}\n` : it));
  return (
    <>
      <dd className="dimmed">{count(length, "character")}</dd>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it. */}
      <dd className="long-value" tabIndex={0}>
        <bdo dir="ltr">{lines}</bdo>
      </dd>
    </>
  );
}

/** Lists every argument in full. */
export const ArgumentList = ({ of }: { of: Arguments }) => (
  <dl className="facts arguments">
    {membersOf(of).map(([name, json]) => (
      <Argument key={name} name={literal(name)} json={json} />
    ))}
  </dl>
);

/** Shows `cents 4900, note "late"` within a sentence. Strings are quoted, so that none can pose as another pair. */
export const ArgumentPairs = ({ of }: { of: Arguments }) =>
  Object.entries(of).map(([name, value], index) => (
    <Fragment key={name}>
      {index > 0 && ", "}
      <Untrusted text={/^[\w.-]+$/.test(name) ? name : JSON.stringify(name)} most={40} />
      &nbsp;
      <span className="name">
        <Untrusted text={stringify(value)} most={60} />
      </span>
    </Fragment>
  ));
